package rpmfile

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key/keytest"
)

const tagReserved4 = 1008

func read(file []byte) (*Package, error) { return Read(bytes.NewReader(file), int64(len(file))) }

func all(r io.Reader, err error) []byte { return testkit.Must(io.ReadAll(testkit.Must(r, err))) }

// sign returns the certificate of a key, and its signature over the header of a package.
func sign(key crypto.Signer, file []byte) (certificate, signature []byte) {
	created := time.Unix(1_700_000_000, 0)
	c := testkit.Must(openpgp.Certify(openpgp.NewCertificate{UserID: "Example <rpm@example.org>", Created: created}, key))
	return c.Armor(), testkit.Must(openpgp.SignBytes(c, key, all(testkit.Must(read(file)).Header(), nil), openpgp.Options{Created: created}))
}

// edited returns a package with a changed signature header.
func edited(file []byte, change func(signatureHeader)) []byte {
	p := testkit.Must(read(file))
	s := maps.Clone(p.signatures)
	change(s)
	return all(p.withSignatureHeader(s), nil)
}

func reserving(file, reserve []byte) []byte {
	return edited(file, func(s signatureHeader) {
		delete(s, tagReserved4)
		if len(reserve) > 0 {
			s[tagReserved4] = bytesValue(reserve)
		}
	})
}

// asFormat6 gives a package the signature header of format 6, which the installed rpm may not write.
func asFormat6(file []byte) []byte {
	return edited(file, func(s signatureHeader) {
		s[tagReserved6] = s[tagReserved4]
		maps.DeleteFunc(s, func(tag uint32, _ value) bool { return tag > tagReserved6 })
	})
}

// roundTrip returns the signed package, and checks that it leads back to the file and the signature.
func roundTrip(t *testing.T, file, signature []byte) []byte {
	t.Helper()
	signed := all(testkit.Must(read(file)).Signed(signature))
	p := testkit.Must(read(signed))
	if got := p.Signatures(); len(got) != 1 || !bytes.Equal(got[0], signature) {
		t.Fatalf("got signatures %x, want %x", got, signature)
	}
	if !bytes.Equal(all(p.Unsigned()), file) {
		t.Fatal("removing the signature does not give back the file")
	}
	return signed
}

func TestRPMAcceptsTheInsertedSignature(t *testing.T) {
	t.Parallel()
	built, source := rpmtest.Build(t, "hello", "1.2")
	block, _ := pem.Decode(keytest.RSA4096PEM)
	rsaKey := testkit.Must(x509.ParsePKCS8PrivateKey(block.Bytes)).(crypto.Signer)
	for tag, key := range map[uint32]crypto.Signer{tagDSA: evidencetest.Ed25519("rpm"), tagRSA: rsaKey} {
		for name, file := range map[string][]byte{
			"binary": built, "source": source, "no reserve": reserving(built, nil), "small reserve": reserving(built, make([]byte, 32)), "format 6": asFormat6(built),
		} {
			certificate, signature := sign(key, file)
			signed := roundTrip(t, file, signature)
			p := testkit.Must(read(signed))
			if err := errors.Join(rpmtest.Check(t, certificate, signed), p.CheckPayload()); err != nil {
				t.Errorf("%s, tag %d: %v", name, tag, err)
			}
			if _, listed := p.signatures[tagOpenPGP]; p.signatures[tag].data == nil || listed != (name == "format 6") {
				t.Errorf("%s, tag %d: got tags %v", name, tag, slices.Sorted(maps.Keys(p.signatures)))
			}
		}
	}
}

func TestRemovingTheSignatureHidesNoOtherChange(t *testing.T) {
	t.Parallel()
	built, _ := rpmtest.Build(t, "hello", "1.2")
	_, signature := sign(evidencetest.Ed25519("rpm"), built)
	built = reserving(built, make([]byte, 32)) // fewer bytes to try
	for _, file := range [][]byte{built, asFormat6(built)} {
		signed := roundTrip(t, file, signature)
		hidden := func(changed []byte) bool {
			p, err := read(changed)
			if err != nil {
				return false
			}
			r, err := p.Unsigned()
			return err == nil && bytes.Equal(all(r, nil), file) && bytes.Equal(p.Signatures()[0], signature)
		}
		for i := range signed {
			changed := bytes.Clone(signed)
			changed[i] ^= 1
			if hidden(changed) {
				t.Errorf("a change of byte %d is hidden", i)
			}
		}
		for name, change := range map[string]func(signatureHeader){
			"a second signature": func(s signatureHeader) { s[tagGPG] = bytesValue([]byte("more")) },
			"the wrong tag":      func(s signatureHeader) { s[tagRSA] = s[tagDSA]; delete(s, tagDSA) },
			"an unknown tag":     func(s signatureHeader) { s[300] = bytesValue([]byte("more")) },
		} {
			if hidden(edited(signed, change)) {
				t.Errorf("%s is hidden", name)
			}
		}
	}
}

