package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/repository"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/status/reason"
)

// maxAhead is how far the date of an index may lie in the future: apt takes one of up to
// ten seconds for right.
const maxAhead = 5 * time.Second

// maxRedates bounds how often a run writes its index again with the next second's date. That is enough to
// pass the date of another run's index, which can be maxAhead in the future.
const maxRedates = int(maxAhead/time.Second) + 1

// checkTimeout bounds the check of an index that is published already. The signer takes at most 50 seconds.
const checkTimeout = time.Minute

// Publication is a change to a repository that [repository] manages.
type Publication struct {
	Dir         string
	Add, Remove []string // package files
	Name        IndexName
	Fields      []string // of a Release file, as NAME=VALUE
	Keep        string   // how many versions of each package are listed, or "all"; "" changes nothing
	Supersede   bool     // continue the index in Dir even if a later one was signed
	// Restore first brings Dir to what the last signed index lists. Add may then also name directories
	// in which to look for the listed files.
	Restore bool
	// Prune, if set, is how long a package file stays in Dir when no index lists it.
	Prune *time.Duration

	// IsRollback says that Add and Remove are the exact change: no added file replaces another file, and a
	// file to remove may be gone already.
	IsRollback bool
	// Awaited has the base names of older files that the admins have allowed only a moment ago, by a permission
	// or by withdrawing a later version. The run waits while the signer refuses nothing but their versions.
	Awaited []string

	// Confirm, if not nil, asks the person before a change that stops existing clients.
	Confirm func(ctx context.Context, question string) (bool, error)

	copies []string       // the directories of Add
	fields []deb822.Field // from Fields and Keep
}

// Publish changes a repository, has its index signed, and shows it to clients. Before that it
// publishes or discards the index of an earlier call that was interrupted. If no index had to be
// signed, result and error are nil, unless the published one lists a package that the signer now
// refuses. It refuses a directory that lacks the last signed index, unless the directory is new and
// loses no listed package. After [ErrRefused] the index is as it was, and so are the
// packages, except for the files that a restore has put back.
func (c *Client) Publish(ctx context.Context, p Publication) (*IndexResult, error) {
	if p.Prune != nil && *p.Prune < 0 {
		return nil, failure.Usagef("--prune is negative; pass the time for which unlisted files are kept, such as 7d")
	}
	if p.Restore && p.Supersede {
		return nil, failure.Usagef("--restore continues the last signed index, and --supersede undoes it; pass only one of them")
	}
	if p.Restore {
		p = p.separateCopies()
	}
	name, err := p.format()
	if err != nil {
		return nil, err
	}
	all, err := c.allowed(name, p.Name)
	if err != nil {
		return nil, err
	}
	t, err := all.prefer(func(t IndexTarget) bool { return t.isIn(p.Dir) }).one(p.Dir)
	if err != nil {
		return nil, err
	}
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return nil, err
	}
	p.fields, err = p.parseFields(format)
	if err != nil {
		return nil, err
	}
	if !osfile.Exists(p.Dir) && !p.Restore {
		if err := c.checkMayCreate(ctx, p, t, format); err != nil {
			return nil, err
		}
	}
	webfile.RepairTop(p.Dir, c.Progress.Warnf)
	result, err := c.serving(ctx, p.Dir, t.Suite.Name, func(c *Client) (*IndexResult, error) { return c.publish(ctx, p, t, format) })
	c.warnOfContradicted(ctx, p.Add, result)
	return result, err
}

// checkMayCreate refuses a run before it creates its directory, so that a mistyped name leaves nothing behind.
func (c *Client) checkMayCreate(ctx context.Context, p Publication, t IndexTarget, format *indexformat.Format) error {
	if _, err := c.newBase(p, t).check(ctx, p.Supersede); err != nil {
		return err
	}
	// For pacman, scripts begin an empty repository in this way.
	if len(p.Add) == 0 && !format.SelfContained {
		return failure.Advise(failure.Usagef("there is no directory %s, and no package to add", p.Dir),
			"check its name; to publish an empty repository, create the directory first")
	}
	return nil
}

