package publish

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// restoreReview compares the index in the repository's directory with the last signed
// index, before a restore resets the directory to the last signed index. There is one
// review for each run ([publishRun]), which publishes one index.
type restoreReview struct {
	restoreComparison

	run          *publishRun
	hasIndex     bool // the directory has a readable index
	isWrongPlace bool // that index belongs to another repository
}

// reviewRestores reports, for each run that restores, how the last signed index differs
// from the repository's index. A publisher's key is enough to get an index signed, so a
// restore could publish the index of someone who has stolen that key. If a review has
// concerns (see [restoreReview.concerns]), reviewRestores therefore requires
// [Publication.AcceptsLosses] or the user's confirmation, and otherwise fails with
// [publisher.ErrRefused].
//
// Call it before any run requests a signature. A run adopts only the index that was
// reviewed.
func reviewRestores(ctx context.Context, runs []*publishRun) error {
	var suspect []*restoreReview
	var concerns []string
	for _, run := range runs {
		if !run.request.Restore {
			continue
		}
		review, err := run.reviewRestore(ctx)
		// ErrChanged means that another index was signed during the review. On a remote,
		// the error restarts the whole command. In a directory, review once more.
		if errors.Is(err, remote.ErrChanged) && !run.request.site.isRemote() {
			review, err = run.reviewRestore(ctx) // The signer may just have signed the index of an interrupted run.
		}
		if err != nil {
			return err
		}
		review.show()
		if found := review.concerns(); len(found) > 0 {
			suspect = append(suspect, review)
			concerns = append(concerns, fmt.Sprintf("in %v, %s", run.target.Name(), strings.Join(found, ", and ")))
		}
	}
	if len(suspect) == 0 {
		return nil
	}
	text := strings.Join(concerns, "; ")
	run := suspect[0].run
	// Without --yes, the restore is refused unless the user can be asked and agrees.
	switch {
	case run.request.AcceptsLosses:
		run.Progress.Warnf("with this restore, %s", text)
		return nil
	case run.request.Confirm != nil:
		run.Progress.Warnf("with this restore, %s; %s", text, suspectTheft)
		if agreed, err := run.request.Confirm(ctx, "Restore?"); agreed || err != nil {
			return err
		}
	}
	return adviseAfterReview(publisher.Refusedf("nothing was restored or signed: %s", text), runs, suspect)
}

// suspectTheft explains why a restore needs a confirmation.
const suspectTheft = "if nobody in your project has made these changes, a publisher's key or CI's secret may be stolen (docs/operate/stolen-key.md)"

// reviewRestore loads the served index and the last signed index for comparison, and
// records the request digest of the last signed index in run.request.reviewed. The review
// is empty if no index was ever signed.
func (run *publishRun) reviewRestore(ctx context.Context) (*restoreReview, error) {
	r := &restoreReview{run: run, restoreComparison: restoreComparison{
		format:    run.format,
		name:      run.target.PublishedAs(run.format),
		setFields: lastOfEach(run.request.fields),
		removed:   run.request.Remove,
	}}
	last, err := signindex.LastStatus(ctx, run.Client, run.target.Name())
	if err != nil || last == nil {
		return r, err
	}
	path, pending, err := r.readServed(ctx)
	if err != nil {
		return nil, err
	}
	b := run.newBase(path)
	if err := b.fetchRestorePoint(ctx); err != nil {
		return nil, err
	}
	run.request.reviewed = b.accepted.Request
	r.isWrongPlace = b.isWrongPlace
	// b.last is nil if the directory already has the last signed index.
	r.signed = r.served
	if b.last != nil {
		r.signed = indexSummary{r.fieldsOf(b.last.Content), b.last.Packages}
	}
	if pending == run.request.reviewed {
		// The last signed index is that of an interrupted run in this directory. The run
		// publishes it before it restores, so nothing differs.
		r.served = r.signed
		r.hasIndex = true
	}
	if err := r.inspectAdded(); err != nil {
		return nil, err
	}
	r.withdrawn, err = run.findWithdrawals(ctx, run.target.Name(), slices.Concat(r.served.packages, onlyIn(r.signed.packages, r.served.packages)))
	return r, err
}

// lastOfEach returns fields without those that a later field of the same name overrides.
func lastOfEach(fields []deb822.Field) deb822.Paragraph {
	var kept deb822.Paragraph
	for _, f := range slices.Backward(fields) {
		if !kept.Has(f.Name) {
			kept = append(kept, f)
		}
	}
	return kept
}

