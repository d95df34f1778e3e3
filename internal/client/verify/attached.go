package verify

import (
	"errors"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/derive"
)

// match describes the artifact of a release that a file has matched.
//
// Signatures for rpm packages and for Secure Boot are attached: they are embedded in the
// file after the build, which changes its bytes. They cover a derived value, the rpm header
// or the Authenticode digest, which attaching does not change and on which the rebuilders
// have voted too.
type match struct {
	evidence.File

	attached attest.Derivation // the derived value that the attached signatures cover; empty for a file as built
}

// matchFile is [evidence.Report.CheckFile], but also accepts the file with attached signatures. The
// bytes are compared first, because a build may have produced a file that is signed already.
func matchFile(report *evidence.Report, name string, f *os.File) (match, error) {
	built, mismatch := report.CheckFile(name, f)
	if mismatch == nil {
		return match{File: *built}, nil
	}
	if !errors.Is(mismatch, evidence.ErrNotVerified) {
		return match{}, mismatch
	}
	file, err := derive.ReadSigned(f)
	// Mention why the file could not be parsed only if the release has a signature to
	// attach to it.
	if err != nil && derive.HasSignatureFor(report, name) {
		return match{}, fmt.Errorf("%w; %w", mismatch, err)
	}
	if err != nil || len(file.Signatures) == 0 {
		return match{}, mismatch
	}
	signed, err := file.Check(report, name)
	if errors.Is(err, evidence.ErrNotDerived) {
		return match{}, fmt.Errorf("%w; the file contains a signature, but this release has no signature to attach", mismatch)
	}
	if err != nil {
		return match{}, AdviseWholeEvidence(err, file.Derivation, report)
	}
	m := match{evidence.File{Artifact: signed.File}, file.Derivation}
	for _, s := range signed.Signatures {
		m.Signatures = append(m.Signatures, s.FileSignature)
	}
	return m, nil
}

// addContent records how a file was compared with the decision.
func (r *Result) addContent(m match) {
	a := m.Artifact
	a.Name = artifactname.Short(a.Name)
	switch m.attached {
	case attest.DeriveAuthenticode:
		r.stepf("file", "%s has the Authenticode digest that was decided; it was built with SHA-256 %v", a.Name, a.SHA256)
	case attest.DeriveRPMHeader:
		r.stepf("file", "without its signature, %s has the %d bytes that were decided, SHA-256 %v", a.Name, a.Size, a.SHA256)
	default:
		r.stepf("file", "%s has the %d bytes that were decided, SHA-256 %v", a.Name, a.Size, a.SHA256)
	}
}

// addSignatures records the file's attached signatures or, if it has none, its detached
// signatures.
func (r *Result) addSignatures(m match) {
	for _, s := range m.Signatures {
		switch m.attached {
		case attest.DeriveAuthenticode:
			r.Signatures = append(r.Signatures, Signature{s.Certificate, words.Plain(s.UserID), s.Created})
			r.stepf("Secure Boot signature", "in the file, by %s (%s)", s.Certificate, s.UserID)
		case attest.DeriveRPMHeader:
			r.addSignature("rpm header", s.Certificate, s.UserID, s.Created)
		default:
			r.addSignature("file", s.Certificate, s.UserID, s.Created)
		}
	}
}

// errDetached returns the error for a detached signature of a file that has attached
// signatures. Attaching changes the file, so gpg would report the detached signature as
// bad.
func errDetached(name string) error {
	return refusedf("%s has its signature inside; a detached signature is valid only for the file as it was built", name)
}
