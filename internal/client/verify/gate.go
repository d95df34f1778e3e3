package verify

import (
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Gate is the verdict of [Directory].
type Gate struct {
	Verified  bool            `json:"verified"` // every file, and there is one
	Error     string          `json:"error,omitzero"`
	Releases  []*GateRelease  `json:"releases"`           // one for each file of valid evidence
	Approvals []*GateApproval `json:"approvals,omitzero"` // the same for files that were not rebuilt
	Files     []*GateFile     `json:"files"`              // sorted by path

	err error
}

// Err returns nil if the directory is verified. Otherwise it says how many files are not, and
// [GateFile.Err] says why.
func (g *Gate) Err() error { return g.err }

// finalize sets the verdicts.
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

// FileKind is what a file in a directory was taken for.
type FileKind string

// The kinds of files. One of [KindOther] is never verified.
const (
	KindArtifact  FileKind = "artifact"
	KindApproved  FileKind = "approved" // and not rebuilt
	KindSignature FileKind = "signature"
	KindEvidence  FileKind = "evidence"
	KindOther     FileKind = "other"
)

// GateFile is the verdict on one file of a directory.
type GateFile struct {
	Path       string            `json:"path"` // below the directory
	Kind       FileKind          `json:"kind"`
	Verified   bool              `json:"verified"`
	Error      string            `json:"error,omitzero"`
	Release    attest.Digest     `json:"release,omitzero"`
	Approval   attest.Digest     `json:"approval,omitzero"`
	Artifact   *attest.Artifact  `json:"artifact,omitzero"`
	Comparison Comparison        `json:"comparison,omitzero"` // of Artifact
	Attached   attest.Derivation `json:"attached,omitzero"`   // as in [Result]
	Signatures []Signature       `json:"signatures,omitzero"`
	Caveats    []string          `json:"caveats,omitzero"` // in addition to the caveats of its release

	name string // Path as it is, with any control characters
	err  error
}

// Err returns why the file does not verify, with its path, exit status and advice, or nil.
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
	file       *GateFile // with the evidence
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

// Present returns how many of its artifacts are in the directory.
func (r *GateRelease) Present() int { return len(r.report.Decision.Files()) - len(r.Missing) }

// Unwitnessed is as [Result.Unwitnessed].
func (r *GateRelease) Unwitnessed() bool { return r.report.Unwitnessed }
