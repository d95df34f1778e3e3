package evidencedir

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// signingTimeout is how long an index waits for the signatures of its packages. The signer accepts it as
// soon as they are decided, which is usually a moment earlier.
const signingTimeout = 5 * time.Second

// decisions has those about each file, the best first.
type decisions map[attest.Digest][]bus.FileDecision

func (d decisions) waiting(file attest.Digest) bool {
	return slices.ContainsFunc(d[file], func(d bus.FileDecision) bool { return d.Evidence == bus.EvidenceWaiting })
}

// lookUpDecisions returns an entry for each of the files.
func (u *update) lookUpDecisions(ctx context.Context, suites []string, files []attest.Digest) (decisions, error) {
	all := make(decisions, len(files))
	for some := range slices.Chunk(files, bus.MaxListed) {
		u.count("looking for decisions", len(all), len(files))
		found, err := u.Conn.FileDecisions(ctx, suites, some)
		if err != nil {
			return nil, err
		}
		for _, file := range some {
			all[file] = nil
		}
		for _, d := range found {
			if earlier, wasRequested := all[d.File]; wasRequested {
				all[d.File] = append(earlier, d)
			}
		}
	}
	return all, nil
}

// awaitDecisions is lookUpDecisions with some patience for releases that are being signed.
func (u *update) awaitDecisions(ctx context.Context, suites []string, files []attest.Digest) (decisions, error) {
	all := decisions{}
	end := time.Now().Add(min(signingTimeout, time.Until(u.Deadline)))
	pauses := retry.Pauses{First: 20 * time.Millisecond, Longest: time.Second}
	for {
		found, err := u.lookUpDecisions(ctx, suites, files)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, found)
		files = slices.DeleteFunc(slices.Clone(files), func(file attest.Digest) bool { return !all.waiting(file) || u.acceptable(file) })
		if len(files) == 0 || time.Now().After(end) {
			return all, nil
		}
		u.Progress.Wait("listed packages are decided, but not signed yet")
		if err := pauses.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

// supplyEvidence gives each file the evidence of its best decision that verifies, and prefers a decision with
// enough operators. If none verifies, the file keeps what it has.
func (u *update) supplyEvidence(ctx context.Context, all decisions) error {
	for file := range all {
		u.problems[file] = errStopped // until evidence is stored, or fails for a reason of its own
	}
	for rank := range bus.MaxDecisions {
		releases := map[attest.Digest][]attest.Digest{}
		for file, d := range all {
			lacking := u.problems[file] != nil || !u.acceptable(file)
			if lacking && rank < len(d) && d[rank].Evidence == bus.EvidenceReady {
				releases[d[rank].Release] = append(releases[d[rank].Release], file)
			}
		}
		err := each(ctx, u, "writing the evidence of releases", slices.Collect(maps.Keys(releases)), func(ctx context.Context, release attest.Digest) error {
			return u.fetchRelease(ctx, release, releases[release])
		})
		if err != nil {
			return err
		}
	}
	for file, d := range all {
		switch {
		case u.valid(file), len(d) == 0 && !u.dir.present[file]:
			delete(u.problems, file)
			delete(u.inventory.Invalid, file)
		case len(d) == 0:
			u.problems[file] = errInvalid
		case all.waiting(file):
			u.problems[file] = errWaiting
		}
	}
	return nil
}

// fetchRelease gives files the evidence of a release, unless they have it.
func (u *update) fetchRelease(ctx context.Context, release attest.Digest, files []attest.Digest) error {
	var lacking []attest.Digest
	for _, group := range u.dir.groupByInode(files) {
		f, err := u.dir.read(group[0])
		if err != nil || f.Release == nil {
			lacking = append(lacking, group...)
			continue
		}
		if err := u.recount(ctx, group); err != nil {
			return err
		}
		if f.Release.Opening.Digest() != release || !u.keepIfValid(group) {
			lacking = append(lacking, group...)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	reply, err := u.Conn.Status(ctx, bus.StatusRequest{Release: release, Evidence: true})
	if err != nil {
		return u.giveUp(ctx, lacking, err)
	}
	return u.store(ctx, reply.Evidence, lacking)
}

// recount reviews the evidence that some files share, unless it is known to have enough operators.
// A run that was killed may have written evidence that the inventory does not describe.
func (u *update) recount(ctx context.Context, files []attest.Digest) error {
	u.mu.Lock()
	inDoubt := slices.ContainsFunc(files, func(file attest.Digest) bool { return !u.inventory.meetsThreshold(file) })
	u.mu.Unlock()
	if !inDoubt {
		return nil
	}
	return u.review(ctx, files)
}

// keepIfValid leaves files with the evidence that they have, and reports whether all of it is valid.
func (u *update) keepIfValid(files []attest.Digest) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, file := range files {
		if !u.valid(file) {
			return false
		}
		delete(u.problems, file)
	}
	return true
}

func (u *update) valid(file attest.Digest) bool {
	return u.dir.present[file] && !u.inventory.Invalid[file]
}

// acceptable reports whether clients accept the evidence of a file.
func (u *update) acceptable(file attest.Digest) bool {
	return u.valid(file) && !u.inventory.BelowThreshold[file]
}
