package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// maxAhead is how far the date of an index may lie in the future. apt tolerates up to ten
// seconds.
const maxAhead = 5 * time.Second

// maxRedates bounds how often an index is written again, each time one second later. That is
// enough to pass the date of another job's index, which can be maxAhead in the future.
const maxRedates = int(maxAhead/time.Second) + 1

// A draft is the next index of a [Step], as written in the local directory.
type draft struct {
	*Step

	round   int
	follows attest.Digest // the request of the last signed index

	// These describe the written index. index and request are nil if none is needed.
	index   *signindex.Index
	request *signindex.Request
	date    time.Time
	redates int

	// These begin as the step's Before and known, and follow the rounds.
	listed *Listing
	known  []repoindex.Entry

	changed   []history.Update // what the published rounds have changed for clients
	added     []addedPackage   // the packages of this round that the index lists
	earlier   map[string]bool  // the names of the packages that earlier rounds have added
	isChecked bool             // the signer has accepted the published index, which stays

	result *signindex.Result // of a refusal; nil if the index did not reach the signer
	err    error
}

func newDraft(s *Step) *draft {
	return &draft{Step: s, follows: s.Last.Request, listed: s.Before, known: s.known, earlier: map[string]bool{}, err: s.Refusal}
}

// write writes the index of the current round, unless the published index will do.
func (d *draft) write(ctx context.Context) error {
	d.index = nil
	d.request = nil
	if d.round == 0 {
		if err := d.applyBase(ctx); err != nil {
			return err
		}
	}
	if err := d.applyEdit(); err != nil {
		return err
	}
	if d.change.Restore && d.round == 0 {
		if err := d.restoreFiles(ctx); err != nil {
			return err
		}
	}
	d.warnOfMissingFiles()

	path, err := d.writeIndex(ctx)
	if err != nil {
		return err
	}
	if err := d.site.stage(d.repo); err != nil || path == "" {
		return err
	}
	if d.round == 0 {
		if err := d.checkClients(path); err != nil {
			return err
		}
	}
	if d.index, err = d.readWritten(path); err != nil {
		return err
	}
	q, err := d.newRequest(d.index, d.Name())
	if err != nil {
		return err
	}
	q.Continues = &bus.IndexBase{Request: d.follows}
	d.request = q
	return d.checkParses(ctx)
}

// mayRedate reports whether err refuses the draft only for its date, and another attempt is left.
func (d *draft) mayRedate(err error) bool {
	return errors.Is(err, publisher.ErrRefused) && reason.OfError(err) == bus.CodeLaterDate && d.redates < maxRedates
}

// redate writes the index again with a later date.
func (d *draft) redate(ctx context.Context) error {
	d.redates++
	if err := d.repo.Discard(); err != nil {
		return err
	}
	return d.write(ctx)
}

// applyBase gives the next index the packages and fields that the step has chosen, before the
// edit's own changes.
func (d *draft) applyBase(ctx context.Context) error {
	r := d.repo
	if d.Supersedes || d.change.Restore { // A restore also replaces damaged signatures.
		r.Renew()
	}
	switch {
	case d.Unserved == nil:
	case d.change.Restore:
		if err := d.adoptUnserved(ctx); err != nil {
			return err
		}
	default:
		r.FollowDateOf(d.Unserved.Content)
	}
	if d.Foreign != nil {
		r.Succeed(d.Foreign, d.client.Clock.Now())
	}
	for _, f := range d.Fields {
		r.SetField(f)
	}
	for _, e := range d.Drop {
		if err := r.Remove(r.Path(e.File)); err != nil {
			return err
		}
	}
	for _, e := range d.Carry {
		isListed, err := r.CarryOver(e.File, d.renewsSignature(e))
		if err != nil {
			return err
		}
		if isListed {
			d.client.Progress.Notef("carrying over %s, which another job has uploaded but not published", path.Base(e.File))
		} else {
			d.client.Progress.Notef("not carrying over %s, because the index has the same version or enough newer versions", path.Base(e.File))
		}
	}
	return nil
}

