package openpgp_test

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest/openpgp"
)

func TestANamedSubkeyAdmitsNoOtherKeyOfItsCertificate(t *testing.T) {
	t.Parallel()
	config := &pgp.Config{Algorithm: pgp.PubKeyAlgoEdDSA}
	e, err := gocrypto.NewEntity("Archive", "", "archive@example.org", config)
	if err != nil {
		t.Fatal(err)
	}
	var certificate bytes.Buffer
	if err := errors.Join(e.AddSigningSubkey(config), e.AddSigningSubkey(config), e.Serialize(&certificate)); err != nil {
		t.Fatal(err)
	}
	keys := map[string]*pgp.PublicKey{
		"primary": e.PrimaryKey, "encrypting": e.Subkeys[0].PublicKey, "old": e.Subkeys[1].PublicKey, "new": e.Subkeys[2].PublicKey,
	}
	for named, admitted := range map[string][]string{
		"primary":     {"primary", "old", "new"},
		"primary new": {"primary", "old", "new"},
		"old new":     {"old", "new"},
		"new":         {"new"},
		"encrypting":  nil,
	} {
		t.Run(named, func(t *testing.T) {
			var fingerprints []string
			for name := range strings.FieldsSeq(named) {
				fingerprints = append(fingerprints, fmt.Sprintf("%X", keys[name].Fingerprint))
			}
			// The publisher reads the certificate and writes it into the list, where agents read it.
			var sent bytes.Buffer
			k, err := openpgp.ReadKeyring(certificate.Bytes(), fingerprints)
			if err := errors.Join(err, k.Write(&sent)); err != nil {
				t.Fatal(err)
			}
			if k, err = openpgp.ReadKeyring(sent.Bytes(), fingerprints); err != nil {
				t.Fatal(err)
			}
			for _, signer := range []string{"primary", "old", "new"} {
				var signature bytes.Buffer
				if err := gocrypto.DetachSign(&signature, e, strings.NewReader("package"), &pgp.Config{SigningKeyId: keys[signer].KeyId}); err != nil {
					t.Fatal(err)
				}
				want := openpgp.ErrNotVouched
				if slices.Contains(admitted, signer) {
					want = nil
				}
				err := k.VerifyFile(signature.Bytes(), func() (io.Reader, error) { return strings.NewReader("package"), nil })
				if !errors.Is(err, want) {
					t.Errorf("signed by the %s key: got %v, want %v", signer, err, want)
				}
			}
		})
	}
}

// packager is a certificate of day 0 with two signing subkeys. All its keys expire on day 100.
type packager struct {
	*gocrypto.Entity

	t *testing.T
	// extra packets follow the certificate.
	extra []byte
}

const (
	signedText = "package"
	dayLength  = 24 * 60 * 60 // seconds
)

func onDay(n int) *pgp.Config {
	return &pgp.Config{
		Algorithm: pgp.PubKeyAlgoEdDSA, KeyLifetimeSecs: 100 * dayLength,
		Time: func() time.Time { return time.Date(2020, 1, 1+n, 0, 0, 0, 0, time.UTC) },
	}
}

func newPackager(t *testing.T) *packager {
	t.Helper()
	e, err := gocrypto.NewEntity("Packager", "", "packager@example.org", onDay(0))
	p := &packager{Entity: e, t: t}
	p.must(err)
	e.Subkeys = nil
	p.must(errors.Join(e.AddSigningSubkey(onDay(0)), e.AddSigningSubkey(onDay(0))))
	return p
}

func (p *packager) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// certify replaces the self-signature, as an export with only the newest one does.
func (p *packager) certify(day int, change func(*pgp.Signature)) {
	id := p.PrimaryIdentity()
	id.SelfSignature.CreationTime = onDay(day).Now()
	change(id.SelfSignature)
	p.must(id.SelfSignature.SignUserId(id.Name, p.PrimaryKey, p.PrivateKey, nil))
}

// bind replaces the binding of a subkey.
func (p *packager) bind(subkey, day int, change func(*pgp.Signature)) {
	s := p.Subkeys[subkey]
	s.Sig.CreationTime = onDay(day).Now()
	s.Sig.EmbeddedSignature.CreationTime = s.Sig.CreationTime
	p.must(s.Sig.EmbeddedSignature.CrossSignKey(s.PublicKey, p.PrimaryKey, s.PrivateKey, nil))
	change(s.Sig)
	p.must(s.Sig.SignKey(s.PublicKey, p.PrivateKey, nil))
}

func (p *packager) certificate() []byte {
	var b bytes.Buffer
	p.must(p.Serialize(&b))
	return append(b.Bytes(), p.extra...)
}