// readServed reads the directory's index into r.served. It returns the path of the index,
// or "" if the index is missing or damaged. pending is the digest of the index request that
// an interrupted run has stored in this directory, or zero.
func (r *restoreReview) readServed(ctx context.Context) (path string, pending attest.Digest, err error) {
	run := r.run
	found, exists := run.target.FindIn(run.request.Dir)
	if !exists {
		return "", pending, nil
	}
	if found.Note != nil {
		// The note is the payload of the stored request.
		pending = attest.SHA256(found.Note)
	}
	// Opening the repository repairs the lists of a copy whose upload was interrupted.
	var repo *repodir.Repository
	err = run.awaitLock(ctx, found.Name, func() (err error) {
		repo, err = repodir.OpenToRestore(run.request.Dir, run.format.Name, found.Name)
		return err
	})
	if err != nil {
		return "", pending, err
	}
	defer func() { err = errors.Join(err, repo.Close()) }()
	if !osfile.Exists(repo.Base()) {
		return "", pending, nil
	}
	content, err := os.ReadFile(repo.Base())
	if err != nil {
		return "", pending, err
	}
	r.hasIndex = true
	r.served.fields = r.fieldsOf(content)
	r.served.packages, err = repo.Packages()
	return repo.Base(), pending, err
}

// fieldsOf returns the fields that the next index would take over from an index file.
func (r *restoreReview) fieldsOf(content []byte) deb822.Paragraph {
	if !r.format.ManyVersions {
		return nil // A database of pacman has no fields.
	}
	fields, _ := repodir.ParseFields(content) // The file was parsed when its packages were read.
	return repodir.FieldsUnder(r.name, fields)
}

// inspectAdded reads the packages that the run adds into r.added.
func (r *restoreReview) inspectAdded() error {
	for _, path := range r.run.request.Add {
		file, err := repodir.InspectFor(r.format.Name, path)
		if err != nil {
			return fmt.Errorf("adding %s: %w", path, err)
		}
		r.added = append(r.added, repoindex.Entry{Name: file.Name, Version: file.Version, Architecture: file.Architecture})
	}
	return nil
}

// show reports the differences between the two indexes, in at most three notes of bounded
// length.
func (r *restoreReview) show() {
	notef := r.run.Progress.Notef
	name := r.run.target.Name()
	place := r.run.request.place()
	if !r.hasIndex {
		if packages := r.adopted(); len(packages) > 0 {
			notef("%s has no readable %v; the restore lists %s: %s", place, name, words.Count(len(packages), "package"), describeEntries(packages))
		}
		if changes := r.changedFields(); len(changes) > 0 {
			notef("the last signed %v sets %s", name, describeFields(changes, false))
		}
		return
	}
	if changes := r.changedFields(); len(changes) > 0 {
		notef("compared with %s, the last signed %v changes %s", place, name, describeFields(changes, true))
	}
	if coming := onlyIn(r.signed.packages, r.served.packages); len(coming) > 0 {
		notef("compared with %s, the last signed %v adds %s", place, name, describeEntries(coming))
	}
	if going := onlyIn(r.served.packages, r.signed.packages); len(going) > 0 {
		notef("compared with %s, the last signed %v lacks %s", place, name, describeEntries(going))
	}
}

// concerns describes the changes that need a confirmation: changed fields, lost versions,
// new pre-releases, and a last signed index that cannot be compared with anything.
func (r *restoreReview) concerns() []string {
	var concerns []string
	if isSigned := !r.run.request.reviewed.IsZero(); isSigned && !r.hasIndex {
		concerns = append(concerns, "clients would get whatever was signed last, because "+r.run.request.place()+" has no index to compare with")
	}
	if changes := r.adoptedFields(); r.hasIndex && len(changes) > 0 {
		concerns = append(concerns, "clients would see a change of "+describeFields(changes, true))
	}
	if lost := r.lostVersions(); len(lost) > 0 {
		concerns = append(concerns, "clients would lose "+describeEntries(lost)+" without an admin's signature")
	}
	if prereleases := r.adoptedPrereleases(); len(prereleases) > 0 {
		concerns = append(concerns, "clients would get the pre-release "+describeEntries(prereleases))
	}
	return concerns
}

// describeFields lists the changes as `Origin to "new"`, or, if withServed is true, as
// `Origin from "old" to "new"`.
func describeFields(changes []fieldChange, withServed bool) string {
	texts := make([]string, len(changes))
	for i, f := range changes {
		texts[i] = f.name
		if f.name == indexrecord.KeepField {
			texts[i] = "the number of kept versions"
		}
		if withServed {
			texts[i] += fmt.Sprintf(" from %.80q", f.served)
		}
		texts[i] += fmt.Sprintf(" to %.80q", f.signed)
	}
	return words.And(texts)
}

// describeEntries returns the names, versions and architectures of entries as a sorted,
// abbreviated list.
func describeEntries(entries []repoindex.Entry) string {
	texts := make([]string, len(entries))
	for i, e := range entries {
		texts[i] = words.Plain(fmt.Sprintf("%.80s %.80s (%.20s)", e.Name, e.Version, e.Architecture))
	}
	slices.Sort(texts)
	return signindex.AbbreviateList(slices.Compact(texts))
}
