package rollback

import (
	"context"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// readHost sets x.facts.Host to the state of the remote, the bucket or Git branch that
// serves the repository. An index can be signed but never uploaded, so only the remote
// shows what clients have seen. readHost does nothing without a remote, because a local
// directory is required to have the last signed index.
func (x *indexRollback) readHost(ctx context.Context) error {
	if x.Remote == "" {
		return nil
	}
	var others []signindex.Target
	for _, other := range x.without(x) {
		others = append(others, other.index)
	}
	// carried are the packages that the next index takes over from an index that was signed
	// but never uploaded.
	served, carried, err := x.site.Listing(ctx, x.index, others...)
	if err != nil {
		return err
	}
	names, err := baseNamesBelow(x.site.Dir)
	if err != nil {
		return err
	}
	host := &history.Host{
		Served:   x.facts.knownFilesOf(served),
		Carried:  x.facts.knownFilesOf(carried),
		Packages: map[attest.Digest]bool{},
		Evidence: map[attest.Digest]bool{},
	}
	for _, s := range x.facts.Spans {
		evidence := filepath.FromSlash(evidencelayout.EvidencePath(x.index.Suite.Name, s.SHA256))
		host.Packages[s.SHA256] = names[s.FileName]
		host.Evidence[s.SHA256] = osfile.Exists(filepath.Join(x.site.Dir, evidence))
	}
	x.facts.Host = host
	// Also read the releases and withdrawals of the remote's files. The server's history of
	// this index can lack some, for example if only the other index was signed with their
	// release.
	return x.facts.readFiles(ctx, digestsOf(slices.Concat(host.Served, host.Carried)))
}

// namesOnlyUnservedVersions reports whether each request has the form NAME=VERSION, and the rollback would take
// no file away from the remote's indexes.
func (r *rollback) namesOnlyUnservedVersions() bool {
	lacksBadVersion := func(q history.Request) bool { return q.Version == "" || q.File != nil }
	if r.Remote == "" || slices.ContainsFunc(r.requests, lacksBadVersion) {
		return false
	}
	plans, err := history.Choose(r.histories(), r.requests...)
	// A refusal counts as false here. The final choice of the plan reports it.
	return err == nil && !slices.ContainsFunc(plans, (*history.Plan).ChangesIndex)
}

// knownFilesOf returns the files of those entries whose package name occurs in the index's
// history.
func (f *rollbackFacts) knownFilesOf(entries []repoindex.Entry) []history.File {
	isKnown := map[string]bool{}
	for _, s := range f.Spans {
		isKnown[s.Name] = true
	}
	var files []history.File
	for _, e := range entries {
		if isKnown[e.Name] {
			files = appendNew(files, indexrecord.FileOf(e))
		}
	}
	return files
}

// baseNamesBelow returns the set of the base names of dir and of all files and directories
// below it.
func baseNamesBelow(dir string) (map[string]bool, error) {
	names := map[string]bool{}
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		names[filepath.Base(path)] = true
		return err
	})
	return names, err
}
