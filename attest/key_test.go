package attest_test

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"

	"filippo.io/mldsa"
	"golang.org/x/mod/sumdb/note"

	"github.com/reprosign/reprosign/attest"
)

func TestVerifierKeysReadBack(t *testing.T) {
	for _, k := range []attest.SigningKey{edKey(t, "alpha", 1), p256Key(t, "signer", 2), edKey(t, "log.example.org", 3)} {
		got, err := attest.ParseVerifierKey(k.String())
		if err != nil {
			t.Fatal(err)
		}
		if got.Name() != k.Name() || got.Algorithm() != k.Algorithm() || got.ID() != k.ID() || got.Fingerprint() != k.Fingerprint() {
			t.Errorf("%s reads back as %s", k, got)
		}
		sig, err := k.Sign([]byte("m"))
		if err != nil {
			t.Fatal(err)
		}
		if err := got.Verify([]byte("m"), sig); err != nil {
			t.Errorf("%s: %v", k.Name(), err)
		}
		if err := got.Verify([]byte("n"), sig); !errors.Is(err, attest.ErrBadSignature) {
			t.Errorf("%s: other message: %v", k.Name(), err)
		}
	}
}

// Key ids and forms are those that other readers of the format derive.
func TestVerifierKeyAgreesWithOtherReaders(t *testing.T) {
	ed := edKey(t, "alpha", 1)
	v, err := note.NewVerifier(ed.String())
	if err != nil || v.KeyHash() != ed.ID() {
		t.Errorf("package note reads %v, %v", v, err)
	}
	ec := p256Key(t, "signer", 2)
	spki, err := x509.MarshalPKIXPublicKey(ec.Public())
	if err != nil {
		t.Fatal(err)
	}
	if string(spki) != string(ec.SPKI()) || ed.SPKI() != nil {
		t.Errorf("SubjectPublicKeyInfo %x, want %x", ec.SPKI(), spki)
	}
	if sum := attest.SHA256(spki); fmt.Sprintf("%x", sum[:4]) != fmt.Sprintf("%08x", ec.ID()) {
		t.Errorf("P-256 key id %08x", ec.ID())
	}
}

func TestVerifierKeyIsRefused(t *testing.T) {
	ed, ec := edKey(t, "alpha", 1), p256Key(t, "signer", 2)
	raw, ok := ed.Public().(ed25519.PublicKey)
	if !ok {
		t.Fatal("no Ed25519 key")
	}
	form := func(name string, body []byte) string {
		id := attest.SHA256(append([]byte(name+"\n"), body...))
		return fmt.Sprintf("%s+%x+%s", name, id[:4], base64.StdEncoding.EncodeToString(body))
	}
	point := append([]byte{2}, ec.SPKI()...)
	point[len(point)-1] ^= 1
	if got := form("alpha", append([]byte{1}, raw...)); got != ed.String() {
		t.Fatalf("test writes %q, key is %q", got, ed)
	}
	for what, s := range map[string]string{
		"empty":              "",
		"name alone":         "alpha",
		"no key":             form("alpha", nil),
		"wrong id":           strings.Replace(ed.String(), fmt.Sprintf("%08x", ed.ID()), "00000000", 1),
		"upper-case id":      strings.Replace(ed.String(), fmt.Sprintf("%08x", ed.ID()), strings.ToUpper(fmt.Sprintf("%08x", ed.ID())), 1),
		"id of another name": strings.Replace(ed.String(), "alpha+", "beta+", 1),
		"no name":            strings.TrimPrefix(ed.String(), "alpha"),
		"space in the name":  form("al pha", append([]byte{1}, raw...)),
		"long name":          form(strings.Repeat("n", attest.MaxText+1), append([]byte{1}, raw...)),
		"tree head key":      form("alpha", append([]byte{5}, raw...)),
		"short witness key":  form("alpha", append([]byte{4}, raw[1:]...)),
		"id of another type": fmt.Sprintf("alpha+%08x+%s", ed.ID(), base64.StdEncoding.EncodeToString(append([]byte{4}, raw...))),
		"algorithm 0":        form("alpha", append([]byte{0}, raw...)),
		"short key":          form("alpha", append([]byte{1}, raw[1:]...)),
		"long key":           form("alpha", append([]byte{1}, append(raw, 0)...)),
		"no padding":         strings.TrimSuffix(ec.String(), "=") + " ",
		"trailing newline":   ed.String() + "\n",
		"P-256 as Ed25519":   form("signer", append([]byte{1}, ec.SPKI()...)),
		"point off curve":    "signer+00000000+" + base64.StdEncoding.EncodeToString(point),
		"not P-256":          "signer+00000000+" + base64.StdEncoding.EncodeToString(append([]byte{2}, raw...)),
	} {
		if k, err := attest.ParseVerifierKey(s); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v, %v", what, k, err)
		}
	}
}