func (c *Client) publish(ctx context.Context, p Publication, t IndexTarget, format *indexformat.Format) (result *IndexResult, err error) {
	c.publication = &p
	r, result, err := c.open(ctx, p, t, format)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.closeRepository(r)) }()
	c.warnIfLost(ctx, format.EvidencePath(r.Current()))
	continued := c.newBase(p, t)
	continued.path = r.Base()
	supersedes, err := continued.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err == nil { // only now is the published index the last signed one
			err = c.prune(r, p, format)
		}
	}()
	fields := append(continued.inheritedFields(ctx), p.fields...)
	awaitListed := continued.listAhead()
	defer awaitListed()
	for redates := 0; ; redates++ {
		if supersedes {
			r.Renew() // even without a change, this directory must get the last signed index
		}
		if p.Restore {
			if err := continued.resetToLast(ctx, r); err != nil {
				return nil, err
			}
		}
		for _, f := range fields {
			r.SetField(f)
		}
		path, err := c.change(ctx, r, p, t, format)
		if err != nil {
			return nil, err
		}
		before := awaitListed()
		if path == "" {
			r.RepairModes(c.Progress.Warnf)
			if err := r.Publish(); err != nil {
				return result, err
			}
			refused, err := c.keepPublished(ctx, r.Current(), t)
			return cmp.Or(refused, result), err
		}
		if redates == 0 {
			if err := continued.confirmReleaseInfo(ctx, path); err != nil {
				return nil, err
			}
		}
		q, err := c.storePending(r, path, t)
		if err != nil {
			return nil, err
		}
		q.base = continued
		q.awaited = p.Awaited
		signed, err := q.finish(ctx, r, p.Dir, func(*filesDatabase) (*bus.IndexStatus, error) { return q.decide(ctx, c.AwaitPackages) })
		if err == nil {
			signed.Left = before.Left(r.Current(), c.Progress.Warnf)
		}
		if redates == maxRedates || !errors.Is(err, ErrRefused) || reason.OfError(err) != bus.CodeLaterDate {
			return signed, err
		}
		// finish has waited for the next second.
		if redates == 0 {
			c.Progress.Warnf("another run or directory has published %v with this Date or a later one, or the policy has changed; retrying", t.Name())
		}
	}
}

// keepPublished completes the evidence of a signed index. It returns a result and [ErrRefused] if that
// lists a package that must not be listed any more. Other failures of this check are warnings: a run
// that changes nothing needs no signer.
func (c *Client) keepPublished(ctx context.Context, path string, t IndexTarget) (*IndexResult, error) {
	x, err := ReadIndex(path)
	if err != nil {
		return nil, err
	}
	if err := c.servePublished(ctx, x, t.Name()); err != nil {
		return nil, err
	}
	within, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	result, err := c.CheckIndex(within, x, t)
	switch {
	case err == nil || ctx.Err() != nil:
		return nil, ctx.Err()
	case result != nil && result.Verdict != nil:
		return result, failure.Advise(err, "clients still get the published index; to remove a package from it without a replacement, pass --remove FILE")
	}
	c.Progress.Warnf("the published index was not checked for withdrawn packages: %v", err)
	return nil, nil
}

// format tells by the packages for whom the repository is, or by what is there. It is empty if
// there is nothing yet.
func (p Publication) format() (policy.IndexFormat, error) {
	var format policy.IndexFormat
	formats := indexformat.All()
	for _, file := range slices.Concat(p.Add, p.Remove) {
		i := slices.IndexFunc(formats, func(f *indexformat.Format) bool { return repository.EndingOf(f, file) != "" })
		if strings.HasSuffix(file, ".dsc") || strings.HasSuffix(file, ".src.tar.gz") {
			return "", failure.Advise(failure.Usagef("%s is a source package, and publish writes no list of sources", file),
				"publish the packages that reprosign submit builds from it; to serve sources too, use reprepro or aptly with its hook")
		}
		if i < 0 {
			var endings []string
			for _, f := range formats {
				endings = append(endings, repository.Endings(f)...)
			}
			return "", failure.New(failure.Usage, &NotPackageError{File: file, endings: endings})
		}
		if own := formats[i].Name; format == "" {
			format = own
		} else if format != own {
			return "", failure.Usagef("packages for %s and for %s are given; publish them in two repositories", format, own)
		}
	}
	for _, f := range formats {
		if format == "" && repository.Find(p.Dir, f.Name) != nil {
			format = f.Name
		}
	}
	return format, nil
}

