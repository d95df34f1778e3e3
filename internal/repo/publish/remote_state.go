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
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// completeState reads the carried and the withdrawn packages of each index.
func (r *remoteSite) completeState(ctx context.Context, s *State) error {
	for _, x := range s.Indexes {
		x.IsWitness = true
		switch {
		case x.Last.IsSigned && x.Last.Request != r.lastSigned[x.Name()]: // The copy may lack its packages.
			return signindex.ErrOvertaken(x.Name())
		case x.signedFault != nil && (x.Signed == nil || !errors.Is(x.signedFault, evidence.ErrNotVerified)):
			return x.signedFault
		}
		if err := r.findCarried(ctx, x); err != nil {
			return err
		}
	}
	// A job that died between the signatures of an apt and an rpm index has left a release in
	// only one signed index.
	for _, x := range s.Indexes {
		for _, other := range s.Indexes {
			if other == x {
				continue
			}
			if err := x.carryRestOfReleases(ctx, other.Carried); err != nil {
				return err
			}
		}
	}
	return findWithdrawn(ctx, s.Indexes)
}

// findCarried sorts the files that only the last signed index lists into x.Carried and x.Ignored.
//
// That index may belong to a job that has died or is still running, or it was requested with a
// stolen key. Every job uploads its packages before it requests a signature. So a file is
// carried over if the remote has it, which proves that somebody with write access wanted it.
// There is no such proof for the fields of that index, or for its removals, so only --restore
// adopts these.
func (r *remoteSite) findCarried(ctx context.Context, x *IndexState) error {
	x.Carried = nil
	x.Ignored = nil
	// --supersede ignores the last signed index, and --restore adopts all of it.
	if x.Signed == nil || x.signedFault != nil || x.Standing == served.Ahead || r.change.mayReplace() {
		return nil //nolint:nilerr // The plan warns of an index that fails verification.
	}
	isServed := filesOfEntries(x.Served.Entries())
	isSigned := filesOfEntries(x.Signed.Packages)
	candidates := slices.DeleteFunc(poolFilesIn(x.Target, r.Place().Dir), func(file string) bool { return isServed[file] || !isSigned[file] })
	onRemote, err := x.readStored(ctx, candidates)
	if err != nil {
		return err
	}
	for _, e := range x.Signed.Packages {
		stored, isOnRemote := onRemote[e.File]
		switch {
		case isServed[e.File]:
		case isOnRemote && repodir.ServedSHA256(stored) == repodir.ServedSHA256(e):
			x.Carried = append(x.Carried, stored)
		default:
			x.Ignored = append(x.Ignored, e)
		}
	}
	return nil
}

// carryRestOfReleases completes the releases that another index carries over. others holds
// the carried files of that index. The remote's unlisted packages from the same releases
// are added to x.Carried.
func (x *IndexState) carryRestOfReleases(ctx context.Context, others []repoindex.Entry) error {
	if len(others) == 0 {
		return nil
	}
	built, err := x.findFilesBuiltWith(ctx, others)
	if err != nil {
		return publisher.AdviseRetry(fmt.Errorf("looking for the releases of a job that has not finished: %w", err))
	}
	isListed := filesOfEntries(slices.Concat(x.Served.Entries(), x.Carried))
	candidates := slices.DeleteFunc(poolFilesIn(x.Target, x.site.Place().Dir), func(file string) bool {
		_, isBuilt := built[path.Base(file)]
		return isListed[file] || !isBuilt
	})
	onRemote, err := x.readStored(ctx, candidates)
	if err != nil {
		return err
	}
	for _, file := range candidates {
		if e, isOnRemote := onRemote[file]; isOnRemote && e.SHA256 == built[path.Base(file)] {
			x.Carried = append(x.Carried, e)
		}
	}
	return nil
}

// findFilesBuiltWith returns the digests of all files of the entries' releases, by base name.
func (x *IndexState) findFilesBuiltWith(ctx context.Context, entries []repoindex.Entry) (map[string]attest.Digest, error) {
	built := map[string]attest.Digest{}
	isRead := map[attest.Digest]bool{}
	for _, e := range entries {
		decisions, err := x.findDecisions(ctx, e.SHA256)
		if err != nil {
			return nil, err
		}
		for _, d := range decisions {
			if isRead[d.Release] {
				continue
			}
			isRead[d.Release] = true
			reply, err := x.client.Conn.Status(ctx, bus.StatusRequest{Release: d.Release})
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

// readStored downloads files from the remote, and returns their entries by path. It
// omits a file that is not a package, or that the repository would store under another
// path.
func (x *IndexState) readStored(ctx context.Context, files []string) (map[string]repoindex.Entry, error) {
	if err := x.site.Fetch(ctx, files); err != nil {
		return nil, err
	}
	entries := map[string]repoindex.Entry{}
	for _, file := range files {
		p, err := x.ReadPackage(filepath.Join(x.site.Place().Dir, filepath.FromSlash(file)))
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

// findWithdrawn sets Withdrawn in each of indexes, and takes the withdrawn files out of Carried
// and Ignored.
func findWithdrawn(ctx context.Context, indexes []*IndexState) error {
	// First look up the withdrawals for each index, and collect those of all indexes by
	// package name.
	byPackage := map[string]map[attest.Digest]evidencelayout.Withdrawn{}
	for _, x := range indexes {
		if err := x.readWithdrawn(ctx); err != nil {
			return err
		}
		for _, e := range slices.Concat(x.Served.Entries(), x.Carried, x.Signed.Entries()) {
			if !x.isWithdrawn(e) {
				continue
			}
			if byPackage[e.Name] == nil {
				byPackage[e.Name] = map[attest.Digest]evidencelayout.Withdrawn{}
			}
			byPackage[e.Name][e.SHA256] = x.Withdrawn[e.SHA256]
		}
	}

	// Then extend them to the rest of each release, which may be in another index.
	for _, x := range indexes {
		for _, e := range slices.Concat(x.Served.Entries(), x.Carried) {
			if err := x.extendWithdrawal(ctx, e, byPackage[e.Name]); err != nil {
				return publisher.AdviseRetry(fmt.Errorf("looking for a rollback that has not finished: %w", err))
			}
		}
		x.Carried = slices.DeleteFunc(x.Carried, x.isWithdrawn)
		x.Ignored = slices.DeleteFunc(x.Ignored, x.isWithdrawn)
	}
	return nil
}

// extendWithdrawal records e as withdrawn if its release is withdrawn and contains a file
// in sameName. sameName holds the withdrawals of the files with e's package name, in all
// indexes.
//
// A rollback withdraws the release first, and then its files one by one. If it crashes in
// between, the next job could otherwise remove the release's rpm but keep its deb.
func (x *IndexState) extendWithdrawal(ctx context.Context, e repoindex.Entry, sameName map[attest.Digest]evidencelayout.Withdrawn) error {
	if len(sameName) == 0 || x.isWithdrawn(e) {
		return nil
	}
	decisions, err := x.findDecisions(ctx, e.SHA256)
	if err != nil || len(decisions) == 0 {
		return err
	}
	reply, err := x.client.Conn.Status(ctx, bus.StatusRequest{Release: decisions[0].Release})
	if err != nil || reply.Release == nil || reply.Release.State != bus.StateWithdrawn {
		return err
	}
	for _, a := range reply.Release.Artifacts {
		if withdrawal, found := sameName[a.SHA256]; found {
			x.Withdrawn[e.SHA256] = withdrawal
		}
	}
	return nil
}
