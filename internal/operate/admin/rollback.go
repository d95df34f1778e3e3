package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/repository"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/pure/indexrecord"
	"github.com/reprosign/reprosign/internal/pure/offer"
)

// Rollback says which packages go back to an earlier version, and who does so.
type Rollback struct {
	// Packages are NAME, NAME=VERSION with the bad version, or files of the version that is to return.
	Packages []string
	Index    publisher.IndexName
	Dir      string   // the repository that reprosign publish manages; if it is empty, nothing is published
	Reason   string   // may be empty
	Keys     []string // files with admins' keys that the person has named
	OwnKeys  []string // the keys beside the configuration, which sign if Keys is empty
}

// rollback is a [Rollback] under way. Package offer chooses the plan; this type collects the facts for
// that choice, and carries the plan out.
type rollback struct {
	Client
	Rollback

	publisher *publisher.Client
	conn      *bus.Conn
	index     publisher.IndexTarget
	together  []publisher.IndexTarget // the indexes that this command rolls back, with index among them
	format    *indexformat.Format

	requests  []offer.Request
	given     []string                             // the paths of the files among the arguments
	copies    map[attest.Digest]repository.Package // the package files on this machine
	downloads string                               // a temporary directory

	facts *rollbackFacts
	plan  *offer.Plan
}

