package verify

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// withShortSignatures undoes [evidencefile.Reduce] if dir has the whole bundle as FILE.rpm.evidence.json,
// and otherwise returns b. So RELEASE.evidence.json serves for all files in a downloaded directory.
func withShortSignatures(b *evidence.Bundle, dir string) *evidence.Bundle {
	for _, rpm := range evidencefile.Omitted(b) {
		for _, name := range []string{outputname.Short(rpm.Name), AssetName(rpm.Name)} {
			// The name is not verified yet, so it must not lead out of dir.
			path := filepath.Join(dir, filepath.Base(name+indexformat.EvidenceEnding))
			if whole, ok := readWhole(path, b); ok {
				return whole
			}
		}
	}
	return b
}

// readWhole returns the bundle at path with the proof of reduced, if it differs from reduced only
// by its short signatures. Verifying the result then also verifies every byte of reduced.
func readWhole(path string, reduced *evidence.Bundle) (whole *evidence.Bundle, ok bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, false
	}
	data, err := ReadEvidence(path)
	if err != nil {
		return nil, false
	}
	whole, err = evidence.Parse(data)
	if err != nil {
		return nil, false
	}
	whole.Proof = reduced.Proof
	got, err := evidencefile.Reduce(whole).Encode()
	if err != nil {
		return nil, false
	}
	want, err := reduced.Encode()
	return whole, err == nil && bytes.Equal(got, want)
}

// AdviseWholeEvidence adds the next step to err, an error of [evidence.Report.CheckDerived] for d, if
// the evidence lacks the signature of an rpm header. It returns other errors unchanged.
func AdviseWholeEvidence(err error, d attest.Derivation, report *evidence.Report) error {
	if d != attest.DeriveRPMHeader || !errors.Is(err, evidence.ErrUnsigned) || report.Unsigned() {
		return err
	}
	return failure.Advise(err, "an rpm package has its own evidence, FILE.rpm%s; download it with the package, or as \"evidence for rpm packages\" "+
		"from the page of release %s", indexformat.EvidenceEnding, report.Release.Short())
}
