package query

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/outsidetag"
	"github.com/reprosign/reprosign/monitor"
)

// Explanation is the result of reprosign explain, which shows why a package or a release is
// signed or not.
type Explanation struct {
	Target      string       `json:"target"`
	Notes       []string     `json:"notes"`            // how the release was found
	Release     *Release     `json:"release,omitzero"` // nil if none was found, and in a dashboard's result
	Withdrawals []Withdrawal `json:"withdrawals"`
	// Exemptions lists the admins' permissions for an index to list the file without a
	// decision to sign it. If there is no such decision, it includes those for the
	// package's name.
	Exemptions []Exemption `json:"exemptions,omitempty"`
	// Differences describes why builds differ. It is nil while the release's digests are
	// still secret.
	Differences *bus.Differences `json:"differences,omitzero"`
	Page        string           `json:"page,omitzero"` // URL of the release on the dashboard
	// Diagnosis describes which parties' builds differ, once that is public.
	Diagnosis bus.Diagnosis `json:"diagnosis,omitzero"`
	// NextStep is the dashboard's advice for a release that ended unsigned.
	NextStep string `json:"nextStep,omitzero"`
	// Uncovered is true if the target is a file or a digest that is in no decided release
	// and is not withdrawn. Release, if set, is then only a related release, such as the
	// newest one of the same source.
	Uncovered bool `json:"uncovered,omitzero"`
	// DiffersFrom is the file of Release that was signed under the target's name, with other content.
	DiffersFrom *Artifact `json:"differsFrom,omitzero"`
	// Comparison is a human-readable description of how the target differs from
	// DiffersFrom. The caller sets it.
	Comparison []string `json:"comparison,omitempty"`
}

// Withdrawal describes who withdrew a release or a file, and why.
type Withdrawal struct {
	Role   string      `json:"role"`
	By     string      `json:"by"`
	At     attest.Time `json:"at"`
	Reason string      `json:"reason"`
}

func (x *Explanation) notef(format string, args ...any) {
	x.Notes = append(x.Notes, words.Plain(fmt.Sprintf(format, args...)))
}

// ParseReleaseOrSource is like [ParseRelease], but treats s as the name of a source package
// if no such file exists. Such a target has no digest.
func ParseReleaseOrSource(s string) (Target, error) {
	t, err := ParseRelease(s)
	if errors.Is(err, fs.ErrNotExist) {
		return Target{Given: s}, nil
	}
	return t, err
}

// Explain queries the coordinator for the release, withdrawals and exemptions of t. If t is
// a file in no decided release, it looks for a related release, such as the newest release
// of the file's source package.
func (q Inquiry) Explain(ctx context.Context, t Target) (Explanation, error) {
	x := Explanation{Target: words.Plain(t.Given)}
	status, err := x.find(ctx, q.Conn, t)
	if err != nil || status == nil {
		return x, err
	}
	if x.Release, err = DescribeFully(ctx, q.Conn, status); err != nil {
		return x, err
	}
	if x.Uncovered && x.Release.State == bus.StateSigned {
		x.DiffersFrom = x.Release.Namesake(t.File)
	}
	err = q.Complete(ctx, x.Release)
	x.Differences = x.Release.Differences
	x.Diagnosis = x.Release.Diagnosis
	x.Page = x.Release.Page
	return x, err
}

// find returns the release that t comes from, a related release, or nil. It adds the
// withdrawals and exemptions of t to x.
func (x *Explanation) find(ctx context.Context, conn *bus.Conn, t Target) (*bus.ReleaseStatus, error) {
	if t.Digest.IsZero() {
		return NewestOf(ctx, conn, t.Given)
	}
	if err := x.findWithdrawals(ctx, conn, t); err != nil {
		return nil, err
	}
	status, err := t.Find(ctx, conn)
	switch {
	case errors.Is(err, ErrWithdrawn):
		x.notef("%s: this file is withdrawn, so no index may list it and no release with it is signed", t.Given)
		if len(x.Withdrawals) == 0 { // lost in a restore from backup; only err still names its author
			x.notef("%v", err)
		}
		return nil, nil
	case errors.Is(err, ErrUnknown):
		x.Uncovered = true
		return x.findUndecided(ctx, conn, t)
	case err != nil:
		return nil, err
	}
	return status, x.findFileExemption(ctx, conn, t)
}

func (x *Explanation) findWithdrawals(ctx context.Context, conn *bus.Conn, t Target) error {
	found, err := t.Withdrawable(ctx, conn)
	switch {
	case bus.KindOf(err) == bus.KindNotFound:
		return nil
	case err != nil:
		return err
	}
	for _, e := range found.Withdrawals {
		if w, err := attest.ParseWithdrawal(e.Payload); err == nil {
			x.Withdrawals = append(x.Withdrawals, Withdrawal{string(w.Role), words.Plain(w.By), w.At, words.Plain(w.Reason)})
		}
	}
	return nil
}