// renewsSignature reports whether e is an rpm that is signed by a current key, while the
// site serves the same package without such a signature. A change back to an outdated key
// is never carried over, because a thief could request it.
func (x *IndexState) renewsSignature(e repoindex.Entry) bool {
	current := signindex.ArtifactCertificates(&x.client.Policy.Policy)
	hasCurrentKey := func(e repoindex.Entry) bool {
		repoPath, err := pkgname.ParseRPMPath(e.File)
		return err == nil && slices.Contains(current, repoPath.Certificate)
	}
	isOutdated := func(old repoindex.Entry) bool { return old.SHA256 == e.SHA256 && !hasCurrentKey(old) }
	return hasCurrentKey(e) && slices.ContainsFunc(x.Served.Entries(), isOutdated)
}

// applyEdit adds and removes the packages of the current round, in that order, and then drops old
// versions. A rollback exchanges exactly the files that it names. If several files clash with
// the repository ([repodir.ErrClash]), the error names them all.
func (d *draft) applyEdit() error {
	d.added = slices.Clone(d.Rounds[d.round])
	var remove []string
	if d.round == 0 {
		remove = d.change.Remove
	}
	if d.change.IsRollback {
		var returning []string
		for _, p := range d.added {
			returning = append(returning, p.Path)
		}
		return d.repo.Exchange(remove, returning)
	}

	var clashes []error
	var tooOld []string
	for _, p := range d.added {
		// A user who also removes files may want the downgrade.
		if d.SkipsOlder && len(remove) == 0 && d.repo.IsDowngrade(p.Path) {
			tooOld = append(tooOld, filepath.Base(p.Path))
			continue
		}
		err := d.repo.Add(p.Path)
		if errors.Is(err, repodir.ErrClash) {
			clashes = append(clashes, err)
		} else if err != nil {
			return errors.Join(append(clashes, err)...)
		}
	}
	if clashes != nil {
		return errors.Join(clashes...)
	}
	for _, downgrade := range d.repo.Downgrades() {
		d.client.Progress.Warnf("%s has a lower version than %s, which it replaces; the signer accepts that only if the admins have allowed the rollback", downgrade.Lower, downgrade.Higher)
	}
	for _, file := range remove {
		if err := d.repo.Remove(file); err != nil && !d.MayBeRemoved {
			return err
		}
	}
	if err := d.dropOldVersions(tooOld); err != nil {
		return err
	}
	if err := d.checkOverlaps(); err != nil {
		return err
	}
	return d.checkLookalikes()
}

// dropOldVersions drops the versions that the index does not keep, and reports the added
// files that are among them. tooOld names further files that were skipped before they were
// added.
//
// It fails for a file whose users would get neither that file nor a higher version of its
// major version. Any other file gets a warning, because a job may be repeated, or may pass
// all its packages every time. Without [Step.SkipsOlder], it also fails if all files of the
// first round are too old.
func (d *draft) dropOldVersions(tooOld []string) error {
	notListed := append(tooOld, d.repo.DropOldVersions()...)
	if len(notListed) == 0 {
		return nil
	}
	var unreachable []string
	for _, f := range d.added {
		if !d.repo.Covers(f.PackageFile) {
			unreachable = append(unreachable, filepath.Base(f.Path))
		}
	}
	if len(unreachable) > 0 {
		err := failure.Usagef("the index keeps only the newest version of each package, so it does not list %s; "+
			"users of that major version would get nothing, so nothing was published", signindex.AbbreviateList(unreachable))
		if !d.Format.ManyVersions {
			return failure.Advise(err, "to offer an older version with pacman, give its package a name of its own")
		}
		more := d.Edit
		more.change.Keep = keepOnRemote
		return failure.Advise(err, "to list older versions too, run `%s`", more.command())
	}
	// These files need no second warning that clients stay on a higher version.
	d.added = slices.DeleteFunc(d.added, func(f addedPackage) bool { return slices.Contains(notListed, filepath.Base(f.Path)) })
	err := failure.Usagef("the index keeps the newest %s of each package, so it does not list %s", words.Count(d.repo.VersionsKept(), "version"), signindex.AbbreviateList(notListed))
	if len(notListed) < len(d.Rounds[0]) || d.round > 0 || d.SkipsOlder {
		d.client.Progress.Warnf("%v", err)
		return nil
	}
	return failure.Advise(err, "to list older versions, pass a higher --keep, or --keep all")
}