func TestOnlyTheTwoAlgorithmsMakeKeys(t *testing.T) {
	p384, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for what, public := range map[string]crypto.PublicKey{
		"P-384": p384.Public(), "RSA": &rsa.PublicKey{}, "nothing": nil, "short Ed25519": ed25519.PublicKey{1},
	} {
		if _, err := attest.NewVerifierKey("alpha", public); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestZeroKeyVerifiesAndSignsNothing(t *testing.T) {
	var v attest.VerifierKey
	if err := v.Verify(nil, nil); !errors.Is(err, attest.ErrBadSignature) {
		t.Error(err)
	}
	if !v.IsZero() || v.String() != "" {
		t.Errorf("zero key is %q", v)
	}
	if _, err := (attest.SigningKey{}).Sign(nil); err == nil {
		t.Error("signed without a key")
	}
}

func TestSameKeyHasTheSameFingerprintUnderAnyName(t *testing.T) {
	if edKey(t, "alpha", 1).Fingerprint() != edKey(t, "beta", 1).Fingerprint() {
		t.Error("fingerprint depends on the name")
	}
	if edKey(t, "alpha", 1).Fingerprint() == edKey(t, "alpha", 2).Fingerprint() {
		t.Error("two keys have one fingerprint")
	}
}

// faulty is a device that answers with a signature of other bytes.
type faulty struct{ crypto.Signer }

func (f faulty) Sign(r io.Reader, digest []byte, o crypto.SignerOpts) ([]byte, error) {
	return f.Signer.Sign(r, append([]byte("x"), digest...), o)
}

func TestFaultySignatureNeverLeaves(t *testing.T) {
	k, err := attest.NewSigningKey("alpha", faulty{ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))})
	if err != nil {
		t.Fatal(err)
	}
	if sig, err := k.Sign([]byte("m")); !errors.Is(err, attest.ErrBadSignature) || sig != nil {
		t.Errorf("faulty signature %x, %v", sig, err)
	}
}

const checkpointText = "log.example.org\n0\n47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\n"

func witnessKey(tb testing.TB, name string, seed byte) attest.SigningKey {
	tb.Helper()
	k, err := attest.NewCosigningKey(name, ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize)))
	if err != nil {
		tb.Fatal(err)
	}
	return k
}

// The signature is over bytes that this test puts together from the words of
// C2SP tlog-cosignature, and checks with crypto/ed25519 alone.
func TestCosignatureIsPinnedToTheByte(t *testing.T) {
	key := witnessKey(t, "witness.example.net", 7)
	const wantKey = "witness.example.net+482d2497+BOpKbGPinFIKvvVQexMuxfmVR3auvr57kkIe6mkURtIs"
	if key.VerifierKey.String() != wantKey {
		t.Errorf("verifier key drifted: %s", key.VerifierKey)
	}
	got, err := key.Cosign([]byte(checkpointText), opened)
	if err != nil {
		t.Fatal(err)
	}
	message := "cosignature/v1\ntime 1800000000\n" + checkpointText
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, ed25519.SeedSize))
	want := append(binary.BigEndian.AppendUint64(nil, 1_800_000_000), ed25519.Sign(private, []byte(message))...)
	if !bytes.Equal(got, want) {
		t.Errorf("cosignature drifted:\n got %s\nwant %s", hex.EncodeToString(got), hex.EncodeToString(want))
	}
	at, err := key.VerifyCosignature([]byte(checkpointText), got)
	if err != nil || at != opened {
		t.Errorf("own cosignature: %v, %v", at, err)
	}
}