// findUndecided handles a file that is in no decided release. It adds the file's exemptions
// to x, and returns the first of these releases that it finds, or nil:
//
//  1. a release that has signed another file of the same name;
//  2. a release in which the publisher claimed the file as its own build, but no rebuilder
//     built it;
//  3. the result of [NewestOf] for the source that the file's metadata names.
func (x *Explanation) findUndecided(ctx context.Context, conn *bus.Conn, t Target) (*bus.ReleaseStatus, error) {
	metadata, err := readMetadata(t.File)
	if err != nil {
		return nil, err
	}
	namesake, err := findNamesake(ctx, conn, t.File, metadata)
	if err != nil {
		return nil, err
	}
	if namesake != nil {
		x.notef("%s: this file differs from the signed file of that name, and no decision covers this file", t.Given)
	} else {
		x.notef("%s: no decision covers this file, so an index may list it only if its rule or the admins permit that", t.Given)
	}
	if err := x.findFileExemption(ctx, conn, t); err != nil {
		return nil, err
	}
	if err := x.findNameExemptions(ctx, conn, metadata.Name); err != nil {
		return nil, err
	}
	contradicting, err := findContradicting(ctx, conn, t.Digest)
	if err != nil {
		return nil, err
	}
	// A note that ends in a colon introduces the release that is returned.
	if contradicting != nil && namesake == nil {
		x.notef("This file was claimed, and no rebuilder built it:")
		return contradicting, nil
	}
	if contradicting != nil {
		x.notef("This file was claimed in release %v, and no rebuilder built it. %s", contradicting.Release.Short(), contradicting.Diagnosis.Text)
	}
	if namesake != nil || metadata.Source == "" {
		return namesake, nil
	}
	status, err := NewestOf(ctx, conn, metadata.Source)
	found := ""
	if status != nil {
		found = " The newest release of that source:"
	}
	x.notef("Its metadata names %s %s, of source %s %s.%s", metadata.Name, metadata.Version, metadata.Source, metadata.SourceVersion, found)
	return status, err
}

// NewestOf returns a queued request for a source package if there is one, and otherwise the
// source's newest release. It returns nil if there is neither.
func NewestOf(ctx context.Context, conn *bus.Conn, source string) (*bus.ReleaseStatus, error) {
	if source == "" {
		return nil, nil
	}
	reply, err := conn.Status(ctx, bus.StatusRequest{Source: source})
	if bus.KindOf(err) == bus.KindNotFound {
		return nil, nil
	}
	return reply.Release, err
}

// readMetadata returns the metadata of a package file, or the zero value if file is "".
func readMetadata(file string) (packaging.Description, error) {
	if file == "" {
		return packaging.Description{}, nil
	}
	f, err := userfile.Open(file)
	if err != nil {
		return packaging.Description{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return packaging.Description{}, err
	}
	return packaging.Read(f, info.Size(), packaging.KindOf(f, info.Size()))
}

// Explain returns why the builds of a release differ. The target must be the release's id, and
// the release must be decided or final.
func (d Dashboard) Explain(ctx context.Context, t Target) (Explanation, error) {
	x := Explanation{Target: words.Plain(t.Given)}
	if t.Digest.IsZero() || t.File != "" {
		return x, failure.Usagef("a dashboard can only explain a release that is named by its id, by NAME=VERSION or by a package URL")
	}
	var shown struct {
		Release      attest.Digest      `json:"release"`
		Suite        string             `json:"suite"`
		Source       string             `json:"source"`
		Version      string             `json:"version"`
		Architecture string             `json:"architecture"`
		State        bus.State          `json:"state"`
		Reason       string             `json:"reason"`
		Git          *attest.GitSource  `json:"git"`
		Outside      outsidetag.Outside `json:"outsideTag"`
		Insecure     bool               `json:"insecure"`
		NextStep     string             `json:"nextStep"`
		Diagnosis    bus.Diagnosis      `json:"diagnosis"`

		bus.Differences
	}
	switch err := d.get(ctx, "api/v1/releases/"+t.Digest.String()+"/differences", maxDifferences, &shown); {
	case errors.Is(err, monitor.ErrMissing):
		return x, failure.Advise(fmt.Errorf("%s shows no builds of this release", d),
			"builds are public only when the release is decided or final; until then, ask over the message bus")
	case err != nil:
		return x, err
	case shown.Release != t.Digest:
		return x, fmt.Errorf("the response from %s is about another release", d)
	}
	x.notef("%s %s %s (%s): %s", shown.Source, shown.Version, shown.Architecture, shown.Suite, Verdict(shown.State, shown.Insecure))
	x.notef("  %s", shown.Reason)
	if g := shown.Git; g != nil {
		x.notef("  commit %s, which the publisher names as tag %s of %s", g.Commit, g.Tag, g.Repository)
		if shown.Outside.Files != "" {
			x.notef("  the build also uses %s", shown.Outside.Files)
		}
		if g.Subdirectory != "" {
			x.notef("  the project is the subdirectory %s", g.Subdirectory)
		}
	}
	base := strings.TrimSuffix(d.String(), "/")
	x.Page = base + "/releases/" + t.Digest.String()
	x.NextStep = words.Plain(shown.NextStep)
	x.Diagnosis = shown.Diagnosis
	cleanDiagnosis(&x.Diagnosis)
	x.Differences = &shown.Differences
	cleanDifferences(x.Differences, base)
	return x, nil
}
