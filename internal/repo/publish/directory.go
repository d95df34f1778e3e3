package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// directory is the [Site] for a repository in a local directory. Clients get an index as soon
// as it is published there.
//
// Several jobs may publish the same index, each from its own copy of the directory. So a
// directory that lacks the last signed index is refused: it would undo another job's changes.
type directory struct {
	client *publisher.Client
	change Change
	show   func(*signindex.Result) error

	exists   bool  // the directory was there before the command
	pruneErr error // why makeRoom has failed
}

func (d *directory) Place() Place                 { return Place{Dir: d.change.Dir} }
func (d *directory) publisher() *publisher.Client { return d.client }

func (d *directory) Load(context.Context) error {
	d.exists = osfile.Exists(d.change.Dir)
	webfile.RepairTop(d.change.Dir, d.client.Progress.Warnf)
	return nil
}

// Restart never starts again. It adds advice to the error of a full disk.
func (d *directory) Restart(_ context.Context, outcome error) (again bool, _ error) {
	if !errors.Is(outcome, syscall.ENOSPC) && !errors.Is(outcome, syscall.EDQUOT) {
		return false, outcome
	}
	if d.pruneErr != nil {
		d.client.Progress.Warnf("pruning could not make room: %v", d.pruneErr)
	}
	c := d.change
	hasPrunedAll := c.Prune != nil && *c.Prune == 0
	if hasPrunedAll || c.IsRollback { // A rollback needs one of the files that pruning would delete.
		return false, failure.Advise(outcome, "free some space on the disk of %s, and run this command again", c.Dir)
	}
	whole := &Edit{IndexState: &IndexState{client: d.client}, change: c, place: d.Place()}
	return false, failure.Advise(outcome, "free some space, or delete all packages that no index lists with `%s`; clients with an older index must then update first",
		whole.command("--prune", "0"))
}

func (d *directory) chooseTargets(change Change) ([]signindex.Target, error) {
	return targetsOfFiles(d.client, d.Place(), change)
}

func (d *directory) open(ctx context.Context, t signindex.Target, name string) (*repodir.Repository, error) {
	// This error matters only if the disk is full. Otherwise the publication prunes again at
	// its end, and reports any failure then.
	d.pruneErr = d.makeRoom(ctx, t, name)
	switch {
	case errors.Is(d.pruneErr, repodir.ErrInUse):
		return nil, d.pruneErr
	case d.change.Restore:
		return repodir.OpenToRestore(d.change.Dir, t.Index.Format, name)
	}
	return repodir.Open(d.change.Dir, t.Index.Format, name)
}

// makeRoom deletes the unlisted packages of t whose time is over, if the user has asked for
// pruning. That comes first, because opening an index needs free space. It keeps the files of
// the last signed index too, because the directory may be outdated.
func (d *directory) makeRoom(ctx context.Context, t signindex.Target, name string) (err error) {
	c := d.change
	if c.Prune == nil {
		return nil
	}
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return err
	}
	isOwn := func(f repodir.Found) bool { return f.Name == name && signindex.OwnerOf(f, format) == t.Name() }
	if name != t.PublishedAs(format) || !slices.ContainsFunc(repodir.Find(c.Dir, format.Name), isOwn) {
		return nil
	}
	room, err := repodir.OpenRoom(c.Dir, format.Name, name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, room.Close()) }()

	due, err := room.Due(d.client.Clock.Now(), *c.Prune)
	if err != nil || len(due) == 0 {
		return err
	}
	last, err := signindex.LastSigned(ctx, d.client, t)
	if err != nil || last == nil {
		return err
	}
	deleted, err := room.Delete(due, last.Packages, packagesFor(format, c.Add))
	reportDeleted(d.client.Progress, deleted)
	return err
}