// change adds and removes packages, and returns the path of the new index; "" if none is needed.
func (c *Client) change(ctx context.Context, r *repository.Repository, p Publication, t IndexTarget, format *indexformat.Format) (string, error) {
	if err := c.changeListing(r, p); err != nil {
		return "", err
	}
	if p.Restore {
		if err := c.restoreFiles(ctx, r, p, t); err != nil {
			return "", err
		}
	}
	if missing := r.Missing(); len(missing) > 0 {
		c.Progress.Warnf("the index lists %s that %s does not contain, or contains with a different size: %s. Clients cannot install such a file; "+
			"get it back from the server with `%s`, or take it out with --remove",
			words.Count(len(missing), "file"), p.Dir, firstOf(missing), Publication{Dir: p.Dir, Name: p.Name}.restoreCommand())
	}
	if c.needsSignature(r.Current(), t, format) {
		r.Renew()
	}
	date, err := c.nextDate(ctx, r, format)
	if err != nil {
		return "", err
	}
	path, err := r.Write(date, t.Index.Validity.Duration())
	if err != nil || !format.ClientsVerifyPackages {
		return path, err
	}
	x, err := ReadIndex(cmp.Or(path, r.Current()))
	if err != nil {
		return "", err
	}
	return path, c.UpdatePackageSignatures(ctx, x, r.Path)
}

// changeListing adds and removes the packages that the publication names.
func (c *Client) changeListing(r *repository.Repository, p Publication) error {
	if p.IsRollback {
		return r.Exchange(p.Remove, p.Add)
	}
	for _, file := range p.Add {
		if err := r.Add(file); err != nil {
			return err
		}
	}
	for _, d := range r.Downgrades() {
		c.Progress.Warnf("%s has a lower version than %s, which it replaces; the signer accepts that only if the admins have allowed the rollback", d.Lower, d.Higher)
	}
	for _, file := range p.Remove {
		if err := r.Remove(file); err != nil {
			return err
		}
	}
	if err := c.dropOldVersions(r, p); err != nil {
		return err
	}
	return c.checkOverlaps(r)
}

// checkOverlaps refuses two files of the same version for the same machines, because a user could not choose
// between them. It also tells a user who expects one version of each package why two versions are listed.
func (c *Client) checkOverlaps(r *repository.Repository) error {
	for _, o := range r.Overlaps() {
		if o.IsSameVersion {
			return failure.Advise(failure.Usagef("%s and %s have the same version, and %s machines would be offered both", o.ForOne, o.ForAll, o.Architecture),
				"build the new file with a higher version; or, to take the package away from the other architectures, pass --remove %s", words.Shell(o.ForAll))
		}
		if r.VersionsKept() == 1 {
			c.Progress.Notef("%s is listed for %s, and %s for architectures without a higher version; --remove takes a file out", o.ForOne, o.Architecture, o.ForAll)
		}
	}
	return nil
}

// closeRepository also reports the removed files that the repository had to keep.
func (c *Client) closeRepository(r *repository.Repository) error {
	for _, warning := range r.Warnings() {
		c.Progress.Warnf("%s", warning)
	}
	return r.Close()
}

// dropOldVersions tells the user of added files that are too old to be listed. A job may name all its packages
// each time, so that is an error only if no added file gets listed.
func (c *Client) dropOldVersions(r *repository.Repository, p Publication) error {
	passedOver := r.DropOldVersions()
	if len(passedOver) == 0 {
		return nil
	}
	err := failure.Usagef("the index keeps the newest %s of each package, so it does not list %s", words.Count(r.VersionsKept(), "version"), firstOf(passedOver))
	if len(passedOver) < len(p.Add) {
		c.Progress.Warnf("%v", err)
		return nil
	}
	return failure.Advise(err, "to list older versions, pass a higher --keep, or --keep all")
}

