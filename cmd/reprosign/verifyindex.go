package main

import (
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
)

// indexDocument is what was decided about a repository index.
type indexDocument struct {
	Name         string           `json:"name"`
	Summary      string           `json:"summary"`
	PolicySerial uint64           `json:"policy_serial"`
	Rule         attest.IndexRule `json:"rule"`
	SHA256       attest.Digest    `json:"sha256"`
	Date         attest.Time      `json:"date,omitzero"`
	ValidUntil   attest.Time      `json:"valid_until,omitzero"`
	Packages     int              `json:"packages"`
	Reproduced   int              `json:"reproduced"`
	Exempt       int              `json:"exempt"`
	Kept         int              `json:"kept"`
	Shared       bool             `json:"shared_certificate"`
}

// runIndex checks evidence of a repository index, and returns how to check the index itself.
func (v verification) runIndex(doc *verifyDocument, data []byte, trust evidence.Trust) (fileCheck, error) {
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return nil, failure.Newf(failure.Unverified, "%s: %w", v.bundle, err)
	}
	report, err := evidence.VerifyIndex(bundle, trust)
	if err != nil {
		return nil, err
	}
	doc.takeIndex(report)
	return func(doc *verifyDocument, file string) error { return v.checkIndex(doc, file, report) }, nil
}

func (v verification) checkIndex(doc *verifyDocument, file string, report *evidence.IndexReport) error {
	f, err := config.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	signatures, err := report.CheckFile(filepath.Base(file), f)
	if err != nil {
		return err
	}
	doc.step("file", fmt.Sprintf("%s holds the index that was decided, SHA-256 %v", filepath.Base(file), report.Decision.File.SHA256))
	for _, s := range signatures {
		doc.Signatures = append(doc.Signatures, verifiedSignature{s.Certificate, plain(s.UserID), s.Created})
		doc.step("OpenPGP signature", fmt.Sprintf("over the index, by %s (%s), created %v", s.Certificate, s.UserID, attest.At(s.Created)))
	}
	if v.signature == "" {
		return nil
	}
	detached, err := config.ReadFile(v.signature, maxSignatureFile)
	if err != nil {
		return err
	}
	if detached, err = openpgp.ReadSignature(detached); err != nil {
		return unverified("detached signature: %w", err)
	}
	if err := report.CheckDetached(detached); err != nil {
		return err
	}
	doc.step("detached signature", filepath.Base(v.signature)+" is the one in the evidence")
	return nil
}

func (d *verifyDocument) takeIndex(r *evidence.IndexReport) {
	for _, s := range r.Steps {
		d.step(s.What, s.Detail)
	}
	n := r.Decision
	d.Caveats, d.unwitnessed, d.Suite, d.Ground = r.Caveats(), r.Unwitnessed, n.Suite, string(attest.GroundCoverage)
	d.Log = &logDocument{r.LogIndex, r.TreeSize}
	d.takeWitnesses(r.Witnesses)
	d.Index = &indexDocument{
		Name: n.Index, Summary: evidence.IndexSummary(n), PolicySerial: n.PolicySerial, Rule: n.Rule, SHA256: n.File.SHA256, Date: n.Date,
		ValidUntil: n.ValidUntil, Packages: n.Counts.Packages, Reproduced: n.Counts.Covered, Exempt: n.Counts.Exempt, Kept: n.Counts.Kept, Shared: r.Shared,
	}
}
