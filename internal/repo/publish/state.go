package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencedir"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// State is what a site serves and what the server has signed, for the indexes of one
// publication. It holds the locks of these indexes until [State.Close].
type State struct {
	Site    Site
	Indexes []*IndexState

	writers map[string]*evidencedir.Writer // by suite
	scratch scratchDirectory
}

// IndexState is the part of a [State] that is about one index.
type IndexState struct {
	signindex.Target

	Format *indexformat.Format

	// Served is the site's index. It is nil if there is none, if it is damaged, or if another
	// tool has written it. In the last case, Foreign describes it.
	Served  *Listing
	Foreign *repodir.Predecessor
	// Pending has the packages of an index that an interrupted run has left in the directory.
	// It is nil after [State.FinishPending].
	Pending []repoindex.Entry

	// Last is the last signed version. Its Request is zero if none was signed.
	Last bus.IndexVersion
	// Standing relates Served to Last.
	Standing served.Standing
	// Signed is the content of Last, unless the site has that index.
	Signed *Listing
	// IsWitness reports whether the site shows what clients get. A directory may be a mere
	// copy, so it counts only if it knows more than the server.
	IsWitness bool

	// Carried are the packages that another job has uploaded but not published. Ignored are
	// the other packages that only Signed lists. See [remoteSite.findCarried].
	Carried, Ignored []repoindex.Entry
	// Withdrawn has the withdrawals of the files above, by digest. It is read only if the plan
	// can depend on it.
	Withdrawn map[attest.Digest]evidencelayout.Withdrawn

	damage         error // why the site's index cannot be opened
	signedFault    error // why Signed is missing, or fails verification
	hasForeignPool bool  // the site has no index, but the packages of another tool

	site     Site
	client   *publisher.Client
	repo     *repodir.Repository // nil if damage is set
	evidence *evidencedir.Writer
	signed   *signindex.Signed // the download of Signed
	cache    signindex.Cache
	resumed  *signindex.Result // of the pending index, until it is reported
}

// Listing is the content of one version of an index.
type Listing struct {
	Content  []byte // the index file
	Packages []repoindex.Entry
	// Decided is when the signer has decided on the index, or zero if its evidence is unusable.
	Decided attest.Time
}

// fields returns the fields that the publisher has chosen for l, which may be nil.
func (l *Listing) fields() deb822.Paragraph {
	if l == nil {
		return nil
	}
	fields, _ := repodir.ParseFields(l.Content) // A database of pacman has none.
	return fields
}

// Entries returns the packages of l, which may be nil.
func (l *Listing) Entries() []repoindex.Entry {
	if l == nil {
		return nil
	}
	return l.Packages
}