// checkOverlaps examines the packages that are listed both for one architecture and for all
// architectures, if one of the two files is new. It returns an error if both files have the
// same version, because a user could not choose between them. Otherwise, if the index keeps
// one version, it sends a note that explains why two versions are listed.
func (d *draft) checkOverlaps() error {
	var clashes []error
	for _, o := range d.repo.Overlaps() {
		if o.IsSameVersion {
			err := failure.Advise(failure.Usagef("%s and %s have the same version, and %s machines would be offered both", o.ForOne, o.ForAll, o.Architecture),
				"build the new file with a higher version; or, to take the package away from the other architectures, pass --remove %s", words.Shell(o.ForAll))
			clashes = append(clashes, err)
			continue
		}
		if d.repo.VersionsKept() == 1 {
			d.client.Progress.Notef("%s is listed for %s, and %s for architectures without a higher version; --remove takes a file out", o.ForOne, o.Architecture, o.ForAll)
		}
	}
	return errors.Join(clashes...)
}

// checkLookalikes refuses a new file that replaces another file of the same version, unless
// the user has passed --yes.
func (d *draft) checkLookalikes() error {
	lookalikes := d.repo.Lookalikes()
	if len(lookalikes) == 0 || d.change.AcceptsLosses {
		return nil
	}
	err := publisher.Refusedf("%s would replace %s, which has the same version but other content, so machines that have that version may never get it",
		lookalikes[0].New, lookalikes[0].Old)
	return failure.Advise(err, "build it with a higher version; to replace the file anyway, run `%s`", d.command("--yes"))
}

func (d *draft) warnOfMissingFiles() {
	missing := d.repo.Missing()
	if len(missing) == 0 {
		return
	}
	isStandIn := map[string]bool{}
	for _, file := range d.site.standIns() {
		isStandIn[file] = true
	}
	missing = slices.DeleteFunc(missing, func(file string) bool { return isStandIn[file] })
	if len(missing) == 0 {
		return
	}
	d.client.Progress.Warnf("the index lists %s that %v does not contain, or contains with a different size: %s. Clients cannot install such a file; "+
		"get it back from the server with `%s`, or take it out with --remove",
		words.Count(len(missing), "file"), d.place, signindex.AbbreviateList(missing), d.commandFor(Change{Name: d.change.Name, Restore: true}))
}

// writeIndex writes the next index, and returns its path, or "" if no new index is needed. For
// pacman it also updates the signature files of the packages.
func (d *draft) writeIndex(ctx context.Context) (string, error) {
	if err := d.site.Fetch(ctx, d.repo.NeededByWrite()); err != nil {
		return "", err
	}
	if d.needsSignature(d.repo.Current()) {
		d.repo.Renew()
	}
	if err := d.chooseDate(ctx); err != nil {
		return "", err
	}
	path, err := d.repo.Write(d.date, d.Index.Validity.Duration())
	if err != nil || !d.Format.HasSignatureFiles() {
		return path, err
	}
	// The signature files are updated even if no new index was needed.
	index, err := signindex.Read(cmp.Or(path, d.repo.Current()))
	if err != nil {
		return "", err
	}
	return path, signindex.UpdatePackageSignatures(ctx, d.client, index, d.repo.Path)
}

// needsSignature reports whether the published index at path must be signed again, because
// its signature or evidence is missing or outdated. For pacman it also checks the files
// database.
func (x *IndexState) needsSignature(path string) bool {
	paths := []string{path}
	if x.Format.FilesDatabase {
		dir, name, _ := signindex.SplitName(path, signindex.PackagesKind)
		paths = append(paths, dir+name+signindex.FilesKind)
	}
	return slices.ContainsFunc(paths, func(path string) bool {
		if !osfile.Exists(x.Format.Signatures[0].Path(path)) {
			return true
		}
		bundle, request, err := signindex.ReadEvidence(x.Format.EvidencePath(path))
		if err != nil {
			return true
		}
		// After an interrupted upload, a copy can have the evidence of another index.
		same, err := signindex.FileMatches(path, bus.RepositoryFile{SHA256: request.File.SHA256, Size: request.File.Size})
		if err != nil || !same || signindex.NameOf(request) != x.Name() {
			return true
		}
		// After two uploads at the same time, a bucket can have the signature of another index.
		if !hasSignaturesOf(bundle, path) {
			return true
		}
		return signindex.WhyOutdated(x.client, bundle, x.Name(), x.Format) != ""
	})
}

