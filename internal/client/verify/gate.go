package verify

import (
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Gate is the result of [Directory]. It decides whether the directory may be uploaded.
type Gate struct {
	Verified  bool            `json:"verified"` // there is at least one file, and all files passed
	Error     string          `json:"error,omitzero"`
	Releases  []*GateRelease  `json:"releases"`           // one per valid evidence file of a release
	Approvals []*GateApproval `json:"approvals,omitzero"` // one per valid evidence file that is beside its approved file
	Files     []*GateFile     `json:"files"`              // in the order of [filepath.WalkDir]

	err error
}

// Err returns nil if the directory is verified. Otherwise the error reports that the
// directory is empty or how many files failed; [GateFile.Err] gives the reason for each
// file.
func (g *Gate) Err() error { return g.err }

// finalize sets Verified and Error of g and of each file from the recorded errors.
func (g *Gate) finalize(dir string) {
	failed := 0
	status := failure.Failed
	for _, f := range g.Files {
		f.Verified = f.err == nil
		if f.Verified {
			continue
		}
		f.Error = words.Plain(f.err.Error())
		f.err = fmt.Errorf("%s: %w", words.Plain(filepath.Join(dir, f.name)), f.err)
		failed++
		if failure.StatusOf(f.err) == failure.Unverified {
			status = failure.Unverified
		}
	}
	switch {
	case len(g.Files) == 0:
		g.err = refusedf("%s is not verified: it contains no files", dir)
	case failed > 0:
		g.err = failure.Newf(status, "%s is not verified: %d of %s failed; do not upload it", dir, failed, words.Count(len(g.Files), "file"))
	}
	g.Verified = g.err == nil
	if !g.Verified {
		g.Error = words.Plain(g.err.Error())
	}
}

// FileKind is the role in which a file of a directory was checked.
type FileKind string

// The kinds of files. A file of [KindOther] always fails verification.
const (
	KindArtifact  FileKind = "artifact"
	KindApproved  FileKind = "approved" // approved instead of rebuilt
	KindSignature FileKind = "signature"
	KindEvidence  FileKind = "evidence"
	KindOther     FileKind = "other"
)

// GateFile is the verdict on one file of a directory.
type GateFile struct {
	Path       string            `json:"path"` // relative to the directory
	Kind       FileKind          `json:"kind"`
	Verified   bool              `json:"verified"`
	Error      string            `json:"error,omitzero"`
	Release    attest.Digest     `json:"release,omitzero"`
	Approval   attest.Digest     `json:"approval,omitzero"`
	Artifact   *attest.Artifact  `json:"artifact,omitzero"`
	Comparison Comparison        `json:"comparison,omitzero"` // whether two builds agree on Artifact
	Attached   attest.Derivation `json:"attached,omitzero"`   // if the file embeds its signatures, the part of it that they sign
	Signatures []Signature       `json:"signatures,omitzero"`
	Caveats    []string          `json:"caveats,omitzero"` // in addition to the caveats of its release

	name string // Path before its control characters were replaced
	err  error
}

// Err returns nil if the file is verified. Otherwise the error includes the file's path,
// and any exit status and advice.
func (f *GateFile) Err() error { return f.err }

// GateRelease is a release whose evidence is in a directory, and is valid.
type GateRelease struct {
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Policy       Policy        `json:"policy"`
	Steps        []Step        `json:"steps"`
	Caveats      []string      `json:"caveats"`
	Missing      []string      `json:"missing"` // its artifacts that are not in the directory

	report     *evidence.Report
	signatures []evidence.Signature
	file       *GateFile // the evidence file
	// unexpected is non-nil if the release does not meet the user's [Expected].
	unexpected error
}

func releaseOf(r *evidence.Report) *GateRelease {
	q := r.Request
	steps, caveats := stepsAndCaveats(r)
	return &GateRelease{
		Release: r.Release, Suite: q.Suite, Source: q.Source, Version: q.Version, Architecture: q.Architecture,
		Policy: Policy{r.Policy.Serial, r.Policy.Digest, r.Decision.Threshold, r.Decision.Operators},
		Steps:  steps, Caveats: caveats, report: r,
	}
}

// Title names the release for people.
func (r *GateRelease) Title() string {
	return fmt.Sprintf("%s %s %s (%s)", r.Source, r.Version, r.Architecture, r.Suite)
}

// Present returns the number of the release's artifacts that are in the directory.
func (r *GateRelease) Present() int { return len(r.report.Decision.Files()) - len(r.Missing) }

// Unwitnessed reports whether too few independent witnesses vouch for the log that contains
// the release's decision.
func (r *GateRelease) Unwitnessed() bool { return r.report.Unwitnessed }
