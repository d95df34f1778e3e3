package publish

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// maxStarts is how often a command begins on a remote. A single concurrent job can cause three
// restarts: by getting its apt index signed, by getting its rpm index signed, and by its upload.
const maxStarts = 10

// remoteSite is the [Site] for a repository in a bucket or on a Git branch. Indexes are published
// in a temporary copy, and clients get all of them with one upload at the end.
//
// Any job may have written to the remote, and may still be running. So the next index continues
// whatever the remote serves, and the command starts again if another job interferes.
type remoteSite struct {
	client  *publisher.Client
	change  Change
	show    func(*signindex.Result) error
	address remote.Address
	temp    string // holds the copy
	starts  int
	pauses  retry.Pauses

	remoteStart
}

// remoteStart is the state that each start of the command has anew.
type remoteStart struct {
	copy *remote.Copy
	// lastSigned has the request of each index's last signed version, read before the download
	// began. Packages are uploaded before their index is signed, so the copy includes the
	// packages of these versions.
	lastSigned map[signindex.Name]attest.Digest
	listed     map[string]repoindex.Entry // the files of the next indexes, by path
	isWritable bool                       // a write has succeeded
	results    []*signindex.Result        // of the indexes that wait for the upload
}

func openRemote(c *publisher.Client, change Change, show func(*signindex.Result) error) (Site, error) {
	address, err := remote.Parse(change.Remote)
	if err != nil {
		return nil, err
	}
	address.Timeout = c.RemoteTimeout
	temp, err := os.MkdirTemp("", "reprosign-site-")
	if err != nil {
		return nil, err
	}
	r := &remoteSite{client: c, change: change, show: show, address: address, temp: temp, pauses: retry.Pauses{First: time.Second / 2, Longest: 30 * time.Second}}
	if progress, place := c.Progress, r.Place(); progress != nil {
		c.Progress = func(e publisher.Event) { // The user does not know the copy.
			e.Text = strings.ReplaceAll(e.Text, place.Dir, place.Remote)
			progress(e)
		}
	}
	return r, nil
}

func (r *remoteSite) Place() Place {
	return Place{Dir: filepath.Join(r.temp, "copy"), Remote: r.address.String()}
}

func (r *remoteSite) publisher() *publisher.Client { return r.client }

// Load downloads the remote without its packages.
func (r *remoteSite) Load(ctx context.Context) error {
	r.closeCopy()
	r.starts++
	r.remoteStart = remoteStart{lastSigned: map[signindex.Name]attest.Digest{}, listed: map[string]repoindex.Entry{}}

	// The remote's indexes are not known yet, so ask about all that the publisher may request.
	targets, err := signindex.AllowedIndexes(r.client, "", signindex.Name{})
	if err != nil {
		return err
	}
	for _, t := range targets {
		last, err := signindex.LastStatus(ctx, r.client, t.Name())
		if err != nil {
			return err
		}
		if last != nil {
			r.lastSigned[t.Name()] = last.Request
		}
	}

	if err := os.RemoveAll(r.Place().Dir); err != nil { // The previous start has left its copy.
		return err
	}
	defer r.client.Progress.Idle()
	r.client.Progress.Activityf("downloading the indexes of %v", r.address)
	r.copy, err = remote.DownloadIndexes(ctx, r.address, r.Place().Dir)
	return err
}

// Restart starts again after [remote.ErrChanged], up to maxStarts times and until the deadline.
func (r *remoteSite) Restart(ctx context.Context, outcome error) (again bool, _ error) {
	if !errors.Is(outcome, remote.ErrChanged) {
		return false, outcome
	}
	if r.starts == maxStarts || !time.Now().Before(r.client.Deadline) {
		return false, failure.Advise(failure.Newf(failure.Timeout, "other jobs keep changing the repository: %v", outcome),
			"run the command again when they have ended")
	}
	r.client.Progress.Notef("starting again: %v", outcome)
	err := r.client.Clock.Sleep(ctx, r.pauses.Next())
	return err == nil, err
}

func (r *remoteSite) Close() {
	r.closeCopy()
	_ = os.RemoveAll(r.temp) // The remote has everything that matters.
}

func (r *remoteSite) closeCopy() {
	if r.copy != nil {
		_ = r.copy.Close() // It only deletes temporary files.
	}
}

// chooseTargets also returns the index that shares the remote with the chosen one, so that a job
// with only debs delivers the rpms of a job that has died. Without files, it returns all indexes
// of the repository, even if the remote has lost them.
func (r *remoteSite) chooseTargets(change Change) (targets []signindex.Target, err error) {
	if files, _ := change.withoutCopies(); len(files.Add)+len(files.Remove) == 0 && change.Name.Index == "" {
		targets, err = signindex.Find(r.client, change.Name, r.Place().Dir)
	} else {
		targets, err = targetsOfFiles(r.client, r.Place(), change)
	}
	if err != nil || len(targets) > 1 || change.Name.Index != "" {
		return targets, err
	}

	dir := r.Place().Dir
	siblings := signindex.TargetsOf(&r.client.Policy.Policy, "").RequestableBy(r.client.Name).Filter(targets[0].CanShareDirectoryWith)
	siblings = siblings.Filter(func(other signindex.Target) bool {
		// If the remote has an index of that format, it must be this very index.
		if repodir.Find(dir, other.Index.Format) != nil {
			return other.IsIn(dir)
		}
		return change.Restore || len(poolFilesIn(other, dir)) > 0
	})
	if len(siblings) == 1 {
		targets = append(targets, siblings[0])
	}
	return targets, nil
}