// Read locks the given indexes of site, which must be loaded, and returns their state. It changes
// no index. It does update the withdrawals and policies that the repository serves, because
// clients need them even if the publication fails.
func Read(ctx context.Context, site Site, targets []signindex.Target) (_ *State, err error) {
	s := &State{Site: site, writers: map[string]*evidencedir.Writer{}}
	defer func() {
		if err != nil {
			err = s.Close(ctx, err)
		}
	}()
	for _, t := range targets {
		format, err := indexformat.Lookup(t.Index.Format)
		if err != nil {
			return nil, err
		}
		s.Indexes = append(s.Indexes, &IndexState{Target: t, Format: format, site: site, client: site.publisher()})
	}
	for _, x := range s.inLockOrder() {
		if err := x.open(ctx); err != nil {
			return nil, err
		}
		if x.evidence, err = s.openEvidence(ctx, x.Suite.Name); err != nil {
			return nil, err
		}
	}
	if err := s.read(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// inLockOrder returns the indexes in an order that all processes agree on.
func (s *State) inLockOrder() []*IndexState {
	return slices.SortedFunc(slices.Values(s.Indexes), func(a, b *IndexState) int { return cmp.Compare(a.Format.Name, b.Format.Name) })
}

// openEvidence returns the writer that the indexes of suite share.
func (s *State) openEvidence(ctx context.Context, suite string) (*evidencedir.Writer, error) {
	if s.writers[suite] == nil {
		writer, err := signindex.OpenEvidence(ctx, s.Site.publisher(), s.Site.Place().Dir, suite, s.Site.Fetch)
		if err != nil {
			return nil, err
		}
		s.writers[suite] = writer
	}
	return s.writers[suite], nil
}

// read fills in the exported fields of the opened indexes.
func (s *State) read(ctx context.Context) error {
	for _, x := range s.Indexes {
		if err := x.readSite(); err != nil {
			return err
		}
		if err := x.readServer(ctx); err != nil {
			return err
		}
	}
	return s.Site.completeState(ctx, s)
}

// Close ends a publication that has ended with the error outcome, and returns that error
// together with its own.
func (s *State) Close(ctx context.Context, outcome error) error {
	s.scratch.remove()
	errs := []error{outcome}
	// Closing a lock removes the directories that it has created, unless they hold another lock.
	for _, x := range slices.Backward(s.inLockOrder()) {
		if x.resumed != nil { // Clients get its changes, but the command must not look like a success.
			x.resumed.Written = nil
			errs = append(errs, s.Site.report(x.resumed))
		}
		if x.repo == nil {
			continue
		}
		for _, warning := range x.repo.Warnings() {
			x.client.Progress.Warnf("%s", warning)
		}
		errs = append(errs, x.repo.Close())
	}
	for suite, writer := range s.writers {
		signindex.CloseEvidence(ctx, writer, suite, outcome)
	}
	if errors.Join(errs[1:]...) == nil {
		return outcome
	}
	return errors.Join(errs...)
}

// CheckIsCurrent returns an error for [Site.Restart] if another job has had one of the indexes
// signed since s was read.
func (s *State) CheckIsCurrent(ctx context.Context) error {
	for _, x := range s.Indexes {
		if err := signindex.CheckIsLast(ctx, x.client, x.Name(), x.Last.Request); err != nil {
			return err
		}
	}
	return nil
}

// FetchNamed is like the site's Fetch, for all packages with the given base name.
func (s *State) FetchNamed(ctx context.Context, name string) error {
	return s.Site.Fetch(ctx, slices.DeleteFunc(s.Site.standIns(), func(file string) bool { return path.Base(file) != name }))
}

// open locks the index. If the policy has renamed it, the opened repository takes over the
// packages that were published under the earlier name.
func (x *IndexState) open(ctx context.Context) (err error) {
	name := x.PublishedAs(x.Format)
	var earlierNames []string
	for _, found := range repodir.Find(x.site.Place().Dir, x.Format.Name) {
		owner := signindex.OwnerOf(found, x.Format)
		switch {
		case found.Name != name && owner == x.Name():
			earlierNames = append(earlierNames, found.Name)
		// Another index of the policy has this name, both here and in the policy.
		case found.Name == name && owner != x.Name() && isPublishedAs(x.client, owner, name):
			return x.errOtherOwner(name, owner)
		}
	}

	x.repo, err = x.openNamed(ctx, name)
	for _, earlierName := range earlierNames {
		if err == nil {
			err = x.continueRenamed(ctx, earlierName)
		}
	}
	if errors.Is(err, repodir.ErrDamaged) { // This matters only if the index is to change.
		x.damage = err
		return nil
	}
	return err
}

// openNamed opens the index that clients know as name, and waits while another process holds
// its lock.
func (x *IndexState) openNamed(ctx context.Context, name string) (r *repodir.Repository, err error) {
	err = x.client.Poll(ctx, func() (reason string, err error) {
		r, err = x.site.open(ctx, x.Target, name)
		if errors.Is(err, repodir.ErrInUse) {
			return fmt.Sprintf("another process is publishing %s in %v", name, x.site.Place()), nil
		}
		return "", err
	})
	return r, err
}

// continueRenamed takes over the packages and fields of the index with the earlier name, if
// that is the later index. It first finishes an interrupted run of that index.
func (x *IndexState) continueRenamed(ctx context.Context, earlierName string) (err error) {
	earlier := &IndexState{Target: x.Target, Format: x.Format, site: x.site, client: x.client}
	if earlier.repo, err = x.openNamed(ctx, earlierName); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, earlier.repo.Close()) }()
	if _, isPending := earlier.repo.Pending(); isPending {
		if err := earlier.finishAlone(ctx); err != nil {
			return err
		}
	}
	x.repo.Continue(earlier.repo)
	return nil
}

