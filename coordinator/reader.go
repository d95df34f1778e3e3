package coordinator

import (
	"context"
	"io"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/release/search"
)

// Reader reads the public data. It uses database views that cannot return anything else.
// It must be safe for concurrent use. Errors wrap [ErrNotFound] if something does not exist
// or may not be shown yet, and [ErrUnavailable] if the database does not answer.
type Reader interface {
	// Releases.

	// View returns the release with the given ID.
	View(ctx context.Context, release attest.Digest) (*View, error)
	// NewestOf returns the ID of the newest release of request.
	NewestOf(ctx context.Context, request attest.Digest) (attest.Digest, error)
	// NewestOfSource returns the release of a source that was opened last.
	NewestOfSource(ctx context.Context, source string) (attest.Digest, error)
	// ByArtifact returns the ID of the logged release that determines the status of the
	// artifact with this SHA-256. It returns [ErrNotFound] for an artifact that is not
	// decided.
	ByArtifact(ctx context.Context, sha256 attest.Digest) (attest.Digest, error)
	// Evidence returns the evidence bundle of a release.
	Evidence(ctx context.Context, release attest.Digest) ([]byte, error)
	// Releases lists at most limit releases, newest first, without their votes and artifacts.
	Releases(ctx context.Context, f Filter, limit int) ([]*View, error)
	// ReleasesOf returns the releases with the given IDs, the last opened first, without
	// their votes and artifacts.
	ReleasesOf(ctx context.Context, ids []attest.Digest) ([]*View, error)
	// Listing is like Releases, but returns the cheaper short form of each release.
	Listing(ctx context.Context, f Filter, limit int) ([]Listed, error)
	// NextDeadlines returns up to limit releases in the state building or held, nearest
	// deadline first.
	NextDeadlines(ctx context.Context, limit int) ([]Listed, error)
	// Counts returns how many releases of each suite are in each state.
	Counts(ctx context.Context) (map[string]map[bus.State]int, error)

	// The queue of release requests.

	// Queued returns up to limit requests that match f and wait for their first release,
	// ordered by architecture and then by position in its queue. If f.Digest is set, it
	// returns that request even if it no longer waits. With f.Ended, it returns the
	// requests that ended without a release, newest first.
	Queued(ctx context.Context, f backlog.Filter, limit int) ([]backlog.Request, error)
	// Queues returns a summary for each architecture that has queued requests. It leaves
	// out paused requests.
	Queues(ctx context.Context) ([]backlog.Summary, error)

	// Rebuilders and their votes.

	// Work returns the current activity of each rebuilder's agents (its processes), by
	// rebuilder name.
	Work(ctx context.Context) (map[string]WorkView, error)
	// VotesOf returns, for each of releases, the status of each invited rebuilder's vote.
	// If rebuilders is not empty, it includes only their votes.
	VotesOf(ctx context.Context, releases []attest.Digest, rebuilders ...string) (map[attest.Digest][]VoteView, error)
	// LateDissent returns up to limit releases whose dissent is no older than maxAge,
	// newest dissent first. count includes the releases beyond limit.
	LateDissent(ctx context.Context, maxAge time.Duration, limit int) (newest []LateDissent, count int, err error)

	// Builds.
	//
	// These methods return nothing before the release's embargo, the time during which its
	// digests are secret, is over.

	// Sets returns the artifact sets that were built, by set digest.
	Sets(ctx context.Context, release attest.Digest) (map[attest.Digest]attest.Artifacts, error)
	// Published returns the files of the publisher's own build (its claim), if they were
	// public before the release was built.
	Published(ctx context.Context, release attest.Digest) (attest.Artifacts, error)
	// Builds returns the statement that counts for each rebuilder that has reported on a
	// release, sorted by rebuilder.
	Builds(ctx context.Context, release attest.Digest) ([]BuildView, error)
	// Comparisons returns the comparisons of a release, sorted by number.
	Comparisons(ctx context.Context, release attest.Digest) ([]ComparisonView, error)
	// Explained returns what is stored and requested for a release.
	Explained(ctx context.Context, release attest.Digest) (Explained, error)
	// OpenBuildFile opens a file that is stored and public, and returns [ErrNotFound] for
	// any other. The content is read from the database on demand, and can be read until ctx
	// ends.
	OpenBuildFile(ctx context.Context, release, sha256 attest.Digest) (BuildFileView, io.ReaderAt, error)

	// The published log.

	// PoliciesAfter returns the policies that were logged after the entry at index, oldest
	// first.
	PoliciesAfter(ctx context.Context, index int64) ([]PolicyEntry, error)
	// CheckpointsOver returns the first limit checkpoints that cover the entry at index,
	// followed by the newest one unless it is among them.
	CheckpointsOver(ctx context.Context, index int64, limit int) ([]CheckpointView, error)
	// Tile returns a tile of the published log, with exactly this width. It contains hashes,
	// or entries if the level is translog.EntriesLevel.
	Tile(ctx context.Context, t tlog.Tile) ([]byte, error)

	// Keys and exemptions.

	// Certificate returns a binary OpenPGP certificate by the fingerprint of its signing
	// key, or a DER-encoded X.509 certificate by the certificate's fingerprint.
	Certificate(ctx context.Context, fingerprint string) ([]byte, error)
	// Revocations returns all stored OpenPGP revocation signatures, in binary form.
	Revocations(ctx context.Context) ([][]byte, error)
	// StolenFiles returns the files whose quorum (the required number of agreeing
	// rebuilders) needed a key that is declared stolen, and that no other release in their
	// suite has confirmed. It returns an error of kind [bus.KindNotReady] if the policy
	// with this serial is not stored.
	StolenFiles(ctx context.Context, serial uint64) ([]blocked.StolenFile, error)
	// Exemptions returns the exemptions of files that are in force.
	Exemptions(ctx context.Context) ([]Exemption, error)
	// RecentNameExemptions returns the exemptions by name that are in force, or that ended
	// less than maxAge ago.
	RecentNameExemptions(ctx context.Context, maxAge time.Duration) ([]NameExemption, error)

	// Searches.

	search.Index
}