// poolFilesIn returns the paths of the index's packages in dir, whether or not they are listed.
func poolFilesIn(t signindex.Target, dir string) []string {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return nil
	}
	return repodir.PoolFiles(dir, format.Name, t.PublishedAs(format))
}

// open treats a damaged index as missing, because an interrupted upload can leave parts of one.
func (r *remoteSite) open(_ context.Context, t signindex.Target, name string) (*repodir.Repository, error) {
	return repodir.OpenToRestore(r.Place().Dir, t.Index.Format, name)
}

func (r *remoteSite) standIns() []string {
	return slices.DeleteFunc(r.copy.Packages(), func(file string) bool { return !r.copy.IsStandIn(file) })
}

func (r *remoteSite) Fetch(ctx context.Context, files []string) error {
	return r.copy.Fetch(ctx, files...)
}

// A site on GitHub Pages may have 1 GB. The warning comes early enough to leave room for
// the indexes, the evidence, and the files that wait to be pruned.
const (
	megabyte       = 1_000_000
	warnedSiteSize = 700 * megabyte
)

// stage moves the new packages into the copy, because they are uploaded before their index.
func (r *remoteSite) stage(repo *repodir.Repository) error {
	entries, err := repo.Packages()
	if err != nil {
		return err
	}
	for _, e := range entries {
		r.listed[e.File] = e
	}
	return repo.StoreAdded()
}

// uploadPackages proves the right to write even if no package is new, because an index that is
// signed but never served makes work for the next job.
func (r *remoteSite) uploadPackages(ctx context.Context) error {
	isFirst := !r.isWritable
	err := r.sendPackages(ctx)
	if err == nil && !r.isWritable {
		err = r.copy.CheckWritable(ctx)
		r.isWritable = err == nil
	}
	if err != nil && isFirst && !errors.Is(err, remote.ErrChanged) {
		return fmt.Errorf("nothing was signed: %w", err)
	}
	return err
}

// sendPackages uploads the staged packages that the remote lacks. It first warns if they come
// near the size that GitHub Pages serves.
func (r *remoteSite) sendPackages(ctx context.Context) error {
	progress := r.client.Progress
	digests := make(map[string]attest.Digest, len(r.listed))
	var size int64
	for file, e := range r.listed {
		digests[file] = repodir.ServedSHA256(e)
		size += e.Size
	}
	if size >= warnedSiteSize && r.address.IsBranch() {
		progress.Warnf("the listed packages have %d MB, and GitHub Pages serves at most 1000 MB; list fewer versions with --keep, or move to a bucket", size/megabyte)
	}
	defer progress.Idle()
	progress.Activityf("uploading the new packages to %v", r.address)
	sent, err := r.copy.UploadPackages(ctx, digests)
	r.isWritable = r.isWritable || sent > 0
	return err
}

// Announce tells the server that the index of request is going to be uploaded.
func (r *remoteSite) Announce(ctx context.Context, n signindex.Name, request attest.Digest) {
	r.reportUpload(ctx, bus.Upload{Index: bus.IndexName(n), Request: request})
}

// reportUpload sends u to the server. The record serves only for advice, so a failure does not
// stop the publication.
func (r *remoteSite) reportUpload(ctx context.Context, u bus.Upload) {
	u.Remote = served.SafeAddress(r.address.String())
	if err := r.client.Conn.ReportUpload(ctx, r.client.Name, u); err != nil && ctx.Err() == nil {
		r.client.Progress.Warnf("reprosign doctor may be wrong about what %v serves, because the server was not told: %v", r.address, err)
	}
}

// report holds back the result of a signed index until it is uploaded.
func (r *remoteSite) report(result *signindex.Result) error {
	if result.Written == nil {
		return r.show(result)
	}
	r.results = append(r.results, result)
	return nil
}

func (r *remoteSite) deliver(ctx context.Context, p *Plan) error {
	if err := r.sendPackages(ctx); err != nil { // An index that stays may get a lost file back.
		return err
	}
	r.client.Progress.Activityf("uploading the indexes to %v", r.address)
	_, err := r.copy.Upload(ctx)
	r.client.Progress.Idle()
	if err != nil {
		return err
	}
	var errs []error
	for _, result := range r.results {
		errs = append(errs, r.show(result))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}

	// If two jobs upload to a bucket at the same time, it can end up with a mix of their files,
	// or with the earlier index. A branch accepts only one of two concurrent pushes.
	if err := r.copy.ReadBack(ctx); err != nil {
		return err
	}
	for _, s := range p.Steps {
		err := s.readSite()
		if err == nil {
			err = s.compare(ctx)
		}
		switch {
		case err != nil:
			return fmt.Errorf("the index is uploaded, but was not compared with the last signed index: %w", err)
		case s.Standing == served.Current:
			r.reportUpload(ctx, bus.Upload{Index: bus.IndexName(s.Name()), Request: s.Last.Request, HasArrived: true})
		case s.Standing != served.Ahead && !r.address.IsBranch():
			return signindex.ErrOvertaken(s.Name())
		}
	}
	return nil
}