func (x *IndexState) errOtherOwner(name string, owner signindex.Name) error {
	advice := "if both indexes are meant to be on this host, publish each of them in a directory of its own"
	if name != repodir.Repodata {
		advice += ", or have the admins change published_as for one of them"
	}
	err := failure.Usagef("%s in %v is %v, not %v", name, x.site.Place(), owner, x.Name())
	return x.site.Place().adviseAnother(failure.Advise(err, "%s", advice))
}

// isPublishedAs reports whether the policy has the index n, and publishes it under name.
func isPublishedAs(c *publisher.Client, n signindex.Name, name string) bool {
	suite, err := c.Policy.Suite(n.Suite)
	if err != nil {
		return false
	}
	index, err := suite.Index(n.Index)
	if err != nil {
		return false
	}
	format, err := indexformat.Lookup(index.Format)
	return err == nil && signindex.Target{Suite: suite, Index: index}.PublishedAs(format) == name
}

// readSite sets the fields that describe the site's indexes.
func (x *IndexState) readSite() (err error) {
	x.Served = nil
	x.Pending = nil
	if x.damage != nil {
		return nil //nolint:nilerr // A damaged index counts as missing, and ReadEdits reports it.
	}
	if pending, isPending := x.repo.Pending(); isPending {
		x.Pending, _ = signindex.ReadEntries(pending.Path) // FinishPending reports the error.
	}
	if x.Foreign, err = x.repo.Predecessor(); err != nil {
		return err
	}
	if !osfile.Exists(x.repo.Base()) {
		x.hasForeignPool = x.Format.Name == policy.IndexApt && x.repo.HasForeignPool()
		return nil
	}
	x.Served = &Listing{}
	if x.Served.Content, err = os.ReadFile(x.repo.Base()); err != nil {
		return err
	}
	x.Served.Packages, err = x.repo.Packages()
	return err
}

// readServer sets the fields that describe the last signed index. The coordinators delete an
// index when the next one is signed, so it starts again if that happens during the download.
func (x *IndexState) readServer(ctx context.Context) error {
	for range maxStarts {
		if err := x.compare(ctx); err != nil {
			return err
		}
		x.IsWitness = x.Standing.IsLost()
		x.readSigned(ctx)
		if !errors.Is(x.signedFault, remote.ErrChanged) {
			break
		}
	}
	return nil
}

// compare sets x.Last and x.Standing.
func (x *IndexState) compare(ctx context.Context) error {
	last, err := signindex.LastStatus(ctx, x.client, x.Name())
	if err != nil {
		return err
	}
	x.Last = bus.IndexVersion{}
	if last != nil {
		x.Last = bus.IndexVersion{Request: last.Request, Time: last.Requested, IsSigned: true}
	}
	host, err := x.identifyServed(ctx, last)
	x.Standing = served.Compare(host, x.Last)
	return err
}

// identifyServed returns which version the site's index is. The result is zero if the site has
// no index, or if its evidence is unusable. last may be nil.
func (x *IndexState) identifyServed(ctx context.Context, last *bus.IndexStatus) (host bus.IndexVersion, _ error) {
	if x.Served == nil {
		return host, nil
	}
	if last != nil && last.SHA256 == attest.SHA256(x.Served.Content) {
		return x.Last, nil
	}
	if own, err := signindex.ReadServed(x.repo.Base(), x.Format); err == nil && own.Name == x.Name() {
		status, err := x.client.Conn.IndexStatus(ctx, own.Request, 0)
		if err != nil && bus.KindOf(err) != bus.KindNotFound {
			return host, publisher.AdviseRetry(err)
		}
		x.Served.Decided = own.Decided
		host = bus.IndexVersion{Request: own.Request, Time: own.Decided, IsSigned: status.State == bus.IndexSigned}
	}
	if last == nil || !x.Format.FilesDatabase {
		return host, nil
	}
	isOwn, err := x.isOwnFilesDatabase(ctx, last, host.IsSigned)
	if isOwn {
		return x.Last, nil
	}
	return host, err
}

