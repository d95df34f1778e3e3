package nethsm_test

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/key/keytest"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func ed25519Key() ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, ed25519.SeedSize))
}

func rsaKey(t *testing.T) *rsa.PrivateKey {
	t.Helper()
	block, _ := pem.Decode(keytest.RSA4096PEM)
	private, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	testkit.Check(t, err)
	return private.(*rsa.PrivateKey)
}

func TestAnImportedKeySignsForTheOperatorOfItsTag(t *testing.T) {
	url, pin := nethsmtest.Start(t, softHSM(t))
	c := config(t, url, "sha256:"+pin)
	admin := as(t, c, "stable~admin", operatorPassphrase)
	tags, err := admin.UserTags(t.Context(), operatorID)
	testkit.Check(t, err)
	device, err := nethsm.Open(c)
	testkit.Check(t, err)
	for id, private := range map[string]crypto.Signer{"old-ed": ed25519Key(), "old-rsa": rsaKey(t)} {
		testkit.Check(t, admin.ImportKey(t.Context(), nethsm.KeyImport{ID: id, Private: private, Tags: tags}))
		k := openKey(t, device, id)
		if !private.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(k.Public()) {
			t.Errorf("%s: the device has another public key", id)
		}
		if _, err := k.Sign(t.Context(), digest); err != nil {
			t.Errorf("%s: %v", id, err)
		}
		err := admin.ImportKey(t.Context(), nethsm.KeyImport{ID: id, Private: private})
		if !errors.Is(err, key.ErrMisconfigured) {
			t.Errorf("%s once more: got %v, want ErrMisconfigured", id, err)
		}
	}
	testkit.Check(t, admin.ImportKey(t.Context(), nethsm.KeyImport{ID: "elsewhere", Private: ed25519Key(), Tags: []string{"index"}}))
	if _, err := openKey(t, device, "elsewhere").Sign(t.Context(), digest); !errors.Is(err, key.ErrMisconfigured) {
		t.Errorf("with a key of another tag: got %v, want ErrMisconfigured", err)
	}
}

func TestAnImportIsSentOnceAndItsSecretNeverQuoted(t *testing.T) {
	s := softHSM(t)
	url, pin := nethsmtest.Start(t, s)
	admin := as(t, config(t, url, "sha256:"+pin), "stable~admin", operatorPassphrase)
	seed := base64.StdEncoding.EncodeToString(ed25519Key().Seed())
	for name, test := range map[string]struct {
		fault nethsmtest.Fault
		want  error
	}{
		"answer lost": {nethsmtest.Fault{DropAnswer: true}, key.ErrUnavailable},
		"refused":     {nethsmtest.Fault{Status: http.StatusBadRequest, Message: "Invalid key: " + seed}, key.ErrMisconfigured},
	} {
		requests, _ := watch(s, func(*http.Request) *nethsmtest.Fault { return &test.fault })
		err := admin.ImportKey(t.Context(), nethsm.KeyImport{ID: "new", Private: ed25519Key()})
		if !errors.Is(err, test.want) || requests() != 1 || strings.Contains(err.Error(), seed) {
			t.Errorf("%s: got %v after %d requests, want %v after one, without the key", name, err, requests(), test.want)
		}
	}
}

// slow is a transport that answers before it has read the request.
type slow struct{ body io.Reader }

func (s *slow) RoundTrip(r *http.Request) (*http.Response, error) {
	s.body = r.Body
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody, Request: r}, nil
}

func TestTheSecretIsGoneFromTheRequestAfterAnImport(t *testing.T) {
	admin := as(t, config(t, "http://nethsm.invalid", "insecure-plain-http"), "stable~admin", operatorPassphrase)
	transport := new(slow)
	admin.SetTransport(transport)
	testkit.Check(t, admin.ImportKey(t.Context(), nethsm.KeyImport{ID: "new", Private: ed25519Key()}))
	if rest, err := io.ReadAll(transport.body); err != nil || len(rest) != 0 {
		t.Errorf("a transport that goes on reading gets %d bytes, %v", len(rest), err)
	}
}
