package verify

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// rpmEvidenceEnding is the file name suffix of the whole evidence bundle in a directory to
// which an earlier version of reprosign has written two files for a release. There,
// RELEASE.evidence.json is reduced (see [evidencefile.Reduce]).
const rpmEvidenceEnding = ".rpm-evidence.json"

// ReleaseOfEvidence returns the release in a file name of the form RELEASE.evidence.json or
// RELEASE.rpm-evidence.json. ok is false for other names.
func ReleaseOfEvidence(name string) (release attest.Digest, ok bool) {
	id := strings.TrimSuffix(name, indexformat.EvidenceEnding)
	if id == name {
		id = strings.TrimSuffix(name, rpmEvidenceEnding)
	}
	release, err := attest.ParseDigest(id)
	return release, err == nil && id != name
}

func isEvidenceName(name string) bool {
	return strings.HasSuffix(name, indexformat.EvidenceEnding) || strings.HasSuffix(name, rpmEvidenceEnding)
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
		if whole := readBeside(stem + rpmEvidenceEnding); whole != nil && evidencefile.ReducesTo(whole, b) {
			whole.Proof = b.Proof
			return whole
		}
	}
	if strings.HasSuffix(path, rpmEvidenceEnding) && b.Proof == nil {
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

// AdviseWholeEvidence adds advice on getting the whole bundle if err, an error of
// [evidence.Report.CheckDerived] for d, shows that the evidence has signatures, but none
// over an rpm header. It returns other errors unchanged.
func AdviseWholeEvidence(err error, d attest.Derivation, report *evidence.Report) error {
	if d != attest.DeriveRPMHeader || !errors.Is(err, evidence.ErrUnsigned) || report.Unsigned() {
		return err
	}
	return failure.Advise(err, "download the evidence again from the release's page on the dashboard; "+
		"or, if the project ships %v%s, put that file into the same directory", report.Release, rpmEvidenceEnding)
}