// isOwnFilesDatabase reports whether last is the files database (NAME.files) of the site's
// pacman database, which is signed after NAME.db. isSigned says whether NAME.db is known to be
// signed.
func (x *IndexState) isOwnFilesDatabase(ctx context.Context, last *bus.IndexStatus, isSigned bool) (bool, error) {
	database, err := signindex.Read(x.repo.Base())
	if err != nil {
		return false, err
	}
	dir, name, ending := signindex.SplitName(database.Path, signindex.PackagesKind)
	if files, err := signindex.Read(dir + name + signindex.FilesKind + ending); err == nil {
		return files.Stored.SHA256 == last.SHA256 && listSamePackages(database, files), nil
	}
	if !isSigned {
		return false, nil
	}
	// This copy has no files database. The signer returns a verdict on a signed database only
	// if nothing but its files database has followed it.
	result, err := signindex.Check(ctx, x.client, database, x.Target)
	if result == nil {
		return false, err
	}
	return result.Verdict != nil, nil
}

// listSamePackages reports whether database and its files database list the same packages.
// A truncated database can still be readable, but then lists fewer packages.
func listSamePackages(database, files *signindex.Index) bool {
	own, err := database.ReadListing()
	if err != nil {
		return false
	}
	other, err := files.ReadListing()
	return err == nil && own.SamePackages(other)
}

// readSigned downloads and verifies the last signed index, unless the site has it. A failure
// goes into x.signedFault, because --supersede needs nothing of that index.
func (x *IndexState) readSigned(ctx context.Context) {
	x.Signed = nil
	x.signedFault = nil
	switch {
	case !x.Last.IsSigned:
	case x.Standing == served.Current:
		x.cache.Last = signindex.SignedFrom(x.Name(), x.Last.Request, x.Served.Content, x.Served.Packages)
	default:
		x.signed, x.signedFault = signindex.DownloadSigned(ctx, x.client, x.Target, x.Last.Request)
		if x.signedFault != nil {
			return
		}
		var decision attest.IndexDecision
		decision, x.signedFault = signindex.VerifySigned(ctx, x.client, x.signed)
		x.Signed = &Listing{Content: x.signed.Content, Packages: x.signed.Packages, Decided: decision.Decided}
		x.cache.Last = x.signed
	}
}

// readWithdrawn sets x.Withdrawn.
func (x *IndexState) readWithdrawn(ctx context.Context) (err error) {
	x.Withdrawn, err = x.findWithdrawals(ctx, slices.Concat(x.Served.Entries(), x.Signed.Entries(), x.Carried))
	return err
}

// findWithdrawals returns the verified withdrawals that bar any of packages from the index,
// keyed by the SHA-256 of the file.
func (x *IndexState) findWithdrawals(ctx context.Context, packages []repoindex.Entry) (map[attest.Digest]evidencelayout.Withdrawn, error) {
	files := make([]attest.Digest, len(packages))
	for i, e := range packages {
		files[i] = e.SHA256
	}
	found, err := x.evidence.Withdrawn(ctx, x.Suite.Name, x.Index.Name, files)
	if err != nil {
		return nil, publisher.AdviseRetry(fmt.Errorf("looking for withdrawn packages: %w", err))
	}
	return found, nil
}

func (x *IndexState) isWithdrawn(e repoindex.Entry) bool {
	_, found := x.Withdrawn[e.SHA256]
	return found
}

// findDecisions returns the decisions about file that count for the index.
func (x *IndexState) findDecisions(ctx context.Context, file attest.Digest) ([]bus.FileDecision, error) {
	return x.client.Conn.FileDecisions(ctx, x.CountedSuites(), []attest.Digest{file})
}