// needsSignature reports whether the signature or the evidence of a published index, or for pacman
// of its files database, is missing or outdated.
func (c *Client) needsSignature(path string, t IndexTarget, format *indexformat.Format) bool {
	paths := []string{path}
	if format.FilesDatabase {
		dir, name, _ := splitName(path, packagesKind)
		paths = append(paths, dir+name+filesKind)
	}
	return slices.ContainsFunc(paths, func(path string) bool {
		if !osfile.Exists(format.Signatures[0].Path(path)) {
			return true
		}
		bundle, request, err := readEvidence(format.EvidencePath(path))
		if err != nil {
			return true
		}
		// After an interrupted upload, a copy can have the evidence of another index.
		same, err := fileMatches(path, bus.RepositoryFile{SHA256: request.File.SHA256, Size: request.File.Size})
		return err != nil || !same || nameOf(request) != t.Name() || c.outdated(bundle, t.Name(), format) != ""
	})
}

// nextDate returns a date after the date of the published index. It waits until clients accept that date.
func (c *Client) nextDate(ctx context.Context, r *repository.Repository, format *indexformat.Format) (time.Time, error) {
	date := r.NextDate(time.Now())
	switch early := time.Until(date) - maxAhead; {
	case early <= time.Second: // indexes follow each other faster than their dates can
		return date, retry.Sleep(ctx, early)
	case format.Undated: // a clock was wrong, and clients compare no dates
		return time.Now().Truncate(time.Second), nil
	}
	return date, c.poll(ctx, func() (string, error) {
		if time.Until(date) <= maxAhead {
			return "", nil
		}
		return fmt.Sprintf("the next index must have the Date %v or later, which is in the future; check this machine's clock", attest.At(date)), nil
	})
}

// storePending makes the request for a written index, unless the signer could not read it, and stores
// both in the repository.
func (c *Client) storePending(r *repository.Repository, path string, t IndexTarget) (*indexRequest, error) {
	x, err := ReadIndex(path)
	if err != nil {
		return nil, err
	}
	if _, err := x.read(); err != nil {
		return nil, failure.Advise(refusedf("the signer could not read the new index, so nothing is changed: %w", err), "leave out the package, or split the repository if it is too large")
	}
	q, err := c.newIndexRequest(x, t.Name())
	if err != nil {
		return nil, err
	}
	return q, r.Keep(q.submission.Request.Payload)
}

// finish has the pending index signed and publishes it, or discards it if it is refused. After
// any other error it stays pending.
func (q *indexRequest) finish(ctx context.Context, r *repository.Repository, dir string, decide func(*filesDatabase) (*bus.IndexStatus, error)) (*IndexResult, error) {
	var repairing sync.WaitGroup // This examines every package file, so it runs while the signer works.
	repairing.Go(func() { r.RepairModes(q.Progress.Warnf) })
	decided := false
	result, err := q.sign(ctx, func(files *filesDatabase) (*bus.IndexStatus, error) {
		status, err := decide(files)
		decided = status != nil && (status.LogIndex != nil || !refusesPackages(status))
		return status, err
	})
	repairing.Wait()
	if err == nil {
		result.Written = []string{dir}
		return result, r.Publish()
	}
	if result != nil {
		result.Written = nil // clients do not see them
	}
	if !errors.Is(err, ErrRefused) {
		return result, err
	}
	// A decision keeps its date even if it is never signed. Once the clock has passed it, the
	// next index has a later one, and nothing needs to be remembered.
	if kept, _ := r.Pending(); decided {
		if err := retry.Sleep(ctx, min(time.Until(kept.Date), maxAhead)+time.Second); err != nil {
			return result, err
		}
	}
	if failed := r.Discard(); failed != nil {
		return result, failed
	}
	return result, err
}