func TestCosignatureIsRefused(t *testing.T) {
	key := witnessKey(t, "witness.example.net", 7)
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, ed25519.SeedSize))
	good, err := key.Cosign([]byte(checkpointText), opened)
	if err != nil {
		t.Fatal(err)
	}
	at := func(seconds uint64, message string) []byte {
		return append(binary.BigEndian.AppendUint64(nil, seconds), ed25519.Sign(private, []byte(message))...)
	}
	for what, c := range map[string]struct {
		text        string
		cosignature []byte
		want        error
	}{
		"other text":       {checkpointText + "x\n", good, attest.ErrBadSignature},
		"other time":       {checkpointText, append(binary.BigEndian.AppendUint64(nil, 1_800_000_001), good[8:]...), attest.ErrBadSignature},
		"empty":            {checkpointText, nil, attest.ErrMalformed},
		"time alone":       {checkpointText, good[:8], attest.ErrMalformed},
		"plain signature":  {checkpointText, ed25519.Sign(private, []byte(checkpointText)), attest.ErrMalformed},
		"one byte more":    {checkpointText, append(bytes.Clone(good), 0), attest.ErrMalformed},
		"time zero":        {checkpointText, at(0, "cosignature/v1\ntime 0\n"+checkpointText), attest.ErrMalformed},
		"year 10000":       {checkpointText, at(253402300800, "cosignature/v1\ntime 253402300800\n"+checkpointText), attest.ErrMalformed},
		"2^63":             {checkpointText, at(math.MaxInt64+1, "cosignature/v1\ntime 9223372036854775808\n"+checkpointText), attest.ErrMalformed},
		"as a number < 0":  {checkpointText, at(math.MaxUint64, "cosignature/v1\ntime -1\n"+checkpointText), attest.ErrMalformed},
		"other version":    {checkpointText, at(1_800_000_000, "cosignature/v2\ntime 1800000000\n"+checkpointText), attest.ErrBadSignature},
		"text without end": {checkpointText[:len(checkpointText)-1], good, attest.ErrBadSignature},
	} {
		if _, err := key.VerifyCosignature([]byte(c.text), c.cosignature); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", what, err, c.want)
		}
	}
	for _, seconds := range []attest.Time{0, -1, 253402300800, math.MaxInt64} {
		if c, err := key.Cosign([]byte(checkpointText), seconds); err == nil {
			t.Errorf("cosigned at %d: %x", seconds, c)
		}
	}
}

// mldsa44Key is a witness's key of the newer type.
func mldsa44Key(tb testing.TB, name string) attest.SigningKey {
	tb.Helper()
	private, err := mldsa.NewPrivateKey(mldsa.MLDSA44(), bytes.Repeat([]byte{7}, mldsa.PrivateKeySize))
	if err != nil {
		tb.Fatal(err)
	}
	k, err := attest.NewCosigningKey(name, private)
	if err != nil {
		tb.Fatal(err)
	}
	return k
}

func TestCosignatureInMLDSA44IsOfOneWitnessAndOneTree(t *testing.T) {
	t.Parallel()
	key := mldsa44Key(t, "witness.example.net")
	good, err := key.Cosign([]byte(checkpointText), opened)
	if err != nil {
		t.Fatal(err)
	}
	if at, err := key.VerifyCosignature([]byte(checkpointText+"extension\n"), good); err != nil || at != opened {
		t.Errorf("extension lines are nothing that a witness states: %v, %v", at, err)
	}
	if _, err := mldsa44Key(t, "witness.example.com").VerifyCosignature([]byte(checkpointText), good); !errors.Is(err, attest.ErrBadSignature) {
		t.Errorf("under another name: %v", err)
	}
	for what, c := range map[string]struct {
		text        string
		cosignature []byte
		want        error
	}{
		"other origin":   {"x" + checkpointText, good, attest.ErrBadSignature},
		"other size":     {strings.Replace(checkpointText, "\n0\n", "\n1\n", 1), good, attest.ErrBadSignature},
		"size spelled":   {strings.Replace(checkpointText, "\n0\n", "\n00\n", 1), good, attest.ErrMalformed},
		"no size":        {strings.Replace(checkpointText, "\n0\n", "\n-1\n", 1), good, attest.ErrMalformed},
		"short root":     {"log.example.org\n0\n47DE\n", good, attest.ErrMalformed},
		"no origin":      {strings.TrimPrefix(checkpointText, "log.example.org"), good, attest.ErrMalformed},
		"long origin":    {strings.Repeat("x", 256) + checkpointText, good, attest.ErrMalformed},
		"text cut off":   {checkpointText[:len(checkpointText)-1], good, attest.ErrMalformed},
		"other time":     {checkpointText, append(binary.BigEndian.AppendUint64(nil, 1_800_000_001), good[8:]...), attest.ErrBadSignature},
		"no time":        {checkpointText, append(make([]byte, 8), good[8:]...), attest.ErrMalformed},
		"Ed25519's size": {checkpointText, good[:72], attest.ErrMalformed},
	} {
		if _, err := key.VerifyCosignature([]byte(c.text), c.cosignature); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", what, err, c.want)
		}
	}
	parsed, err := attest.ParseVerifierKey(key.VerifierKey.String())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := parsed.VerifyCosignature([]byte(checkpointText), good); err != nil {
		t.Errorf("under the key as it is written: %v", err)
	}
	if s, err := key.Sign([]byte("DSSEv1 ...")); err == nil {
		t.Errorf("a witness's key signed a statement: %x", s)
	}
	if err := key.Verify([]byte("DSSEv1 ..."), good[8:]); !errors.Is(err, attest.ErrBadSignature) {
		t.Errorf("a statement verified under a witness's key: %v", err)
	}
}

