package approve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/lookalike"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Approver creates and countersigns approvals with one person's keys. An approval permits
// signing a file or a Git tag that nobody rebuilds, once enough people have signed it.
type Approver struct {
	Keys []string // files with keys, which may be in ssh-agent
	Dir  string   // where the repository of a tag is looked for

	// Policy determines who may approve. Only [Approver.Begin] requires it. Newest is true
	// if Policy is known to be the newest policy. If it is false and Policy does not allow
	// such an approval, the user only gets a warning, and the signer decides.
	Policy *policy.Version
	Newest bool

	// Out is the file for the result. Only [Approver.Begin] requires it. Force allows
	// replacing an existing file.
	Out   string
	Force bool

	Progress publisher.Progress
	// Confirm is called with a description of the approval before anything is signed. If it
	// returns an error, the approval is abandoned.
	Confirm func(ctx context.Context, lines []string) error
}

// Request specifies what the first approver approves: File or, if that is empty, Tag.
type Request struct {
	File string
	Tag  Tag

	Suite, Reason string
	ValidFor      time.Duration
}

// Copy is a later approver's own information, against which the approval is checked.
type Copy struct {
	File          string // the approver's copy of the file; empty for a tag
	Suite, Commit string // if not empty, the approval must be about these
}

// Result is an approval that was written.
type Result struct {
	*Approval

	// File is the path to which the approval was written.
	File  string
	Tally *policyedit.Tally // nil if it is not known who may approve
}

// Begin writes a new approval with the person's signature.
func (p Approver) Begin(ctx context.Context, q Request) (*Result, error) {
	if q.ValidFor < time.Second || q.ValidFor > attest.MaxApprovalAge {
		return nil, failure.Usagef("--valid-for is %v, must be from 1s to %dd", q.ValidFor, attest.MaxApprovalAge/(24*time.Hour))
	}
	if err := p.checkOut(q.File); err != nil {
		return nil, err
	}
	now := attest.At(time.Now())
	a := &Approval{SigningApproval: attest.SigningApproval{
		Log: p.Policy.Log.Origin, Suite: q.Suite, Reason: q.Reason, At: now, Until: now.Add(q.ValidFor),
	}}
	if q.File != "" {
		return p.beginFile(ctx, a, q.File)
	}
	repository, err := gitsource.OpenLocal(ctx, p.Dir)
	if err != nil {
		return nil, err
	}
	if err := a.setTag(ctx, repository, q.Tag); err != nil {
		return nil, err
	}
	return p.approve(ctx, a, "", func() ([]string, error) { return a.reviewTag(ctx, repository, "") })
}

func (p Approver) beginFile(ctx context.Context, a *Approval, path string) (*Result, error) {
	if userfile.IsPiped(path) {
		return nil, failure.Usagef("%s has no name to approve; name a file", path)
	}
	if Find(path) != nil {
		return nil, failure.Advise(failure.Usagef("%s is an approval, and has its reason already", path), "to add your signature, leave out --reason")
	}
	// Use placeholder digests for now, so that everything else is checked before a large
	// file is read.
	a.Kind = attest.ApprovedFile
	a.Name = filepath.Base(path)
	a.SHA256 = attest.Digest{1}
	a.SHA512 = attest.Digest512{1}
	if err := attest.CheckArtifactName(a.Name); err != nil {
		return nil, failure.Advise(failure.New(failure.Usage, err), "rename the file")
	}
	f, err := openFile(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return p.approve(ctx, a, "", func() ([]string, error) {
		hashed, _, err := f.hash(ctx, a.Name, lookalike.CheckStrictly, p.Progress)
		a.Size = hashed.Size
		a.SHA256 = hashed.SHA256
		a.SHA512 = hashed.SHA512
		return a.describeFile(path), err
	})
}

// Join adds the approver's signature to the approval in the file at path, after checking
// that own matches it. It replaces that file, unless p.Out is set.
func (p Approver) Join(ctx context.Context, path string, own Copy) (*Result, error) {
	a, err := Read(path)
	if errors.Is(err, errNoApproval) {
		return nil, failure.Advise(err, "name the approval first; to approve a file as the first person, pass --suite, --reason and --out")
	}
	if err != nil {
		return nil, err
	}
	if err := a.checkCopy(own.File); err != nil {
		return nil, err
	}
	if err := a.checkTerms(own); err != nil {
		return nil, err
	}
	if err := p.checkReplaced(path, own.File); err != nil {
		return nil, err
	}
	return p.approve(ctx, a, path, func() ([]string, error) {
		if a.Kind == attest.ApprovedTag {
			repository, err := gitsource.OpenLocal(ctx, p.Dir)
			if err != nil {
				return nil, err
			}
			return a.reviewTag(ctx, repository, own.Commit)
		}
		f, err := openFile(own.File)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		_, err = f.compare(ctx, a, lookalike.CheckStrictly, p.Progress)
		return a.describeFile(own.File), err
	})
}

// checkTerms returns an error if a has expired, is for another suite than own names, or is
// for a file although own names a commit.
func (a *Approval) checkTerms(own Copy) error {
	switch {
	case own.Commit != "" && a.Kind != attest.ApprovedTag:
		return failure.Usagef("--commit is for a tag, and the approval is for the %s", a.Subject())
	case own.Suite != "" && own.Suite != a.Suite:
		return a.refusal(fmt.Errorf("the approval is for the suite %s, not %s", a.Suite, own.Suite))
	case attest.At(time.Now()) >= a.Until:
		return a.refusal(fmt.Errorf("%w at %v; the approvers must create a new approval", policy.ErrApprovalEnded, a.Until))
	}
	return nil
}

// reviewTag checks the approved tag against repository, and returns its description. If
// revision is not empty, it must resolve to the tagged commit.
func (a *Approval) reviewTag(ctx context.Context, repository *gitsource.Local, revision string) ([]string, error) {
	commit, subject, err := a.checkTag(ctx, repository)
	if err != nil {
		return nil, err
	}
	if revision != "" {
		switch resolved, _, err := repository.Commit(ctx, revision); {
		case err != nil:
			return nil, err
		case resolved != commit:
			return nil, a.refusal(fmt.Errorf("it names the commit %s, but %s is %s here", commit, revision, resolved))
		}
	}
	return a.describeTag(commit, subject), nil
}

// approve checks a, gets the user's confirmation, and signs and writes a. originalPath is
// the file that a was read from. It is empty for a new approval.
//
// review examines the user's file or tag, and returns the lines that describe it to the
// user. It may be slow, so it runs after the quick checks. For a new approval of a file,
// it also fills in the size and the digests of a.
func (p Approver) approve(ctx context.Context, a *Approval, originalPath string, review func() ([]string, error)) (*Result, error) {
	if err := a.Check(); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	// team is the group of people who may approve. It is nil if that is unknown.
	team, err := p.team(a)
	if err != nil {
		return nil, err
	}
	keys, err := p.loadKeys(a, team)
	if err != nil {
		return nil, err
	}
	lines, err := review()
	if err != nil {
		return nil, err
	}
	if err := p.Confirm(ctx, append(lines, a.describeTerms(a.tally(team))...)); err != nil {
		return nil, err
	}
	if err := p.store(ctx, a, originalPath, keys); err != nil {
		return nil, err
	}
	return &Result{a, cmp.Or(p.Out, originalPath), a.tally(team)}, nil
}