// completeState reads the withdrawals for a directory that has no index, because a new
// repository may leave out withdrawn packages.
func (d *directory) completeState(ctx context.Context, s *State) error {
	for _, x := range s.Indexes {
		if x.Served == nil && x.Signed != nil && !d.change.mayReplace() {
			if err := x.readWithdrawn(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// arrange lets an index that was never signed join the repository's other index. A job passes
// the same flags for both, but the new index has nothing to restore.
func (d *directory) arrange(p *Plan) error {
	isEstablished := func(s *Step) bool { return s.Served != nil || s.change.Restore && s.Last.IsSigned }
	for _, s := range p.Steps {
		if !s.Last.IsSigned && s.Served == nil && slices.ContainsFunc(p.Steps, isEstablished) {
			s.change.Restore = false
			p.keepLikeOthers(s, "")
		}
	}
	return nil
}

func (d *directory) start(s *Step) error {
	if err := s.checkForeign(); err != nil {
		return err
	}
	if s.Unserved != nil {
		// Clients may get the last signed index from another copy of the directory.
		s.known = s.Unserved.Packages
		s.Before = cmp.Or(s.Before, s.Unserved)
	}
	if s.change.Restore {
		return nil
	}
	if s.lacksLast() {
		err := d.checkUndoesNothing(s)
		s.Supersedes = s.change.Supersede && errors.Is(err, ErrStale)
		if err != nil && !s.Supersedes {
			return err
		}
	}
	if s.Served != nil {
		return nil
	}

	// pacman, the only self-contained format, is exempt, because its scripts create an empty
	// repository by publishing no packages.
	if !d.exists && len(s.change.Add)+len(s.others) == 0 && !s.Format.SelfContained {
		return failure.Advise(failure.Usagef("there is no directory %v, and no package to add", s.place),
			"check its name; to publish an empty repository, create the directory first")
	}
	if !s.Last.IsSigned {
		s.say.Notef("starting a new repository in %v, for %v", s.place, s.Name())
		return nil
	}
	s.say.Warnf("starting a new repository in %v; the signer tracks one repository per index, so this supersedes any earlier repository for %v", s.place, s.Name())
	// Without the same Origin and Label, apt would stop updating on the machines of existing
	// clients.
	if fields := s.Unserved.fields(); len(fields) > 0 && s.signedFault != nil {
		s.say.Warnf("the new repository does not get Origin, Label and the other settings of the last signed index, unless --field and --keep set them: %v", s.signedFault)
	} else {
		s.Fields = repodir.FieldsUnder(s.PublishedAs(s.Format), fields)
	}
	return nil
}

// checkUndoesNothing refuses a directory that lacks the last signed index. A directory without
// an index passes if the step adds or replaces each package that is not withdrawn.
func (d *directory) checkUndoesNothing(s *Step) error {
	switch {
	case s.Served != nil && s.Served.Decided.IsZero():
		return s.adviseOnOutdated(s.place.stalef("it has another version of %v, whose evidence is missing or damaged, so this run may undo the changes of another run", s.Name()))
	case s.Served != nil:
		return s.adviseOnOutdated(s.place.stalef("another run has updated %v, and this run would undo its changes", s.Name()))
	case s.Unserved == nil:
		return s.signedFault
	}
	dropped, err := s.notReplaced(s.Unserved.Packages, append(s.Unserved.fields(), s.fields...))
	dropped = slices.DeleteFunc(dropped, s.isWithdrawn)
	if err != nil || len(dropped) == 0 {
		return err
	}
	missing := "it has no index at all"
	if !d.exists {
		missing = "there is no such directory"
	}
	return s.place.AdviseWrong(s.place.stalef("%s, and a new repository would take %s out of %v: %s", missing, words.Count(len(dropped), "package"), s.Name(), summarizePackages(dropped)))
}

// adviseOnOutdated extends refusal, which is about a copy of the repository that lacks the last
// signed index. It names the packages that the copy is known to lack, and adds advice.
func (s *Step) adviseOnOutdated(refusal error) error {
	if lacking := withoutFilesOf(s.Unserved.Entries(), s.Served.Entries()); len(lacking) > 0 {
		refusal = fmt.Errorf("%w; this copy lacks %s", refusal, summarizePackages(lacking))
	}
	// The advice that is added last is printed first.
	refusal = failure.Advise(refusal, "to undo the changes of the last signed index on purpose, pass --supersede")
	refusal = failure.Advise(refusal, "if another job has just published, you can instead wait for its upload, download the repository again, and repeat this command")
	return failure.Advise(refusal, "bring this copy up to date from the server: %s", s.restoreCommand())
}

// explain advises a rollback to the refused files.
func (d *directory) explain(_ context.Context, refusal error, refused []*draft) error {
	var packages []string
	for _, r := range refused {
		if errors.Is(r.err, remote.ErrChanged) {
			return r.adviseOnOutdated(refusal)
		}
		if r.result != nil {
			packages = append(packages, r.result.ToRollBack...)
		}
	}
	first := refused[0]
	if len(packages) == 0 || first.change.IsRollback { // A rollback advises its own commands.
		return refusal
	}
	if isLost, advised := adviseOnLoss(refusal, refused); isLost {
		return advised
	}
	return signindex.AdviseRollback(refusal, first.rollbackCommand(packages))
}

func (d *directory) report(result *signindex.Result) error { return d.show(result) }

// A directory has all its files, and needs no upload.

func (*directory) Close()                                                  {}
func (*directory) Fetch(context.Context, []string) error                   { return nil }
func (*directory) Announce(context.Context, signindex.Name, attest.Digest) {}
func (*directory) standIns() []string                                      { return nil }
func (*directory) stage(*repodir.Repository) error                         { return nil }
func (*directory) uploadPackages(context.Context) error                    { return nil }
func (*directory) deliver(context.Context, *Plan) error                    { return nil }
