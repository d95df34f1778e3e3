package openpgp_test

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/binary"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pgpentity "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest/openpgp"
)

const secretPassphrase = "correct horse"

// gpgKey has gpg make a key, with subkeys given as algorithm and usage, and
// returns the fingerprints of all of them, the primary's first.
func gpgKey(t *testing.T, home, passphrase, algorithm, usage string, subkeys ...[2]string) []string {
	t.Helper()
	secret := func(args ...string) {
		t.Helper()
		mustGPG(t, home, append([]string{"--pinentry-mode", "loopback", "--passphrase", passphrase}, args...)...)
	}
	id := algorithm + "-" + usage + "@example.org"
	secret("--quick-generate-key", id, algorithm, usage, "1y")
	for _, s := range subkeys {
		secret("--quick-add-key", fingerprints(t, home, id)[0], s[0], s[1], "1y")
	}
	return fingerprints(t, home, id)
}

func fingerprints(t *testing.T, home, id string) (all []string) {
	t.Helper()
	for line := range strings.Lines(mustGPG(t, home, "--with-colons", "--list-keys", id)) {
		if f := strings.Split(line, ":"); f[0] == "fpr" {
			all = append(all, f[9])
		}
	}
	return all
}

// export returns what gpg writes.
func export(t *testing.T, home string, args ...string) []byte {
	t.Helper()
	out := filepath.Join(t.TempDir(), "key")
	mustGPG(t, home, append([]string{"--pinentry-mode", "loopback", "--passphrase", secretPassphrase, "--output", out}, args...)...)
	data, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func parseSecretKeys(t *testing.T, data []byte) []openpgp.SecretKey {
	t.Helper()
	keys, err := openpgp.ParseSecretKeys(data, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// fit returns the keys that can sign, by their places.
func fit(keys []openpgp.SecretKey) (places []int) {
	for i, k := range keys {
		if k.Unfit == nil {
			places = append(places, i)
		}
	}
	return places
}

func TestAWrongPassphraseOpensNothing(t *testing.T) {
	home := gpgHome(t)
	all := gpgKey(t, home, secretPassphrase, "ed25519", "sign")
	k := parseSecretKeys(t, export(t, home, "--export-secret-keys", all[0]))[0]
	for _, passphrase := range []string{"", "wrong"} {
		err := k.Use([]byte(passphrase), func(crypto.Signer) error {
			t.Error("a key was handed out")
			return nil
		})
		if !errors.Is(err, openpgp.ErrPassphrase) {
			t.Errorf("%q: got %v, want ErrPassphrase", passphrase, err)
		}
	}
}

func TestAnOfflinePrimaryLeavesItsSubkey(t *testing.T) {
	home := gpgHome(t)
	all := gpgKey(t, home, "", "ed25519", "cert,sign", [2]string{"ed25519", "sign"})
	keys := parseSecretKeys(t, export(t, home, "--export-secret-subkeys", all[0]))
	if got := fit(keys); len(got) != 1 || got[0] != 1 {
		t.Fatalf("keys that can sign: got %v, want the subkey alone", got)
	}
	if err := keys[0].Unfit; !strings.Contains(err.Error(), "kept offline or on a smart card") {
		t.Errorf("primary: got %v", err)
	}
}

// longer writes the integer of an RSA signature with one more bit than its key has.
func longer(t *testing.T, signature []byte, size int) []byte {
	t.Helper()
	body := packets(t, signature)[0].Contents
	at := 6 + int(binary.BigEndian.Uint16(body[4:])) + 2 + 2 // behind both areas of subpackets and the beginning of the digest
	value := append(make([]byte, size), body[at+2:]...)
	changed := binary.BigEndian.AppendUint16(slices.Clone(body[:at]), uint16(8*size+1))
	changed = append(append(changed, 1), value[len(value)-size:]...)
	return join(t, &pgp.OpaquePacket{Tag: 2, Contents: changed})
}

func isOverwritten(t *testing.T, private crypto.Signer) {
	t.Helper()
	switch private := private.(type) {
	case ed25519.PrivateKey:
		if !bytes.Equal(private, make([]byte, ed25519.PrivateKeySize)) {
			t.Error("the Ed25519 key is still there")
		}
	case *rsa.PrivateKey:
		for _, number := range append(private.Primes, private.D, private.Precomputed.Dp, private.Precomputed.Dq, private.Precomputed.Qinv) {
			if slices.ContainsFunc(number.Bits(), func(word big.Word) bool { return word != 0 }) {
				t.Error("a number of the RSA key is still there")
			}
		}
	default:
		t.Errorf("private key of type %T", private)
	}
}

func TestWhatIsNoSecretKeyIsNamed(t *testing.T) {
	home := gpgHome(t)
	one, two := gpgKey(t, home, "", "ed25519", "sign")[0], gpgKey(t, home, "", "ed25519", "cert,sign")[0]
	good := export(t, home, "--export-secret-keys", one)
	for name, test := range map[string]struct {
		data []byte
		want string
	}{
		"public":         {export(t, home, "--export", one), "public certificate"},
		"armored public": {export(t, home, "--armor", "--export", one), "public certificate"},
		"two keys":       {export(t, home, "--export-secret-keys", one, two), "several primary keys"},
		"cut short":      {good[:len(good)-1], "bytes announced"},
		"text":           {[]byte("hello"), "PGP PRIVATE KEY BLOCK"},
		"nothing":        {nil, "no key"},
		"huge":           {bytes.Repeat([]byte{0x99}, openpgp.MaxExportedKey+1), "allowed"},
		"signature":      {openpgp.Armor(good), "PGP PRIVATE KEY BLOCK"},
	} {
		_, err := openpgp.ParseSecretKeys(test.data, time.Now())
		if !errors.Is(err, openpgp.ErrMalformed) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want ErrMalformed with %q", name, err, test.want)
		}
	}
}

func TestARevokedKeyIsUnfit(t *testing.T) {
	home := gpgHome(t)
	all := gpgKey(t, home, "", "ed25519", "sign")
	revocation, err := os.ReadFile(filepath.Join(home, "openpgp-revocs.d", all[0]+".rev"))
	if err != nil {
		t.Fatal(err)
	}
	armed := bytes.Replace(revocation, []byte(":-----BEGIN"), []byte("-----BEGIN"), 1) // gpg's guard against accidents
	mustGPG(t, home, "--import", write(t, filepath.Join(t.TempDir(), "rev"), armed))
	k := parseSecretKeys(t, export(t, home, "--export-secret-keys", all[0]))[0]
	if k.Unfit == nil || !strings.Contains(k.Unfit.Error(), "revoked") {
		t.Errorf("got %v, want a word about the revocation", k.Unfit)
	}
}

func TestAnExpiredKeyIsUnfit(t *testing.T) {
	home := gpgHome(t)
	all := gpgKey(t, home, "", "ed25519", "sign") // for a year
	keys, err := openpgp.ParseSecretKeys(export(t, home, "--export-secret-keys", all[0]), time.Now().AddDate(2, 0, 0))
	if err != nil || !errors.Is(keys[0].Unfit, openpgp.ErrNotValidThen) {
		t.Errorf("got %+v, %v, want ErrNotValidThen", keys, err)
	}
}

func TestRevokedUserIDsAreLeftOut(t *testing.T) {
	home := gpgHome(t)
	all := gpgKey(t, home, "", "ed25519", "sign")
	before := export(t, home, "--export", all[0])
	mustGPG(t, home, "--quick-add-uid", all[0], "gone@example.org")
	mustGPG(t, home, "--quick-revoke-uid", all[0], "gone@example.org")
	k := parseSecretKeys(t, export(t, home, "--export-secret-keys", all[0]))[0]
	if k.Unfit != nil || !bytes.Equal(k.Certificate.Binary(), before) {
		t.Errorf("got %+v, want the certificate as it was before", k)
	}
}

func TestCertificationsByOthersAreLeftOut(t *testing.T) {
	home := gpgHome(t)
	one, two := gpgKey(t, home, "", "ed25519", "sign")[0], gpgKey(t, home, "", "ed25519", "cert,sign")[0]
	before := export(t, home, "--export", one)
	mustGPG(t, home, "--yes", "--default-key", two, "--quick-sign-key", one)
	if bytes.Equal(before, export(t, home, "--export", one)) {
		t.Fatal("the other key has not certified this one")
	}
	k := parseSecretKeys(t, export(t, home, "--export-secret-keys", one))[0]
	if k.Unfit != nil || !bytes.Equal(k.Certificate.Binary(), before) {
		t.Errorf("got %+v, want the certificate as it was before", k)
	}
}

func TestRPMsRefusalIsForeseen(t *testing.T) {
	for name, critical := range map[string]bool{"critical": true, "not critical": false} {
		c := certify(t, ed25519Key(t))
		if critical {
			data, err := withSubkey(t, func(self, _, _ *pgp.Signature) { self.KeyLifetimeSecs = new(uint32(3600)) })
			if err != nil {
				t.Fatal(err)
			}
			if c, err = openpgp.ParseCertificate(data); err != nil {
				t.Fatal(err)
			}
		}
		h := newRPMFixture(t)
		out, err := h.run(t, "rpmkeys", "--import", write(t, h.path("cert.asc"), c.Armor()))
		// rpm 4.18 refuses the critical subpacket, and rpm 4.20 accepts it.
		if (err != nil && !critical) || (c.CheckRPM() != nil) != critical {
			t.Errorf("%s: rpm says %v %s, this package %v", name, err, out, c.CheckRPM())
		}
	}
}

func FuzzParseSecretKeysNeverPanics(f *testing.F) {
	entity, err := pgpentity.NewEntity("x", "", "x@example.org", &pgp.Config{DefaultHash: crypto.SHA512, Algorithm: pgp.PubKeyAlgoEdDSA})
	if err != nil {
		f.Fatal(err)
	}
	var exported bytes.Buffer
	if err := entity.SerializePrivate(&exported, nil); err != nil {
		f.Fatal(err)
	}
	f.Add(exported.Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		keys, err := openpgp.ParseSecretKeys(data, time.Now())
		if err != nil {
			return
		}
		for _, k := range keys {
			err := k.Use([]byte("x"), func(private crypto.Signer) error {
				if !private.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(k.Certificate.SigningKey()) {
					t.Error("the private key is not that of the certificate")
				}
				return nil
			})
			if k.Unfit != nil && err == nil {
				t.Error("an unfit key was used")
			}
		}
	})
}
