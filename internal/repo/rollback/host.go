package rollback

import (
	"context"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/served"
)

// readHost sets x.facts.Host if the site shows what clients get. An index can be signed but never
// uploaded, and a restore can lose one that was served. Any other site is required to have the
// last signed index.
func (x *indexRollback) readHost(ctx context.Context) error {
	if !x.publishes() || !x.served.IsWitness {
		return nil
	}
	names, err := baseNamesBelow(x.place().Dir)
	if err != nil {
		return err
	}
	host := &history.Host{
		Served:   x.facts.knownFilesOf(x.served.Served.Entries()),
		Carried:  x.facts.knownFilesOf(x.served.Carried),
		Packages: map[attest.Digest]bool{},
		Evidence: map[attest.Digest]bool{},
	}
	for _, s := range x.facts.Spans {
		evidence := filepath.FromSlash(evidencelayout.EvidencePath(x.index.Suite.Name, s.SHA256))
		host.Packages[s.SHA256] = names[s.FileName]
		host.Evidence[s.SHA256] = osfile.Exists(filepath.Join(x.place().Dir, evidence))
	}
	x.facts.Host = host
	// Also read the releases and withdrawals of the site's files. The server's history of
	// this index can lack some, for example if only the other index was signed with their
	// release.
	return x.facts.readFiles(ctx, digestsOf(slices.Concat(host.Served, host.Carried)))
}

// readHostRecord sets x.host. The record serves only for advice, so a failure stops nothing.
func (x *indexRollback) readHostRecord(ctx context.Context) {
	var err error
	if x.host, err = x.conn.HostRecord(ctx, x.publisher.Name, x.facts.index); err != nil {
		x.Warn("cannot tell whether clients get the last signed %v: %v", x.index.Name(), err)
	}
}

// knownRemote returns the remote to which the last signed index was sent, or "".
func (x *indexRollback) knownRemote() string { return words.Plain(served.RemoteOf(x.host)) }

// namesOnlyUnservedVersions reports whether each request has the form NAME=VERSION, and the rollback would take
// no file away from the served indexes.
func (r *rollback) namesOnlyUnservedVersions() bool {
	lacksBadVersion := func(q history.Request) bool { return q.Version == "" || q.File != nil }
	if slices.ContainsFunc(r.requests, lacksBadVersion) {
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