// RollBack withdraws a bad release, has the admins permit the versions before it, and publishes them. It
// goes as far as the keys and the directory allow, and says what is left to do. It can be called again
// wherever it has stopped. It passes the result of each index that was signed or refused to report.
//
// A suite can serve its releases to both apt and dnf. The first of these indexes that knows the packages says
// which release is bad, and the other index then takes back the same release. If a name means another release
// for each index, the later release is the bad release.
func (c Client) RollBack(ctx context.Context, as *publisher.Client, q Rollback, report func(*publisher.IndexResult) error) error {
	indexes, err := as.FindIndexes(q.Index, q.Dir)
	if err != nil {
		return err
	}
	downloads, err := os.MkdirTemp("", "reprosign-rollback-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(downloads) }() // The repository has its own copies.
	plan := func(q Rollback, index publisher.IndexTarget) (*rollback, error) {
		r := &rollback{
			Client: c, Rollback: q, publisher: as, conn: as.Conn, index: index, together: indexes,
			copies: map[attest.Digest]repository.Package{}, downloads: downloads,
		}
		return r, r.makePlan(ctx)
	}
	first, err := plan(q, indexes[0])
	if len(indexes) > 1 {
		second, errSecond := plan(q, indexes[1])
		isAhead, errAhead := second.isAheadOf(first)
		if errAhead != nil {
			return errAhead
		}
		if isAhead || knowledgeOf(second, errSecond) > knowledgeOf(first, err) {
			first = second
			err = errSecond
		}
	}
	if err != nil {
		return err
	}
	defer first.nameOtherIndexes(ctx)
	// The other admins get the permissions of both indexes at once, so missing signatures do not end the work.
	unfinished := first.carryOutAndReport(ctx, report)
	if unfinished != nil && !errors.Is(unfinished, errSignaturesMissing) {
		return unfinished
	}
	for _, index := range indexes {
		q.Index = index.Name()
		q.Packages, err = first.findBadVersionsIn(ctx, index)
		if err != nil || len(q.Packages) == 0 {
			unfinished = errors.Join(unfinished, err)
			continue
		}
		next, err := plan(q, index)
		if err == nil {
			err = next.carryOutAndReport(ctx, report)
		}
		unfinished = errors.Join(unfinished, err)
	}
	return unfinished
}

var (
	// errNotInIndex marks the errors that say that an index knows nothing of the arguments.
	errNotInIndex        = errors.New("the index does not have the package")
	errSignaturesMissing = errors.New("further admins must sign")
)

func (r *rollback) carryOutAndReport(ctx context.Context, report func(*publisher.IndexResult) error) error {
	result, err := r.carryOut(ctx)
	if result == nil {
		return err
	}
	return errors.Join(report(result), err)
}

// carryOut returns a result only if an index was signed or refused.
func (r *rollback) carryOut(ctx context.Context) (*publisher.IndexResult, error) {
	statements, err := r.findMissingStatements(ctx)
	if err != nil {
		return nil, err
	}
	r.showPlan(statements)
	// Nothing is signed before the old files can be listed, because the person may have to choose another version.
	if err := r.checkReturningAreAllowed(ctx); err != nil {
		return nil, err
	}
	if err := r.fetchReturning(ctx); err != nil {
		return nil, err
	}
	if err := r.sign(ctx, statements); err != nil {
		return nil, err
	}
	if r.Dir == "" {
		r.hintPublishing()
		return nil, nil
	}
	return r.publish(ctx)
}

func (r *rollback) makePlan(ctx context.Context) error {
	if err := r.checkIndex(); err != nil {
		return err
	}
	for _, argument := range r.Packages {
		if err := r.addRequest(argument); err != nil {
			return err
		}
	}
	last, err := r.readLastSigned(ctx)
	if err != nil {
		return err
	}
	r.facts = newRollbackFacts(r.conn, r.index, r.format, last)
	if err := r.facts.read(ctx, r.requests); err != nil {
		return err
	}
	if err := r.checkNoReleaseIsLost(ctx); err != nil {
		return err
	}
	r.requests = slices.DeleteFunc(r.requests, r.isSettledUnrecorded)
	if err := r.readUnrecorded(ctx); err != nil {
		return err
	}
	r.plan, err = r.facts.Choose(r.requests...)
	if refusal, isRefusal := errors.AsType[*offer.Refusal](err); isRefusal {
		err = r.explainRefusal(refusal)
		if errors.Is(refusal, offer.ErrUnknownPackage) || errors.Is(refusal, offer.ErrUnknownVersion) {
			err = failure.Mark(err, errNotInIndex)
		}
	}
	return err
}

func (r *rollback) checkIndex() (err error) {
	if r.Dir != "" && !r.index.IsPublishedIn(r.Dir) {
		err := failure.Usagef("%s has no repository that reprosign publish has written for %v", r.Dir, r.index.Name())
		// A restore comes last, because on the wrong machine it signs an index that the real repository lacks.
		err = failure.Advise(err, "only if no machine has the repository any more, first run `%s`", r.Invocation.Here(append([]string{"publish", r.Dir, "--restore"}, r.Index.Flags()...)...))
		err = failure.Advise(err, "if another tool manages the repository, leave out --dir; otherwise check the name of the directory")
		return failure.Advise(err, "if the repository is on another machine, such as CI, leave out --dir here; the command then says how to finish there")
	}
	r.format, err = indexformat.Lookup(r.index.Index.Format)
	return err
}

// addRequest reads NAME, NAME=VERSION or the path of a package file.
func (r *rollback) addRequest(argument string) error {
	if repository.EndingOf(r.format, argument) != "" {
		p, err := r.index.ReadPackage(argument)
		if err != nil {
			return failure.New(failure.Usage, err)
		}
		r.given = append(r.given, argument)
		r.copies[p.SHA256] = p
		r.requests = append(r.requests, offer.Request{Name: p.Name, File: new(indexrecord.FileOf(p.Entry))})
		return nil
	}
	name, version, _ := strings.Cut(argument, "=")
	if attest.CheckPackageName(name) != nil || formatOfPackage(argument) != nil {
		err := failure.Usagef("%s is neither the name of a package nor a package file for %s", argument, r.format.Name)
		return failure.Advise(failure.Mark(err, errNotInIndex), "name the package, as in reprosign rollback hello, and the directory of the repository with --dir")
	}
	r.requests = append(r.requests, offer.Request{Name: name, Version: version})
	return nil
}

// readLastSigned returns the last signed index, after it has verified the index.
func (r *rollback) readLastSigned(ctx context.Context) (*publisher.SignedIndex, error) {
	last, err := r.publisher.LastSigned(ctx, r.index)
	if err != nil {
		return nil, err
	}
	if last == nil {
		return nil, failure.Mark(failure.Usagef("%v has never been signed, so there is nothing to roll back", r.index.Name()), errNotInIndex)
	}
	_, err = r.publisher.VerifySigned(ctx, last)
	return last, err
}

func (r *rollback) publish(ctx context.Context) (*publisher.IndexResult, error) {
	change := publisher.Publication{
		Dir:        r.Dir,
		Name:       r.index.Name(),
		IsRollback: true,
		// The bad files are deleted, so that clients with an older index cannot install them either.
		Remove:  fileNames(r.plan.Leaving),
		Awaited: fileNames(slices.Concat(r.plan.Permitted, offersAfter(r.plan.Offers))),
	}
	for _, f := range r.plan.Returning {
		change.Add = append(change.Add, r.copies[f.SHA256].Path)
	}
	// Even without a change, this finishes a run that was interrupted after its index was signed.
	result, err := r.publisher.Publish(ctx, change)
	if err != nil {
		return result, r.adviseFinishing(err, result, change)
	}
	if err := r.checkSignedOffers(ctx); err != nil {
		return result, err
	}
	r.reportResult()
	return result, nil
}

// checkSignedOffers makes sure that machines get what the plan has shown. Another run may have changed the
// index meanwhile, or this run may have finished an interrupted publication.
func (r *rollback) checkSignedOffers(ctx context.Context) error {
	last, err := r.readLastSigned(ctx)
	if err != nil {
		return err
	}
	differences := r.plan.CompareWith(r.format, last.Packages)
	if len(differences) == 0 {
		return nil
	}
	first := differences[0]
	err = fmt.Errorf("the index has changed during the rollback: for %s, it offers %s instead of %s",
		r.describeSlots(first.Slot), versionOf(first.Before), versionOf(first.After))
	return failure.Advise(err, "to see what is left to do, run `%s`", r.command(r.Dir, r.arguments()...))
}
