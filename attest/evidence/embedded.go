package evidence

import (
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// ErrNotDerived reports that the rebuilders did not vote on the requested derived value of
// a file, so the release has no signature to embed in that file. A derived value is the
// part or digest of a file that an embedded signature covers, such as an rpm header; see
// [attest.Derivation].
var ErrNotDerived = errors.New("the rebuilders did not vote on this derived value")

// Embedded holds the verified signatures that belong inside a file: an EFI program or an
// rpm package.
type Embedded struct {
	File       attest.Artifact     // as it was built, without a signature
	Signatures []EmbeddedSignature // at least one, in the policy's order of certificates
}

// EmbeddedSignature is a signature that was verified over a derived value. For Authenticode, UserID
// is the subject of the certificate, and Created is the time of the decision.
type EmbeddedSignature struct {
	FileSignature

	Data []byte // PKCS #7 in DER, or a binary OpenPGP packet
}

// CheckDerived is like [Report.CheckFile], but checks value, which the caller has derived
// with d from a signed or unsigned file. file is the name of that file, or "" to accept any
// name. Errors about the evidence wrap [ErrNotVerified], and may wrap [ErrNotDerived] or
// [ErrUnsigned].
func (r *Report) CheckDerived(file string, d attest.Derivation, value io.Reader) (*Embedded, error) {
	// "file" is a placeholder, because file may be empty.
	found, state, err := d.Hash(value, "file")
	if err != nil {
		return nil, err
	}
	decided, err := r.findDerived(r.decidedName(file), found)
	if err != nil {
		return nil, notVerified("file", err)
	}
	e := &Embedded{}
	// The caller's name may be empty or short, so take the file's name from the decision.
	file, _ = attest.SplitDerived(decided.Name)
	e.File, _ = r.set.Find(file)
	if e.Signatures, err = r.signaturesOver(decided.Name, state); err != nil {
		return nil, err
	}
	slices.SortFunc(e.Signatures, func(a, b EmbeddedSignature) int {
		return slices.Index(r.signing, a.Certificate) - slices.Index(r.signing, b.Certificate)
	})
	return e, nil
}

// findDerived returns the decided derived value that has the bytes of found and belongs to
// the named file, or to any file if file is "". If there is none, the error describes the
// closest mismatch.
func (r *Report) findDerived(file string, found attest.Artifact) (attest.Artifact, error) {
	d := found.Derivation()
	ofKind := func(a attest.Artifact) bool { return a.Derivation() == d }
	same := func(a attest.Artifact) bool { return ofKind(a) && sameBytes(a, found) }
	named, hasValue := r.set.Find(d.NameFor(file))
	_, hasFile := r.set.Find(file)
	// named is the value that was decided for this file, and sameAt is the position of
	// any decided value with the same bytes.
	switch sameAt := slices.IndexFunc(r.set, same); {
	case same(named):
		return named, nil
	case sameAt >= 0 && file == "":
		return r.set[sameAt], nil
	case sameAt >= 0:
		decidedFile, _ := attest.SplitDerived(r.set[sameAt].Name)
		return attest.Artifact{}, fmt.Errorf("these bytes were decided under the name %q, not %q", artifactname.Short(decidedFile), artifactname.Short(file))
	case hasValue:
		return attest.Artifact{}, fmt.Errorf("%q is not the file that was decided under this name: its derived value %s differs", artifactname.Short(file), d)
	case hasFile, file == "" && !slices.ContainsFunc(r.set, ofKind):
		// The named file was decided without this derived value, or no file is named and
		// the release has no value of this kind.
		return attest.Artifact{}, fmt.Errorf("%s: %w", d, ErrNotDerived)
	}
	return attest.Artifact{}, errors.New("it is not an artifact of this release")
}

// openAuthenticode verifies a signature for Secure Boot. It needs no file, because the signature
// contains its certificate and the digest that the rebuilders voted on.
func (v *verifier) openAuthenticode(s Signature, a attest.Artifact) (signature, error) {
	if err := v.suite.MaySign(s.Certificate); err != nil {
		return signature{}, err
	}
	parsed, err := authenticode.Open(s.Signature)
	if err != nil {
		return signature{}, err
	}
	if by := parsed.Certificate.Fingerprint(); by != s.Certificate {
		return signature{}, fmt.Errorf("it is by certificate %s, listed under %s", by, s.Certificate)
	}
	// The artifact a describes the 32 bytes of the Authenticode digest, so hash these bytes
	// to compare them.
	digest := parsed.Digest[:]
	if !sameBytes(a, attest.Artifact{Size: int64(len(digest)), SHA256: attest.SHA256(digest), SHA512: sha512.Sum512(digest)}) {
		return signature{}, errors.New("it is over another Authenticode digest than the rebuilders voted on")
	}
	d := v.findNamedDecision(a, func(d *decided) bool { return parsed.Description == Reference(d.origin, d.digest) })
	if d == nil {
		return signature{}, fmt.Errorf("the signature's description names no decision in this bundle about the artifact; the description is %q", parsed.Description)
	}
	return signature{Signature: s, holder: parsed.Certificate.Subject(), created: d.Decided, reused: d != &v.decided}, nil
}
