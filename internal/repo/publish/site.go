package publish

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// A Site is the place from which clients get a repository: a directory, or a remote such as a bucket or a
// Git branch. It lets a caller check the changes to all indexes before any index is signed.
//
// Call [Site.Check], then [Site.UploadPackages], and then [Site.Publish].
type Site struct {
	// Dir is the directory of the repository. For a remote, it is a temporary copy in which
	// each package is a stand-in, an empty placeholder file, until [Site.Fetch] downloads
	// it.
	Dir string
	// Remote is the address of the remote, or "" for a directory.
	Remote string

	client     *publisher.Client
	signedRPMs signindex.Cache

	// The remaining fields matter only for a remote.
	address remote.Address
	copy    *remote.Copy
	// lastSigned has the request digest of each index's last signed version, read before
	// the download began. Packages are uploaded before their index is signed, so the copy
	// includes the packages of these versions.
	lastSigned map[signindex.Name]attest.Digest
	isRepeat   bool                       // the command has restarted because of another job
	listed     map[string]repoindex.Entry // the files of the next indexes, by path
	willSign   bool                       // Check has found an index that needs a new signature
}

// InDirectory returns the site of the repository in dir.
func InDirectory(c *publisher.Client, dir string) *Site {
	return &Site{Dir: dir, client: withProgress(c, withoutRepeats(c.Progress))}
}

// withProgress returns a copy of c that sends its events to progress.
func withProgress(c *publisher.Client, progress publisher.Progress) *publisher.Client {
	other := *c
	other.Progress = progress
	return &other
}

// isRemote reports whether s is a remote. s may be nil.
func (s *Site) isRemote() bool { return s != nil && s.copy != nil }

// Listing returns the packages that the site serves for the index t. For a remote, it also
// returns the carried packages, which the next index takes over from an index that was
// signed but never uploaded. These depend on together, the indexes that are published along
// with t. together may include t.
func (s *Site) Listing(ctx context.Context, t signindex.Target, together ...signindex.Target) (served, carried []repoindex.Entry, err error) {
	if !s.isRemote() {
		served, err = readServed(t, s.Dir)
		return served, nil, err
	}
	others := signindex.Targets(together).Filter(func(other signindex.Target) bool { return other.Name() != t.Name() })
	runs, err := newRuns(s.client, s.bind(Publication{}), append(signindex.Targets{t}, others...))
	if err != nil {
		return nil, nil, err
	}
	if err := s.findContinuations(ctx, runs); err != nil {
		return nil, nil, err
	}
	return runs[0].continuation.served, runs[0].continuation.carried, nil
}

// bind returns p with its directory and remote set to those of s.
func (s *Site) bind(p Publication) Publication {
	p.Dir = s.Dir
	p.Remote = s.Remote
	p.site = s
	p.signedRPMs = &s.signedRPMs
	return p
}

// readServed returns the entries of the index that is published in dir, or nil if there is
// none. If an apt index repeats the component main under a second name, its twin, the
// repetitions are left out.
func readServed(t signindex.Target, dir string) ([]repoindex.Entry, error) {
	found, isThere := t.FindIn(dir)
	if !isThere {
		return nil, nil
	}
	entries, err := signindex.ReadEntries(found.Current)
	return withTwinAsMain(entries, twinIn(t.Index.Format, found.Current)), err
}

// Fetch downloads the packages with the given base names from a remote into s.Dir, in place of their
// stand-ins. It ignores the names that the remote does not have, and does nothing for a directory.
func (s *Site) Fetch(ctx context.Context, baseNames ...string) error {
	if !s.isRemote() {
		return nil
	}
	isOther := func(file string) bool { return !slices.Contains(baseNames, path.Base(file)) }
	return s.fetch(ctx, slices.DeleteFunc(s.copy.Packages(), isOther))
}