// sign signs whether or not the key is valid on that day.
func (p *packager) sign(key *pgp.PrivateKey, day int) []byte {
	s := &pgp.Signature{
		Version: 4, SigType: pgp.SigTypeBinary, PubKeyAlgo: key.PubKeyAlgo, Hash: onDay(day).Hash(), CreationTime: onDay(day).Now(), IssuerKeyId: &key.KeyId,
	}
	h := s.Hash.New()
	h.Write([]byte(signedText))
	var b bytes.Buffer
	p.must(errors.Join(s.Sign(h, key, nil), s.Serialize(&b)))
	return b.Bytes()
}

func lasting(days uint32) func(*pgp.Signature) {
	return func(s *pgp.Signature) { s.KeyLifetimeSecs = new(days * dayLength) }
}

func openSigned() (io.Reader, error) { return strings.NewReader(signedText), nil }

func TestAKeyringJudgesASignatureAsGPGDidAtItsTime(t *testing.T) {
	t.Parallel()
	const primary = -1
	unchanged := func(*packager) {}
	notSigning := func(s *pgp.Signature) { s.FlagSign, s.FlagAuthenticate = false, true }
	withoutConsent := func(p *packager) { p.bind(1, 1, func(s *pgp.Signature) { s.EmbeddedSignature = nil }) }
	revoke := func(reason pgp.ReasonForRevocation) func(*packager) {
		return func(p *packager) { p.must(p.RevokeKey(reason, "", onDay(60))) }
	}
	revokeSubkey := func(p *packager) { p.must(p.RevokeSubkey(&p.Subkeys[0], pgp.KeyCompromised, "", onDay(60))) }
	dir, home := t.TempDir(), gpgHome(t)
	file := write(t, filepath.Join(dir, "file"), []byte(signedText))
	for name, c := range map[string]struct {
		change      func(*packager)
		signer, day int
		why         string // empty if the signature counts
		gpgRefuses  bool   // although it counts
	}{
		"expired since":       {change: unchanged, signer: primary, day: 50},
		"after the expiry":    {change: unchanged, signer: primary, day: 101, why: "expired at 2020-04-10"},
		"before the key":      {change: unchanged, signer: primary, day: -1, why: "was made at 2020-01-01"},
		"renewed":             {change: func(p *packager) { p.certify(90, lasting(300)) }, signer: primary, day: 50},
		"renewed after a gap": {change: func(p *packager) { p.certify(200, lasting(300)) }, signer: primary, day: 150},
		"after the renewal":   {change: func(p *packager) { p.certify(90, lasting(300)) }, signer: primary, day: 301, why: "expired"},
		"shortened":           {change: func(p *packager) { p.certify(90, lasting(30)) }, signer: primary, day: 50, why: "expired"},
		"no longer signing":   {change: func(p *packager) { p.certify(90, notSigning) }, signer: primary, day: 50, why: "not meant for signatures"},
		"second user id without expiry": {signer: primary, day: 150, why: "expired", change: func(p *packager) {
			later := onDay(90)
			later.KeyLifetimeSecs = 0
			p.must(p.AddUserId("Other", "", "other@example.org", later))
		}},

		"renewed subkey":            {change: func(p *packager) { p.certify(90, lasting(300)); p.bind(0, 90, lasting(300)) }, day: 50},
		"subkey of an expired key":  {change: func(p *packager) { p.bind(0, 90, lasting(300)) }, day: 150, why: "expired"},
		"subkey that was left out":  {change: func(p *packager) { p.certify(90, lasting(300)) }, day: 150, why: "expired"},
		"subkey no longer signing":  {change: func(p *packager) { p.bind(0, 90, notSigning) }, day: 50, why: "not meant for signatures"},
		"beside a broken subkey":    {change: withoutConsent, day: 50},
		"broken subkey":             {change: withoutConsent, signer: 1, day: 50, why: "missing cross-signature"},
		"subkey of somebody else":   {change: func(p *packager) { p.Subkeys[0] = newPackager(p.t).Subkeys[0] }, day: 50, why: "no valid binding"},
		"revoked subkey":            {change: revokeSubkey, day: 50, why: "is revoked"},
		"beside a revoked subkey":   {change: revokeSubkey, signer: 1, day: 50},
		"subkey of a revoked key":   {change: revoke(pgp.KeyCompromised), day: 50, why: "is revoked"},
		"compromised later":         {change: revoke(pgp.KeyCompromised), signer: primary, day: 50, why: "is revoked"},
		"revoked later, no reason":  {change: revoke(pgp.NoReason), signer: primary, day: 50, why: "is revoked"},
		"superseded later":          {change: revoke(pgp.KeySuperseded), signer: primary, day: 50, gpgRefuses: true},
		"superseded before signing": {change: revoke(pgp.KeySuperseded), signer: primary, day: 70, why: "was revoked at"},
		"revocation at another subkey": {day: 50, why: "is revoked", change: func(p *packager) {
			revokeSubkey(p)
			p.Subkeys[0].Revocations, p.Subkeys[1].Revocations = nil, p.Subkeys[0].Revocations
		}},
		"revoked in a second copy": {signer: primary, day: 50, why: "is revoked", change: func(p *packager) {
			revoke(pgp.KeyCompromised)(p)
			p.extra, p.Revocations = p.certificate(), nil
		}},
	} {
		p := newPackager(t)
		c.change(p)
		key := p.PrivateKey
		if c.signer != primary {
			key = p.Subkeys[c.signer].PrivateKey
		}
		signature, permitted := p.sign(key, c.day), []string{fmt.Sprintf("%X", p.PrimaryKey.Fingerprint)}
		k, err := openpgp.ReadKeyring(p.certificate(), permitted)
		p.must(err)
		for _, err := range []error{k.VerifyFile(signature, openSigned), k.CheckSigner(signature)} {
			if (err == nil) != (c.why == "") || err != nil && (!errors.Is(err, openpgp.ErrNotVouched) || !strings.Contains(err.Error(), c.why)) {
				t.Errorf("%s: got %v, want %q", name, err, c.why)
			}
		}
		var sent bytes.Buffer // to the agents
		p.must(k.Write(&sent))
		k, err = openpgp.ReadKeyring(sent.Bytes(), permitted)
		p.must(err)
		if err := k.VerifyFile(signature, openSigned); (err == nil) != (c.why == "") {
			t.Errorf("%s, written and read again: got %v", name, err)
		}

		keyring := []string{"--no-autostart", "--no-auto-check-trustdb", "--no-default-keyring", "--keyring", filepath.Join(dir, permitted[0]+".gpg")}
		mustGPG(t, home, append(keyring, "--import", write(t, filepath.Join(dir, "key"), p.certificate()))...)
		// gpg judges the expiry by its clock, which must not be before a self-signature.
		then := fmt.Sprint(max(onDay(max(c.day, 95)).Now().Unix(), p.PrimaryIdentity().SelfSignature.CreationTime.Unix()))
		said, _ := gpg(t, home, append(keyring, "--faked-system-time", then, "--verify", write(t, filepath.Join(dir, "signature"), signature), file)...)
		if strings.Contains(said, "GOODSIG") != (c.why == "" && !c.gpgRefuses) {
			t.Errorf("%s: gpg disagrees:\n%s", name, said)
		}
	}
}

