package keytest

import (
	"context"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"testing"

	"github.com/reprosign/reprosign/signer/key"
)

// signsSHA256 tests [key.OpenSHA256] and the key that it returns: the signature verifies
// and is counted, and unsuitable keys, digests and options are refused.
func signsSHA256(t *testing.T, s Subject) {
	for _, id := range []string{s.Ed25519, s.Missing, "", "../" + s.RSA} {
		if _, err := key.OpenSHA256(t.Context(), s.Device, id); !errors.Is(err, key.ErrMisconfigured) {
			t.Errorf("OpenSHA256(%q): got %v, expected ErrMisconfigured", id, err)
		}
	}
	device, ok := s.Device.(key.SHA256Device)
	if !ok { // the interface is optional
		return
	}
	k, err := device.OpenSHA256(t.Context(), s.RSA)
	if err != nil {
		t.Fatal(err)
	}
	before, sum := count(t, s, s.RSA), sha256.Sum256([]byte("a"))
	signature, err := key.SHA256Signer(t.Context(), k).Sign(nil, sum[:], crypto.SHA256)
	// A digest has only one signature that verifies, so this also shows that it is deterministic.
	if public, ok := k.Public().(*rsa.PublicKey); err != nil || !ok || rsa.VerifyPKCS1v15(public, crypto.SHA256, sum[:], signature) != nil {
		t.Errorf("got no signature that a key of type %T verifies, and error %v", k.Public(), err)
	}
	if _, err := key.SHA256Signer(t.Context(), k).Sign(nil, sum[:], &rsa.PSSOptions{Hash: crypto.SHA256}); !errors.Is(err, key.ErrMisconfigured) {
		t.Errorf("PSS: got %v, expected ErrMisconfigured", err)
	}
	refuses := func(ctx context.Context, digest []byte, expected error) {
		t.Helper()
		if signature, err := k.SignSHA256(ctx, digest); !errors.Is(err, expected) || signature != nil {
			t.Errorf("digest of %d bytes: got %d bytes and error %v, expected %v", len(digest), len(signature), err, expected)
		}
	}
	for _, length := range []int{0, 31, 33, key.DigestSize} {
		refuses(t.Context(), make([]byte, length), key.ErrMisconfigured)
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	refuses(cancelled, sum[:], context.Canceled)
	if after := count(t, s, s.RSA); !s.NoCount && after != before+1 {
		t.Errorf("count went from %d to %d after one signature", before, after)
	}
	if err := device.Close(); err != nil {
		t.Fatalf("closing: %v", err)
	}
	refuses(t.Context(), sum[:], key.ErrClosed)
}
