package verify

import (
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// openIndex parses and verifies the evidence of a repository index. data is the content of
// the evidence file at path. The check function of the result compares an index file with
// this evidence.
func openIndex(path string, data []byte, trust evidence.Trust) (*Evidence, error) {
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return nil, invalid(path, err)
	}
	report, err := evidence.VerifyIndex(bundle, trust)
	if err != nil {
		return nil, err
	}
	d := report.Decision
	return &Evidence{
		Policies: bundle.Policies, Certificates: bundle.Certificates(),
		result: Result{
			Steps: StepsOf(report.Steps), Caveats: report.Caveats(), Suite: d.Suite, Ground: string(attest.GroundCoverage),
			Log: &Entry{report.LogIndex, report.TreeSize}, Witnesses: WitnessesOf(report.Witnesses), unwitnessed: report.Unwitnessed,
			TrustedSerial: report.Pinned.Serial,
			Index: &Index{
				Name: d.Index, Summary: report.Summary(), PolicySerial: d.PolicySerial, Rule: d.Rule,
				SHA256: d.File.SHA256, Date: d.Date, ValidUntil: d.ValidUntil, Shared: report.Shared,
				// The field Reproduced counts all covered packages, that is, packages that
				// the log has a decision to sign. Only Compared tells whether two builds
				// agree on each of them.
				Packages: d.Counts.Packages, Reproduced: d.Counts.Covered, Exempt: d.Counts.Exempt, Kept: d.Counts.Kept,
				Relations: report.Relations, Uncompared: d.Counts.Uncompared, Compared: report.Reproduced(),
			},
		},
		check: func(r *Result, file string, o Options) error {
			if err := o.Expected.CheckIndex(report); err != nil {
				return adviseOnce(err, adviceOnUnexpected)
			}
			if err := r.checkIndex(report, file); err != nil {
				return err
			}
			return r.checkDetached(o.Signature, report.CheckDetached)
		},
	}, nil
}

// checkIndex checks that the file at path contains the signed index that report is about,
// and records the steps and signatures in r.
func (r *Result) checkIndex(report *evidence.IndexReport, path string) error {
	f, err := userfile.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	name := filepath.Base(path)
	signatures, err := report.CheckFile(name, f)
	if err != nil {
		return err
	}
	r.stepf("file", "%s holds the index that was decided, SHA-256 %v", name, report.Decision.File.SHA256)
	for _, s := range signatures {
		r.addSignature("index", s.Certificate, s.UserID, s.Created)
	}
	return nil
}
