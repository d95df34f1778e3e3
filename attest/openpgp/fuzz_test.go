package openpgp_test

import (
	"bytes"
	"testing"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// What ParseSignature accepts is what the writer writes: same data when signed
// again, and readable by the other implementation with the same meaning.
func FuzzParseSignatureIsIdentityOrRefused(f *testing.F) {
	for _, kind := range keyKinds {
		key := kind.key(f)
		f.Add(sign(f, certify(f, key), key, []byte("data")))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := openpgp.ParseSignature(data)
		if err != nil {
			return
		}
		again, err := openpgp.Dearmor(openpgp.Armor(data))
		if err != nil || !bytes.Equal(again, data) {
			t.Fatalf("armor: %x, %v", again, err)
		}
		p, err := pgp.Read(bytes.NewReader(data))
		if err != nil {
			t.Fatalf("go-crypto refuses: %v", err)
		}
		other := p.(*pgp.Signature)
		if !other.CreationTime.Equal(s.Created) || len(other.Notations) != len(s.Notations) || other.SigType != pgp.SigTypeBinary {
			t.Fatalf("go-crypto reads %+v, this package %+v", other, s)
		}
		for i, n := range s.Notations {
			if o := other.Notations[i]; o.Name != n.Name || string(o.Value) != n.Value || o.IsCritical || !o.IsHumanReadable {
				t.Fatalf("notation %d: go-crypto reads %+v, this package %+v", i, o, n)
			}
		}
	})
}

func FuzzParseCertificateNeverPanicsAndKeepsItsBytes(f *testing.F) {
	for _, kind := range keyKinds {
		c := certify(f, kind.key(f))
		f.Add(c.Binary())
		f.Add(c.Armor())
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := openpgp.ParseCertificate(data)
		if err != nil {
			return
		}
		for _, form := range [][]byte{c.Binary(), c.Armor()} {
			again, err := openpgp.ParseCertificate(form)
			if err != nil || !bytes.Equal(again.Binary(), c.Binary()) || again.Fingerprint() != c.Fingerprint() {
				t.Fatalf("accepted certificate is not accepted again: %v", err)
			}
		}
		if len(c.UserIDs()) == 0 || c.SigningKey() == nil {
			t.Fatal("accepted certificate without user id or key")
		}
	})
}

func FuzzVerifyStateNeverPanics(f *testing.F) {
	key := ed25519Key(f)
	c := certify(f, key)
	signature := sign(f, c, key, []byte("data"))
	state, _, _ := stateOf(f, bytes.NewReader([]byte("data")))
	f.Add(state)
	overflowing := bytes.Clone(state)
	overflowing[len(state)-8] |= 0x20 // 2^61 bytes more
	f.Add(overflowing)
	f.Fuzz(func(t *testing.T, changed []byte) {
		_, err := openpgp.VerifyState(c, signature, changed)
		if (err == nil) != bytes.Equal(changed, state) {
			t.Fatalf("state %x: %v", changed, err)
		}
	})
}

func FuzzAPublishedCertificateIsReadAgainAndMergesWithItself(f *testing.F) {
	key := ed25519Key(f)
	p := extendedAndCertified(f, key, 2)
	revocation, err := openpgp.Revoke(p.Certificate(), key, openpgp.Revocation{Created: p.Certificate().Renewed()})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(p.Binary())
	f.Add(p.Armor())
	f.Add(revocation)
	f.Add(append(p.Binary(), revocation...))
	f.Add(append(p.Armor(), p.Binary()...))
	f.Fuzz(func(t *testing.T, data []byte) {
		openpgp.ListKeys(data)
		var revocations openpgp.Revocations
		revocations.Collect(data)
		joined := openpgp.Join(p.WithRevocations(revocations))[0]
		joined.AddSubkeys(data)
		if err := publish(t, joined.Armor()).CheckReplaces(p); err != nil {
			t.Fatal(err)
		}
		if merged, err := p.Merge(data); err == nil {
			if err := merged.CheckReplaces(p); err != nil {
				t.Fatal(err)
			}
		}
		read, err := openpgp.ParsePublished(data)
		if err != nil {
			return
		}
		again, err := openpgp.ParsePublished(read.Armor())
		if err != nil || !bytes.Equal(again.Binary(), read.Binary()) {
			t.Fatalf("accepted certificate is not accepted again: %v", err)
		}
		if merged, err := read.Merge(read.Binary()); err != nil || len(merged.Binary()) != len(read.Binary()) {
			t.Fatalf("merging it with itself changes it: %v", err)
		}
	})
}
