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

// signingTimeout is how long an update of the evidence directory waits for the signatures
// of an index's packages. The signer accepts an index as soon as its packages are decided
// (the log has a decision to sign them), which is usually a moment before they are signed.
const signingTimeout = 5 * time.Second

// decisions maps the SHA-256 of each file to the decisions about it, best first: signed
// releases, then those that wait for their signatures, then those that have ended.
type decisions map[attest.Digest][]bus.FileDecision

// isWaiting reports whether a release of file is decided, but not signed yet.
func (d decisions) isWaiting(file attest.Digest) bool {
	return slices.ContainsFunc(d[file], func(d bus.FileDecision) bool { return d.Evidence == bus.EvidenceWaiting })
}

// lookUpDecisions returns the decisions of suites about files, except those that are
// withdrawn. The result has a key for every file, with a nil value if there is no decision.
func (u *update) lookUpDecisions(ctx context.Context, suites []string, files []attest.Digest) (decisions, error) {
	all := make(decisions, len(files))
	for batch := range slices.Chunk(files, bus.MaxListed) {
		u.reportProgress("looking for decisions", len(all), len(files))
		found, err := u.Conn.FileDecisions(ctx, suites, batch)
		if err != nil {
			return nil, err
		}
		for _, file := range batch {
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

// awaitDecisions is like lookUpDecisions, but waits up to signingTimeout for releases that
// are decided and not signed yet, unless their files already have evidence that clients
// accept.
func (u *update) awaitDecisions(ctx context.Context, suites []string, files []attest.Digest) (decisions, error) {
	all := decisions{}
	deadline := time.Now().Add(min(signingTimeout, time.Until(u.Deadline)))
	pauses := retry.Pauses{First: 20 * time.Millisecond, Longest: time.Second}
	for {
		found, err := u.lookUpDecisions(ctx, suites, files)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, found)
		// Poll again only for the files that are waiting and lack acceptable evidence.
		files = slices.DeleteFunc(slices.Clone(files), func(file attest.Digest) bool { return !all.isWaiting(file) || u.hasAcceptableEvidence(file) })
		if len(files) == 0 || time.Now().After(deadline) {
			return all, nil
		}
		u.Progress.Wait("listed packages are decided, but not signed yet")
		if err := pauses.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

// supplyEvidence stores for each file in byFile the evidence of its best decision that
// verifies, and prefers a decision with enough operators. If none verifies, the file keeps
// its current evidence. The reasons why files have no valid evidence are recorded in
// u.problems.
func (u *update) supplyEvidence(ctx context.Context, byFile decisions) error {
	if err := u.makeReadable(ctx, slices.Collect(maps.Keys(byFile))); err != nil {
		return err
	}
	// Assume at first that the release of each file ended unsigned. The steps below clear
	// this problem, or replace it with another reason.
	for file := range byFile {
		u.problems[file] = errStopped
	}
	// Try each file's best decision first, then the next one for the files that still lack
	// acceptable evidence.
	for rank := range bus.MaxDecisions {
		releases := map[attest.Digest][]attest.Digest{}
		for file, d := range byFile {
			lacking := u.problems[file] != nil || !u.hasAcceptableEvidence(file)
			if lacking && rank < len(d) && d[rank].Evidence == bus.EvidenceReady {
				releases[d[rank].Release] = append(releases[d[rank].Release], file)
			}
		}
		err := forEachConcurrently(ctx, u, "writing the evidence of releases", slices.Collect(maps.Keys(releases)), func(ctx context.Context, release attest.Digest) error {
			return u.fetchRelease(ctx, release, releases[release])
		})
		if err != nil {
			return err
		}
	}
	for file, d := range byFile {
		switch {
		// The file has valid evidence, or it has neither a decision nor evidence.
		case u.hasValidEvidence(file), len(d) == 0 && !u.dir.present[file]:
			delete(u.problems, file)
			delete(u.inventory.Invalid, file)
		// Its stored evidence is invalid, and no decision can replace it.
		case len(d) == 0:
			u.problems[file] = errInvalid
		case byFile.isWaiting(file):
			u.problems[file] = errWaiting
		}
	}
	return nil
}

// fetchRelease downloads and stores the evidence of release for those of files that do not
// already have a valid copy of it. It updates u.problems for files.
func (u *update) fetchRelease(ctx context.Context, release attest.Digest, files []attest.Digest) error {
	var lacking []attest.Digest
	// The files of a group share one hard-linked evidence file, so one check covers them.
	for _, group := range u.dir.groupByInode(files) {
		f, err := u.dir.read(group[0])
		if err != nil || f.Release == nil {
			lacking = append(lacking, group...)
			continue
		}
		if err := u.recount(ctx, group); err != nil {
			return err
		}
		// The stored evidence belongs to another release, or is invalid.
		if f.Release.Opening.Digest() != release || !u.clearProblemsIfValid(group) {
			lacking = append(lacking, group...)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	reply, err := u.Conn.Status(ctx, bus.StatusRequest{Release: release, Evidence: true})
	if err != nil {
		return u.recordFailure(ctx, lacking, err)
	}
	return u.store(ctx, reply.Evidence, lacking)
}

// recount verifies the evidence that files share once more, to count its operators. It
// skips that if the [inventory], the record of earlier runs, shows enough operators. A run
// that was killed may have written evidence that the inventory does not describe.
func (u *update) recount(ctx context.Context, files []attest.Digest) error {
	u.mu.Lock()
	inDoubt := slices.ContainsFunc(files, func(file attest.Digest) bool { return !u.inventory.meetsThreshold(file) })
	u.mu.Unlock()
	if !inDoubt {
		return nil
	}
	return u.reverify(ctx, files)
}

// clearProblemsIfValid removes files from u.problems, and reports whether all of them have
// valid evidence. It stops at the first file without valid evidence.
func (u *update) clearProblemsIfValid(files []attest.Digest) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, file := range files {
		if !u.hasValidEvidence(file) {
			return false
		}
		delete(u.problems, file)
	}
	return true
}

// hasValidEvidence reports whether file has evidence that is not known to be invalid.
func (u *update) hasValidEvidence(file attest.Digest) bool {
	return u.dir.present[file] && !u.inventory.Invalid[file]
}

// hasAcceptableEvidence reports whether file has evidence that is known neither to be
// invalid nor to have too few operators, so that clients should accept it.
func (u *update) hasAcceptableEvidence(file attest.Digest) bool {
	return u.hasValidEvidence(file) && !u.inventory.BelowThreshold[file]
}
