package publish

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// A continuation is the content of the next index on a remote (a bucket or a Git branch)
// before a run applies its own changes: the served files and the carried files, without the
// withdrawn files. A run publishes one index. A carried file is a package that another job
// has uploaded, but that the served index does not list.
//
// The last signed index can differ from the served index, because its job has crashed or is
// still running, or because it was requested with a stolen key. Every job uploads its
// packages before it requests a signature. A file that only the last signed index lists is
// therefore carried over if the remote has it, which proves that somebody with write access
// to the remote wanted it. There is no such proof for that index's header fields, or for
// its removal of packages, so only --restore adopts these changes.
type continuation struct {
	isServed bool // the remote has a readable index
	served   []repoindex.Entry
	keep     string // the served index's value of --keep; "" if it was never set

	unserved *signindex.Signed // the last signed index; nil if the remote serves it, or if there is none
	carried  []repoindex.Entry // unlisted files on the remote that the next index takes over
	ignored  []repoindex.Entry // files that only unserved lists, and that are not carried over

	withdrawn map[attest.Digest]evidencelayout.Withdrawn
}

// findContinuations sets the continuation of each run.
func (s *Site) findContinuations(ctx context.Context, runs []*publishRun) error {
	for _, run := range runs {
		if err := run.findContinuation(ctx); err != nil {
			return err
		}
	}
	// A repository can have an apt and an rpm index. A job that died between their two
	// signatures has left a release in only one signed index.
	for _, run := range runs {
		for _, other := range runs {
			if other == run {
				continue
			}
			if err := run.carryRestOfReleases(ctx, other.continuation.carried); err != nil {
				return err
			}
		}
	}
	return findWithdrawn(ctx, runs)
}

// findContinuation sets run.continuation by comparing the served index with the last signed
// index. If no index was ever signed, it turns off --restore for the run.
func (run *publishRun) findContinuation(ctx context.Context) error {
	run.continuation = &continuation{}
	servedPath, err := run.readServed(ctx)
	if err != nil {
		return err
	}
	last, err := run.lastStatusAsDownloaded(ctx)
	if err != nil {
		return err
	}
	if last == nil {
		run.request.Restore = false // A job passes the same flags for all indexes, even for a new one.
		return nil
	}
	if run.continuation.isServed {
		err := run.newBase(servedPath).checkHasLast(ctx, last)
		// A nil error means that the remote serves the last signed index, so nothing needs
		// to be carried over.
		if !errors.Is(err, ErrStale) {
			return err
		}
		// The remote serves another repository's index. Replace it only with --supersede or
		// --restore.
		if errors.Is(err, ErrWrongPlace) && !run.request.mayReplace() {
			return err
		}
	}
	run.continuation.unserved, err = signindex.DownloadSigned(ctx, run.Client, run.target, last.Request)
	// --supersede ignores the last signed index, and --restore adopts all of it, so neither
	// carries single files over.
	if err != nil || run.request.Supersede || run.request.Restore {
		return err
	}
	return run.findCarried(ctx)
}

// readServed records the content of the served index in run.continuation, and returns the
// path of the index, or "" if there is none. It opens the repository, which repairs the
// effects of an interrupted upload in the local copy.
func (run *publishRun) readServed(ctx context.Context) (index string, err error) {
	r, _, err := run.open(ctx)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	c := run.continuation
	c.isServed = osfile.Exists(r.Base())
	if !c.isServed {
		return "", nil
	}
	c.keep = r.Field(indexrecord.KeepField)
	c.served, err = r.Packages()
	return r.Base(), err
}

// lastStatusAsDownloaded returns the status of the last signed version of the run's index,
// or nil if there is none. It fails with [remote.ErrChanged] if that version was signed
// after the download began, because the copy may lack its packages.
func (run *publishRun) lastStatusAsDownloaded(ctx context.Context) (*bus.IndexStatus, error) {
	name := run.target.Name()
	last, err := signindex.LastStatus(ctx, run.Client, name)
	if err != nil {
		return nil, err
	}
	if last != nil && last.Request != run.request.site.lastSigned[name] {
		return nil, signindex.ErrOvertaken(name)
	}
	return last, nil
}

