package publish

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// keepOnRemote is the value of --keep for a new repository on a remote. It leaves users some versions to
// choose from, and keeps the site at a bounded size.
const keepOnRemote = "5"

// planRuns returns a run ([publishRun]), the publication of one index, for each index that
// the changes concern. On a remote (a bucket or a Git branch), it also finds each run's
// [continuation], the packages that the next index takes over, and leaves out the runs that
// have nothing to publish.
func (s *Site) planRuns(ctx context.Context, changes []Publication) ([]*publishRun, error) {
	var runs []*publishRun
	for _, p := range changes {
		some, err := s.planChange(s.bind(p))
		if err != nil {
			return nil, err
		}
		runs = append(runs, some...)
	}
	if !s.isRemote() {
		return runs, nil
	}
	if err := s.findContinuations(ctx, runs); err != nil {
		return nil, err
	}
	runs = slices.DeleteFunc(runs, (*publishRun).hasNothingToPublish)
	chooseKeep(runs)
	return runs, nil
}

// planChange returns the runs for p. On a remote, unless p names an index, it adds a run
// for the sibling index (apt or rpm) that [Site.findSibling] finds, so that a job with only
// debs also delivers the rpms of a job that crashed.
func (s *Site) planChange(p Publication) ([]*publishRun, error) {
	if !s.isRemote() || p.Name.Index != "" {
		return planRuns(s.client, p)
	}
	targets, err := s.chooseTargets(p)
	if err != nil {
		return nil, err
	}
	if sibling, found := s.findSibling(targets[0], p.Restore); found && len(targets) == 1 {
		targets = append(targets, sibling)
	}
	return newRuns(s.client, p, targets)
}

// chooseTargets is like [chooseTargets], except that a publication without files
// concerns all indexes of the repository, even if the remote has lost them.
func (s *Site) chooseTargets(p Publication) ([]signindex.Target, error) {
	if len(p.Add)+len(p.Remove) == 0 {
		return signindex.Find(s.client, p.Name, s.Dir)
	}
	return chooseTargets(s.client, p)
}

// findSibling returns the index that shares the remote with t, and serves the same suite in
// another format. The remote must have that index or at least its packages, unless
// isRestore is true. It returns false unless exactly one index qualifies.
func (s *Site) findSibling(t signindex.Target, isRestore bool) (signindex.Target, bool) {
	candidates := signindex.TargetsOf(&s.client.Policy.Policy, "").RequestableBy(s.client.Name).Filter(t.CanShareDirectoryWith)
	candidates = candidates.Filter(func(other signindex.Target) bool {
		// If the remote has an index of that format, it must be this very index.
		if repodir.Find(s.Dir, other.Index.Format) != nil {
			return other.IsIn(s.Dir)
		}
		return isRestore || len(poolFilesIn(other, s.Dir)) > 0
	})
	if len(candidates) != 1 {
		return signindex.Target{}, false
	}
	return candidates[0], true
}

// hasNothingToPublish reports whether the run would start an empty repository on a remote.
func (run *publishRun) hasNothingToPublish() bool {
	p := run.request
	c := run.continuation
	return !c.isServed && !p.Restore && len(c.carried)+len(p.Add)+len(p.Remove) == 0
}

// chooseKeep sets the number of versions to keep for each new apt or rpm index, unless the
// user has passed --keep. If one of runs continues a served index, it copies the number
// from that index, so that all clients are offered the same versions.
func chooseKeep(runs []*publishRun) {
	keep := deb822.Field{Name: indexrecord.KeepField, Value: keepOnRemote}
	for _, run := range runs {
		if run.continuation.isServed {
			keep.Value = run.continuation.keep
		}
	}
	for _, run := range runs {
		p := &run.request
		isNew := !run.continuation.isServed && !p.Restore
		if isNew && run.format.ManyVersions && p.Keep == "" {
			p.fields = append(p.fields, keep)
		}
	}
}

// fetchSamePaths downloads the remote's files at the paths that the run's packages will
// get. The repository compares them with the new files, because the bytes at a path must
// never change. For a restore it downloads all packages. It does nothing for a directory.
func (run *publishRun) fetchSamePaths(ctx context.Context) error {
	site := run.request.site
	if !site.isRemote() {
		return nil
	}
	if run.request.Restore {
		return site.fetch(ctx, site.copy.Packages()) // A restore checks every file.
	}
	var files []string
	for _, added := range run.request.Add {
		p, err := run.target.ReadPackage(added)
		if err != nil {
			continue // The run reports this error when it adds the file.
		}
		files = append(files, p.Entry.File)
	}
	return site.fetch(ctx, files)
}