func TestASignedPackageIsNotSignedAgain(t *testing.T) {
	t.Parallel()
	built, _ := rpmtest.Build(t, "hello", "1.2")
	_, signature := sign(evidencetest.Ed25519("rpm"), built)
	for _, tag := range []uint32{267, 268, 278, 1002, 1005, 1006} {
		signed := edited(built, func(s signatureHeader) { s[tag] = bytesValue([]byte("?")) })
		if _, err := testkit.Must(read(signed)).Signed(signature); !errors.Is(err, ErrSigned) {
			t.Errorf("tag %d: got %v", tag, err)
		}
	}
}

func TestABadPackageIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	built, _ := rpmtest.Build(t, "hello", "1.2")
	_, signature := sign(evidencetest.Ed25519("rpm"), built)
	refused := func(name string, file []byte, want string) {
		t.Helper()
		p, err := read(file)
		if err == nil {
			_, err = p.Signed(signature)
			err = errors.Join(err, p.CheckPayload())
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s, %d bytes: got %v, want %q", name, len(file), err, want)
		}
	}
	for size := len(leadMagic); size < len(built); size++ {
		refused("a part", built[:size], "truncated")
	}
	refused("one more byte", append(bytes.Clone(built), 0), "changed")
	refused("all entries used", edited(built, func(s signatureHeader) {
		for tag := uint32(300); len(s) < maxSignatureEntries-1; tag++ {
			s[tag] = bytesValue([]byte{1})
		}
	}), "no room")

	h := testkit.Must(read(built)).header
	digest := h.start + introSize + entrySize*int64(1+slices.IndexFunc(h.entries, func(e entry) bool { return e.Tag == tagPayloadSHA256 }))
	const second = leadSize + introSize + 2*entrySize // entry of the signature header, after the region's
	for name, c := range map[string]struct {
		at     int64
		number uint32
		want   string
	}{
		"another lead":            {0, 1, "not an rpm package"},
		"many signature entries":  {leadSize + 8, maxSignatureEntries + 1, "too large"},
		"a huge signature header": {leadSize + 12, maxSignatureData + 1, "too large"},
		"unsorted tags":           {second, 100, "not sorted"},
		"an unknown type":         {second + 4, 77, "malformed"},
		"overlapping values":      {second + 8, 0, "overlaps"},
		"a value outside":         {second + 8, 1 << 31, "malformed"},
		"another magic":           {h.start + 4, 1, "no header"},
		"no entries":              {h.start + 8, 0, "no header"},
		"many entries":            {h.start + 8, 1 << 31, "too large"},
		"a huge header":           {h.start + 12, maxHeaderData + 1, "too large"},
		"no region":               {h.start + introSize, 100, "format 3"},
		"a smaller region":        {h.end - 8, 1<<32 - entrySize, "not one region"},
		"no payload digest":       {digest, 5000, "rpm 4.14"},
		"two payload digests":     {digest + entrySize, tagPayloadSHA256, "exactly one"},
		"another payload digest":  {digest + 8, 0, "not a SHA-256"},
	} {
		file := bytes.Clone(built)
		binary.BigEndian.PutUint32(file[c.at:], c.number)
		refused(name, file, c.want)
	}
}

func FuzzSigningAndItsRemovalAreInverseOrRefused(f *testing.F) {
	built, _ := rpmtest.Build(f, "hello", "1.2")
	_, signature := sign(evidencetest.Ed25519("rpm"), built)
	for _, file := range [][]byte{built, reserving(built, nil), asFormat6(built)} {
		f.Add(file)
		f.Add(all(testkit.Must(read(file)).Signed(signature)))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		p, err := read(file)
		if err != nil {
			return
		}
		if _, err := p.Signed(signature); err == nil {
			roundTrip(t, file, signature)
		}
		if r, err := p.Unsigned(); err == nil && p.Signatures() != nil && !bytes.Equal(roundTrip(t, all(r, nil), p.Signatures()[0]), file) {
			t.Error("two signed files have the same signature and the same unsigned file")
		}
	})
}