// fetch is like [Site.Fetch], but takes paths in the repository. s may be nil.
func (s *Site) fetch(ctx context.Context, files []string) error {
	if !s.isRemote() {
		return nil
	}
	return s.copy.Fetch(ctx, files...)
}

// isStandIn reports whether file is a package on the remote that has not been downloaded. s
// may be nil.
func (s *Site) isStandIn(file string) bool { return s.isRemote() && s.copy.IsStandIn(file) }

// UploadPackages uploads the new packages that [Site.Check] has found, so that a failed
// upload is noticed before an index is signed. If an index will be signed but no package is
// new, it checks for write access instead. It does nothing for a directory.
func (s *Site) UploadPackages(ctx context.Context) error {
	if !s.isRemote() {
		return nil
	}
	sent, err := s.sendPackages(ctx)
	if err == nil && sent == 0 && s.willSign {
		err = s.copy.CheckWritable(ctx)
	}
	if err == nil || errors.Is(err, remote.ErrChanged) {
		return err
	}
	return fmt.Errorf("nothing was signed: %w", err)
}

// sendPackages uploads the files of s.listed that the remote lacks, and returns their number.
func (s *Site) sendPackages(ctx context.Context) (int, error) {
	defer s.client.Progress.Idle()
	s.client.Progress.Activityf("uploading the new packages to %s", s.Remote)
	digests := make(map[string]attest.Digest, len(s.listed))
	for file, e := range s.listed {
		digests[file] = repodir.ServedSHA256(e)
	}
	return s.copy.UploadPackages(ctx, digests)
}

// Publish gets the index of each change signed, and makes it visible to clients. It passes
// each result to report, and stops at the first error. For a remote, it uploads the indexes
// only after all of them are signed, and reports their results after the upload.
func (s *Site) Publish(ctx context.Context, changes []Publication, report func(*signindex.Result) error) error {
	if !s.isRemote() {
		return s.publishInDirectory(ctx, changes, report)
	}
	runs, err := s.planRuns(ctx, changes)
	if err != nil {
		return err
	}
	scratch := &scratchDirectory{}
	defer scratch.remove()
	for _, run := range runs {
		// With true, the packages are checked now, before any index is signed.
		if err := run.prepareFiles(ctx, scratch, true); err != nil {
			return err
		}
	}
	return s.signAndUpload(ctx, runs, report)
}

func (s *Site) publishInDirectory(ctx context.Context, changes []Publication, report func(*signindex.Result) error) error {
	for _, p := range changes {
		p.Dir = s.Dir
		if err := All(ctx, s.client, p, report); err != nil {
			return err
		}
	}
	return nil
}

// reportAll passes each result to report, and returns all errors.
func reportAll(results []*signindex.Result, report func(*signindex.Result) error) error {
	var errs []error
	for _, result := range results {
		errs = append(errs, report(result))
	}
	return errors.Join(errs...)
}

// withoutRepeats returns a Progress that passes each note, hint and warning to p only once.
// Messages would repeat because the indexes of one repository share some, and because a
// publication to a remote writes each index twice, for the check and for the signature.
func withoutRepeats(p publisher.Progress) publisher.Progress {
	if p == nil {
		return nil
	}
	var sent sync.Map
	return func(e publisher.Event) {
		if e.Kind == publisher.Note || e.Kind == publisher.Hint || e.Kind == publisher.Warning {
			if _, wasSent := sent.LoadOrStore(e, true); wasSent {
				return
			}
		}
		p(e)
	}
}

// withRemoteName returns a Progress that replaces copyDir with remote in the text of each
// event, and passes the event to p. remote is the address of a repository in a bucket or a
// Git branch, and copyDir is its temporary local copy.
func withRemoteName(p publisher.Progress, copyDir, remote string) publisher.Progress {
	if p == nil {
		return nil
	}
	return func(e publisher.Event) {
		e.Text = strings.ReplaceAll(e.Text, copyDir, remote)
		p(e)
	}
}