// A witness is never a voter, and a voter never a witness, even with the same private key.
func TestWitnessKeysSignNothingButCheckpoints(t *testing.T) {
	witness, voter := witnessKey(t, "alpha", 1), edKey(t, "alpha", 1)
	message := []byte("DSSEv1 ...")
	if s, err := witness.Sign(message); err == nil {
		t.Errorf("a witness's key signed a statement: %x", s)
	}
	signature, err := voter.Sign(message)
	if err != nil {
		t.Fatal(err)
	}
	if err := witness.Verify(message, signature); !errors.Is(err, attest.ErrBadSignature) {
		t.Errorf("statement verified under a witness's key: %v", err)
	}
	cosignature, err := witness.Cosign([]byte(checkpointText), opened)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := voter.VerifyCosignature([]byte(checkpointText), cosignature); !errors.Is(err, attest.ErrBadSignature) {
		t.Errorf("cosignature verified under a voter's key: %v", err)
	}
	if c, err := voter.Cosign([]byte(checkpointText), opened); err == nil {
		t.Errorf("a voter's key cosigned: %x", c)
	}
	if witness.ID() == voter.ID() {
		t.Error("the two roles of a key have one key id")
	}
	if witness.Fingerprint() != voter.Fingerprint() {
		t.Error("the two roles of a key have two fingerprints")
	}
}

func TestWitnessKeysAreOfTypesThatCosign(t *testing.T) {
	p256 := p256Key(t, "signer", 2)
	larger, err := mldsa.NewPrivateKey(mldsa.MLDSA65(), make([]byte, mldsa.PrivateKeySize))
	if err != nil {
		t.Fatal(err)
	}
	for what, signer := range map[string]crypto.Signer{"P-256": publicOnly{p256.Public()}, "ML-DSA-65": larger, "nothing": publicOnly{}} {
		if k, err := attest.NewCosigningKey("witness", signer); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v, %v", what, k.VerifierKey, err)
		}
	}
	if _, err := attest.NewCosignatureKey("witness", ed25519.PublicKey{1}); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("short key: %v", err)
	}
}

// publicOnly is a signer of which only the public half is asked.
type publicOnly struct{ public crypto.PublicKey }

func (p publicOnly) Public() crypto.PublicKey { return p.public }

func (publicOnly) Sign(_ io.Reader, _ []byte, _ crypto.SignerOpts) ([]byte, error) {
	return nil, errors.New("this signer signs nothing")
}

func FuzzCosignatureVerifiesOnlyWhatWasCosigned(f *testing.F) {
	key := witnessKey(f, "witness.example.net", 7)
	good, err := key.Cosign([]byte(checkpointText), opened)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add(good[:8])
	f.Fuzz(func(t *testing.T, cosignature []byte) {
		at, err := key.VerifyCosignature([]byte(checkpointText), cosignature)
		if err != nil {
			return
		}
		again, err := key.Cosign([]byte(checkpointText), at)
		if err != nil || !bytes.Equal(again, cosignature) {
			t.Errorf("%x verifies, cosigning at %d gives %x, %v", cosignature, at, again, err)
		}
	})
}
