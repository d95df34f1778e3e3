package openpgp_test

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
)

func publish(tb testing.TB, data []byte) *openpgp.Published {
	tb.Helper()
	p, err := openpgp.ParsePublished(data)
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

// otherKey returns a key and a certificate that never expires.
func otherKey(tb testing.TB) (crypto.Signer, *openpgp.Certificate) {
	tb.Helper()
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{0xA5}, ed25519.SeedSize))
	c, err := openpgp.Certify(openpgp.NewCertificate{UserID: "Other", Created: certify(tb, key).KeyCreated()}, key)
	if err != nil {
		tb.Fatal(err)
	}
	return key, c
}

// extendedAndCertified returns the certificate of [certify] after monthly extensions by a year
// each, with a certification by [otherKey].
func extendedAndCertified(tb testing.TB, key crypto.Signer, extensions int) *openpgp.Published {
	tb.Helper()
	p := publish(tb, certify(tb, key).Binary())
	var err error
	for range extensions {
		end, _ := p.Certificate().Expires()
		if p, err = p.Extend(key, p.Certificate().Renewed().AddDate(0, 1, 0), end.AddDate(1, 0, 0)); err != nil {
			tb.Fatal(err)
		}
	}
	other, certifier := otherKey(tb)
	if p, err = p.AddCertification(certifier, other, p.Certificate().Renewed()); err != nil {
		tb.Fatal(err)
	}
	return p
}

func TestOnlyThePrimaryKeyExtendsRevokesAndCertifies(t *testing.T) {
	p := extendedAndCertified(t, ed25519Key(t), 0)
	other, _ := otherKey(t)
	c := p.Certificate()
	end, _ := c.Expires()
	_, extending := p.Extend(other, end, end.AddDate(1, 0, 0))
	_, revoking := openpgp.Revoke(c, other, openpgp.Revocation{Created: end})
	_, certifying := p.AddCertification(c, other, end)
	for _, err := range []error{extending, revoking, certifying} {
		if !errors.Is(err, openpgp.ErrOtherKey) {
			t.Errorf("got %v, want ErrOtherKey", err)
		}
	}
}

func TestAForgedCertificationOrRevocationDoesNotCount(t *testing.T) {
	key := ed25519Key(t)
	p := extendedAndCertified(t, key, 0)
	secret, other := otherKey(t)
	now := p.Certificate().Renewed()
	certifiers, err := openpgp.ReadCertifiers(append(other.Armor(), p.Armor()...), now)
	if err != nil || len(certifiers) != 2 {
		t.Fatal(certifiers, err)
	}
	if !p.CertifiedBy(certifiers[0], now) || p.CertifiedBy(certifiers[1], now) || p.CertifiedBy(certifiers[0], now.Add(-time.Second)) {
		t.Error("the other key's certification must count, from its time on, and the certificate's own must not")
	}
	own := p.Certificate().Binary()
	certified, err := publish(t, own).AddCertification(other, secret, now.Add(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	forged := certified.Binary()
	forged[len(forged)-1] ^= 1
	if publish(t, forged).CertifiedBy(certifiers[0], now.Add(time.Hour)) {
		t.Error("a forged certification counts")
	}

	armored, err := openpgp.Revoke(p.Certificate(), key, openpgp.Revocation{Created: now})
	if err != nil {
		t.Fatal(err)
	}
	revocation, err := openpgp.SplitKeyring(armored)
	if err != nil {
		t.Fatal(err)
	}
	revocation[0][len(revocation[0])-1] ^= 1
	if _, err := p.Merge(revocation[0]); !errors.Is(err, openpgp.ErrBadSignature) {
		t.Errorf("a forged revocation: got %v", err)
	}
}

func TestAnRSAKeyOfGPGWithSeveralUserIDsIsExtendedForAllOfThem(t *testing.T) {
	home := gpgHome(t)
	mustGPG(t, home, "--passphrase", "", "--quick-generate-key", "First <first@example.org>", "rsa2048", "sign", "1y")
	for _, id := range []string{"Second <second@example.org>", "Third <third@example.org>"} {
		mustGPG(t, home, "--quick-add-uid", "first@example.org", id)
	}
	mustGPG(t, home, "--quick-revoke-uid", "first@example.org", "Third <third@example.org>")
	exported := func(command string) []byte {
		t.Helper()
		file := filepath.Join(home, "exported")
		mustGPG(t, home, "--yes", "--output", file, command)
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	keys, err := openpgp.ParseSecretKeys(exported("--export-secret-keys"), time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	p, until := publish(t, exported("--export")), time.Now().AddDate(10, 0, 0).Truncate(time.Second)
	err = keys[0].Use(nil, func(key crypto.Signer) (err error) {
		p, err = p.Extend(key, time.Now(), until)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if end, _ := p.Certificate().Expires(); !end.Equal(until) || len(p.Certificate().UserIDs()) != 2 {
		t.Errorf("got %v and %q", end, p.Certificate().UserIDs())
	}
	mustGPG(t, home, "--import", write(t, filepath.Join(home, "extended.asc"), p.Armor()))
	if listed := mustGPG(t, home, "--list-keys"); !strings.Contains(listed, "[SC] [expires: "+until.Format("2006")) {
		t.Errorf("gpg lists:\n%s", listed)
	}
}

func TestARevocationCountsAtTheEndOfABinaryCertificate(t *testing.T) {
	key := ed25519Key(t)
	c := certify(t, key)
	armored, err := openpgp.Revoke(c, key, openpgp.Revocation{Created: c.Renewed()})
	if err != nil {
		t.Fatal(err)
	}
	revocation, err := openpgp.SplitKeyring(armored)
	if err != nil {
		t.Fatal(err)
	}
	photo := []byte{0xC0 | 17, 2, 1, 1} // a packet of the type user attribute
	for name, last := range map[string][]byte{"its user id": nil, "a photo": photo} {
		file := slices.Concat(c.Binary(), last, revocation[0])
		var found openpgp.Revocations
		found.Collect(file)
		if len(found) != 1 {
			t.Errorf("after %s, %d revocations are collected, want 1", name, len(found))
		}
		if _, revoked := publish(t, file).Revocation(); !revoked {
			t.Errorf("after %s, the certificate is not revoked", name)
		}
	}
}