// hasSignaturesOf reports whether the signature files beside the index at path are those of its evidence.
func hasSignaturesOf(bundle *evidence.IndexBundle, path string) bool {
	x, err := signindex.Read(path)
	if err != nil {
		return false
	}
	files, err := x.SignatureFiles(bundle, []string{path})
	if err != nil {
		return false
	}
	differs := func(f durable.File) bool {
		same, _ := signindex.FileMatches(f.Path, publisher.RepositoryFile(f.Data))
		return !same
	}
	return !slices.ContainsFunc(files, differs)
}

// chooseDate sets d.date to a later date than that of the published index, and of the draft's
// earlier attempts. If that date is more than maxAhead in the future, it waits until clients
// would accept it. For pacman, whose clients do not compare dates, it takes the current time
// instead of waiting more than a second.
func (d *draft) chooseDate(ctx context.Context) error {
	clock := d.client.Clock
	if date := d.repo.NextDate(clock.Now()); date.After(d.date) {
		d.date = date
	} else {
		d.date = d.date.Add(time.Second)
	}
	wait := d.date.Sub(clock.Now()) - maxAhead
	switch {
	case wait <= time.Second: // normally no wait; a short one if indexes come faster than one per second
		return clock.Sleep(ctx, wait)
	case d.Format.Undated: // an earlier index was dated ahead, or this machine's clock is behind
		d.date = clock.Now().Truncate(time.Second)
		return nil
	}
	return d.client.Poll(ctx, func() (string, error) {
		if d.date.Sub(clock.Now()) <= maxAhead {
			return "", nil
		}
		return fmt.Sprintf("the next index must have the Date %v or later, which is in the future; check this machine's clock", attest.At(d.date)), nil
	})
}

// readWritten is like [signindex.Read], for an index that x.repo has written. It reuses the
// repository's cached entries if there are any.
func (x *IndexState) readWritten(path string) (*signindex.Index, error) {
	index, err := signindex.Read(path)
	if err != nil {
		return nil, err
	}
	index.PathOf = x.repo.Path
	if entries, isCached := x.repo.CachedEntries(index.Parsed); isCached {
		index.Entries = func() ([]repoindex.Entry, error) { return entries, nil }
	}
	return index, nil
}

// newRequest returns the request for an index in the local directory.
func (e *Edit) newRequest(index *signindex.Index, as signindex.Name) (*signindex.Request, error) {
	q, err := signindex.NewRequest(e.client, index, as)
	if err != nil {
		return nil, err
	}
	q.EvidenceWriter = e.evidence
	q.Origin = e.origin()
	q.Cache = &e.cache
	return q, nil
}

// origin describes e for the request of its index.
func (e *Edit) origin() *signindex.Origin {
	o := &signindex.Origin{
		Site: e.site, Dir: e.place.Dir, Place: e.place.Flags(), Command: append([]string{"publish"}, e.place.Arguments()...),
		Name: e.change.Name, IsRollback: e.change.IsRollback, Awaited: e.change.Awaited, Added: map[string]string{},
	}
	for _, p := range slices.Backward(e.packages) { // Of two files with one name, the first counts.
		o.Added[filepath.Base(p.Path)] = p.given
	}
	return o
}

// checkParses refuses an index that the signer would be unable to parse. For an rpm index it
// checks the cached entries. It parses any other index again, and meanwhile uploads the index's
// files, which takes about as long.
func (d *draft) checkParses(ctx context.Context) (err error) {
	if entries, isCached := d.repo.CachedEntries(d.index.Parsed); isCached {
		err = rpmindex.CheckEntries(entries)
	} else {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var uploading sync.WaitGroup
		defer uploading.Wait()
		uploading.Go(func() { d.request.UploadAhead(ctx) })
		if _, err = d.index.ReadListing(); err != nil {
			cancel()
		}
	}
	if err != nil {
		return failure.Advise(publisher.Refusedf("the signer could not read the new index, so nothing is changed: %w", err), "leave out the package, or split the repository if it is too large")
	}
	return nil
}