func TestAKeyThatGPGRenewedVerifiesAnEarlierSignature(t *testing.T) {
	t.Parallel()
	files := map[string][]byte{}
	for _, name := range []string{"renewed.asc", "file", "file.sig"} {
		var err error
		if files[name], err = os.ReadFile(filepath.Join("testdata", "renewed-key", name)); err != nil {
			t.Fatal(err)
		}
	}
	permitted, errList := openpgp.Fingerprints(files["renewed.asc"])
	k, err := openpgp.ReadKeyring(files["renewed.asc"], permitted)
	if err := errors.Join(errList, err, k.VerifyFile(files["file.sig"], func() (io.Reader, error) { return bytes.NewReader(files["file"]), nil })); err != nil {
		t.Error(err)
	}
	if err := k.VerifyFile(files["file.sig"], openSigned); !errors.Is(err, openpgp.ErrNotVouched) {
		t.Errorf("another file: %v", err)
	}
}

func TestAKeyringSaysWhyAKeyIsLeftOut(t *testing.T) {
	t.Parallel()
	good, broken, other, absent := newPackager(t), newPackager(t), newPackager(t), newPackager(t)
	for _, name := range []string{"A", "B", "C"} {
		good.must(good.AddUserId(name, "", "", onDay(0)))
	}
	broken.PrimaryIdentity().UserId.Id = "Somebody else"
	armored := certify(t, ed25519Key(t))
	file := slices.Concat(good.certificate(), []byte("A comment\n"), armored.Armor(), broken.certificate(), other.certificate())
	permitted := []string{armored.PrimaryFingerprint()}
	for _, p := range []*packager{good, absent, broken} {
		permitted = append(permitted, fmt.Sprintf("%X", p.PrimaryKey.Fingerprint))
	}
	k, err := openpgp.ReadKeyring(file, permitted)
	good.must(err)
	good.must(errors.Join(k.VerifyFile(good.sign(good.PrivateKey, 1), openSigned), k.VerifyFile(sign(t, armored, ed25519Key(t), []byte(signedText)), openSigned)))
	for p, why := range map[*packager]string{broken: "has no valid self-signature", other: "is not among the permitted keys", absent: "is not in the keyring"} {
		if err := k.VerifyFile(p.sign(p.PrivateKey, 1), openSigned); err == nil || !strings.Contains(err.Error(), p.PrimaryKey.KeyIdString()+" "+why) {
			t.Errorf("got %v, want …%s…", err, why)
		}
	}
	if _, err := openpgp.ReadKeyring(file, permitted[3:]); !errors.Is(err, openpgp.ErrNotVouched) || !strings.Contains(err.Error(), "has no valid self-signature") {
		t.Errorf("only the broken certificate: %v", err)
	}

	// A recipe pins these bytes: if they varied, each run of a command would open another release.
	var first, again bytes.Buffer
	good.must(k.Write(&first))
	k, err = openpgp.ReadKeyring(first.Bytes(), permitted)
	good.must(errors.Join(err, k.Write(&again)))
	if !bytes.Equal(first.Bytes(), again.Bytes()) {
		t.Error("a keyring is written in two ways")
	}
	if all, err := gocrypto.ReadKeyRing(&first); err != nil || len(all) != 2 {
		t.Errorf("earlier versions read %d certificates: %v", len(all), err)
	}
}