// findCarried sorts the files that only the last signed index lists into carried and
// ignored files. If that index fails verification, it only warns.
func (run *publishRun) findCarried(ctx context.Context) error {
	c := run.continuation
	_, err := signindex.VerifySigned(ctx, run.Client, c.unserved)
	if errors.Is(err, evidence.ErrNotVerified) { // Its publisher's key may be declared stolen.
		run.Progress.Warnf("nothing is taken over from an index that %s does not serve: %v", run.request.place(), err)
		return nil
	}
	if err != nil {
		return err
	}
	isServed := filesOfEntries(c.served)
	isSigned := filesOfEntries(c.unserved.Packages)
	candidates := slices.DeleteFunc(poolFilesIn(run.target, run.request.Dir), func(file string) bool { return isServed[file] || !isSigned[file] })
	onRemote, err := run.readRemotePackages(ctx, candidates)
	if err != nil {
		return err
	}
	for _, e := range c.unserved.Packages {
		remoteEntry, isOnRemote := onRemote[e.File]
		switch {
		case isServed[e.File]: // A served file is neither carried nor ignored.
		case isOnRemote && repodir.ServedSHA256(remoteEntry) == repodir.ServedSHA256(e):
			c.carried = append(c.carried, remoteEntry)
		default:
			c.ignored = append(c.ignored, e)
		}
	}
	return nil
}

// carryRestOfReleases completes the releases that another index carries over. others holds
// the carried files of that index. The remote's unlisted packages from the same releases
// are added to the run's carried files.
func (run *publishRun) carryRestOfReleases(ctx context.Context, others []repoindex.Entry) error {
	if len(others) == 0 {
		return nil
	}
	built, err := run.findFilesBuiltWith(ctx, others)
	if err != nil {
		return publisher.AdviseRetry(fmt.Errorf("looking for the releases of a job that has not finished: %w", err))
	}
	c := run.continuation
	isListed := filesOfEntries(slices.Concat(c.served, c.carried))
	candidates := slices.DeleteFunc(poolFilesIn(run.target, run.request.Dir), func(file string) bool {
		_, isBuilt := built[path.Base(file)]
		return isListed[file] || !isBuilt
	})
	onRemote, err := run.readRemotePackages(ctx, candidates)
	if err != nil {
		return err
	}
	for _, file := range candidates {
		if e, isOnRemote := onRemote[file]; isOnRemote && e.SHA256 == built[path.Base(file)] {
			c.carried = append(c.carried, e)
		}
	}
	return nil
}

// findFilesBuiltWith returns the digests of all files of the entries' releases, by base name.
func (run *publishRun) findFilesBuiltWith(ctx context.Context, entries []repoindex.Entry) (map[string]attest.Digest, error) {
	suites := append([]string{run.target.Suite.Name}, run.target.Index.Also...)
	built := map[string]attest.Digest{}
	isRead := map[attest.Digest]bool{}
	for _, e := range entries {
		decisions, err := run.Conn.FileDecisions(ctx, suites, []attest.Digest{e.SHA256})
		if err != nil {
			return nil, err
		}
		for _, d := range decisions {
			if isRead[d.Release] {
				continue
			}
			isRead[d.Release] = true
			reply, err := run.Conn.Status(ctx, bus.StatusRequest{Release: d.Release})
			if err != nil {
				return nil, err
			}
			if reply.Release == nil {
				continue
			}
			for _, a := range reply.Release.Artifacts {
				built[artifactname.Short(a.Name)] = a.SHA256
			}
		}
	}
	return built, nil
}

// readRemotePackages downloads files from the remote, and returns their entries by path. It
// omits a file that is not a package, or that the repository would store under another
// path.
func (run *publishRun) readRemotePackages(ctx context.Context, files []string) (map[string]repoindex.Entry, error) {
	if err := run.request.site.fetch(ctx, files); err != nil {
		return nil, err
	}
	entries := map[string]repoindex.Entry{}
	for _, file := range files {
		p, err := run.target.ReadPackage(filepath.Join(run.request.Dir, filepath.FromSlash(file)))
		if err == nil && p.Entry.File == file {
			entries[file] = p.Entry
		}
	}
	return entries, nil
}

func filesOfEntries(entries []repoindex.Entry) map[string]bool {
	files := make(map[string]bool, len(entries))
	for _, e := range entries {
		files[e.File] = true
	}
	return files
}
