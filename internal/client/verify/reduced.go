package verify

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// RPMEvidenceEnding is the file name suffix of a release's whole evidence bundle.
//
// Old versions of rpm need a short form of signature over a package's header, but older
// verifiers reject any bundle with such a signature. A release with short signatures
// therefore has two files: RELEASE.evidence.json is reduced, which means that it omits
// them, and RELEASE.rpm-evidence.json is whole. Scripts expect the pattern *.evidence.json
// to match one file, so this suffix does not match that pattern.
const RPMEvidenceEnding = ".rpm-evidence.json"

// ReleaseOfEvidence returns the release in a file name of the form RELEASE.evidence.json or
// RELEASE.rpm-evidence.json. ok is false for other names.
func ReleaseOfEvidence(name string) (release attest.Digest, ok bool) {
	id := strings.TrimSuffix(name, indexformat.EvidenceEnding)
	if id == name {
		id = strings.TrimSuffix(name, RPMEvidenceEnding)
	}
	release, err := attest.ParseDigest(id)
	return release, err == nil && id != name
}

func isEvidenceName(name string) bool {
	return strings.HasSuffix(name, indexformat.EvidenceEnding) || strings.HasSuffix(name, RPMEvidenceEnding)
}

// completeBundle returns b, which was read from path, merged with the other evidence file
// of its release in the same directory:
//
//   - A reduced bundle gets its short signatures back from the matching whole bundle.
//   - A whole bundle that lacks a proof (that its decision was logged before its policy
//     ended) gets the reduced bundle's proof. Scripts pass only *.evidence.json to
//     reprosign evidence update, so only that file may have received one.
//
// The result contains all of b, so verifying it also verifies the file at path.
func completeBundle(b *evidence.Bundle, path string) *evidence.Bundle {
	stem := filepath.Join(filepath.Dir(path), b.Opening.Digest().String())
	if evidencefile.IsReduced(b) {
		if whole := readBeside(stem + RPMEvidenceEnding); whole != nil && reducesTo(whole, b) {
			whole.Proof = b.Proof
			return whole
		}
	}
	if strings.HasSuffix(path, RPMEvidenceEnding) && b.Proof == nil {
		if reduced := readBeside(stem + indexformat.EvidenceEnding); reduced != nil {
			b.Proof = reduced.Proof
		}
	}
	return b
}

// readBeside returns the bundle in the regular file at path, or nil if it cannot read one.
func readBeside(path string) *evidence.Bundle {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	data, err := ReadEvidence(path)
	if err != nil {
		return nil
	}
	b, err := evidence.Parse(data)
	if err != nil {
		return nil
	}
	return b
}

// reducesTo reports whether reducing whole gives reduced, apart from the proof.
func reducesTo(whole, reduced *evidence.Bundle) bool {
	candidate := *evidencefile.Reduce(whole)
	candidate.Proof = reduced.Proof
	got, err := candidate.Encode()
	if err != nil {
		return false
	}
	want, err := reduced.Encode()
	return err == nil && bytes.Equal(got, want)
}

// AdviseWholeEvidence adds advice on getting the whole bundle if err, an error of
// [evidence.Report.CheckDerived] for d, shows that the evidence has signatures, but none
// over an rpm header. It returns other errors unchanged.
func AdviseWholeEvidence(err error, d attest.Derivation, report *evidence.Report) error {
	if d != attest.DeriveRPMHeader || !errors.Is(err, evidence.ErrUnsigned) || report.Unsigned() {
		return err
	}
	return failure.Advise(err, "rpm packages need the evidence %v%s; download it into the same directory, "+
		"or pass the \"evidence for rpm packages\" from the release's page on the dashboard", report.Release, RPMEvidenceEnding)
}