func FuzzAKeyringIsReadAgainAsItIsWritten(f *testing.F) {
	c := certify(f, ed25519Key(f))
	f.Add(c.Binary())
	f.Add(slices.Concat(c.Armor(), c.Binary()))
	f.Fuzz(func(t *testing.T, data []byte) {
		permitted := []string{c.PrimaryFingerprint()}
		k, err := openpgp.ReadKeyring(data, permitted)
		if err != nil {
			return
		}
		var written bytes.Buffer
		if err := k.Write(&written); err != nil {
			t.Fatal(err)
		}
		if _, err := openpgp.ReadKeyring(written.Bytes(), permitted); err != nil {
			t.Error(err)
		}
	})
}

func TestAKeyringRefusesASignatureWithSHA1(t *testing.T) {
	t.Parallel()
	p := newPackager(t)
	s := &pgp.Signature{
		Version: 4, SigType: pgp.SigTypeBinary, PubKeyAlgo: p.PrivateKey.PubKeyAlgo, Hash: crypto.SHA1, CreationTime: onDay(50).Now(), IssuerKeyId: &p.PrivateKey.KeyId,
	}
	digest := s.Hash.New()
	digest.Write([]byte(signedText))
	p.must(s.Sign(digest, p.PrivateKey, &pgp.Config{NonDeterministicSignaturesViaNotation: new(false)}))
	var signature bytes.Buffer
	p.must(s.Serialize(&signature))

	k, err := openpgp.ReadKeyring(p.certificate(), []string{fmt.Sprintf("%X", p.PrimaryKey.Fingerprint)})
	p.must(err)
	err = k.VerifyFile(signature.Bytes(), openSigned)
	if !errors.Is(err, openpgp.ErrNotVouched) || !strings.Contains(err.Error(), "SHA-1, which is too weak") {
		t.Errorf("got %v, want a refusal of the hash function", err)
	}
}

func TestAPersonalKeyLosesNoRevocationWithAnOmittedSubkey(t *testing.T) {
	t.Parallel()
	p := newPackager(t)
	revoked, other := &p.Subkeys[0], p.Subkeys[1]
	p.must(p.RevokeSubkey(revoked, pgp.KeyCompromised, "", onDay(60)))
	var revokedKey, otherKey, revocation bytes.Buffer
	p.must(revoked.PublicKey.Serialize(&revokedKey))
	p.must(other.PublicKey.Serialize(&otherKey))
	p.must(revoked.Revocations[0].Serialize(&revocation))
	revoked.Revocations = nil
	p.Subkeys = p.Subkeys[:1]

	for name, omitted := range map[string][]byte{
		"a subkey of an unknown kind": []byte("\xb8\x06\x04\x00\x00\x00\x00\x63"),
		"a subkey without a binding":  otherKey.Bytes(),
		"a damaged picture":           []byte("\xd1\x01\xff"),
	} {
		_, err := openpgp.ParsePersonalKey(slices.Concat(p.certificate(), omitted, revocation.Bytes()))
		if !errors.Is(err, openpgp.ErrMalformed) || !strings.Contains(err.Error(), "a revocation is misplaced") {
			t.Errorf("after %s: got %v, want a refusal", name, err)
		}
	}

	// A subkey may have its own revocation in place of its binding.
	p.Subkeys = []gocrypto.Subkey{other}
	k, err := openpgp.ParsePersonalKey(slices.Concat(p.certificate(), revokedKey.Bytes(), revocation.Bytes()))
	p.must(err)
	if !k.SignsWith(fmt.Sprintf("%X", other.PublicKey.Fingerprint)) {
		t.Error("the subkey that is not revoked cannot sign")
	}
}
