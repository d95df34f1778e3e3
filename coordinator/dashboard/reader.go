package dashboard

import (
	"context"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/internal/optional"
	"github.com/reprosign/reprosign/internal/status/search"
)

// Reader reads the public data. It must be safe for concurrent use. Errors wrap
// [coordinator.ErrNotFound] if something does not exist or may not be shown yet, and
// [coordinator.ErrUnavailable] if the database does not answer.
type Reader interface {
	coordinator.Reader

	// Releases lists at most limit releases, newest first, without their votes
	// and artifacts.
	Releases(ctx context.Context, f coordinator.Filter, limit int) ([]*coordinator.View, error)
	// Counts returns how many releases of each suite are in each state.
	Counts(ctx context.Context) (map[string]map[coordinator.State]int, error)
	// Policies returns the signed policies, newest first.
	Policies(ctx context.Context) ([]*attest.Envelope, error)
	// Sets returns the artifact sets that rebuilders built for a release, by set digest. It
	// returns none during the release's embargo, the time in which its digests are secret.
	Sets(ctx context.Context, release attest.Digest) (map[attest.Digest]attest.Artifacts, error)
	// Certificate returns a binary OpenPGP certificate by the fingerprint of its signing
	// key, or a DER-encoded X.509 certificate by the certificate's fingerprint.
	Certificate(ctx context.Context, fingerprint string) ([]byte, error)
	// Anchor returns the entry of a release's decision in an external transparency log, or
	// [coordinator.ErrNotFound] if there is none.
	Anchor(ctx context.Context, release attest.Digest) (*coordinator.Anchor, error)
	// Complaints returns the logged complaints about the decision on a release, in the order
	// of the log.
	Complaints(ctx context.Context, release attest.Digest) ([]coordinator.ComplaintView, error)
	// Checkpoint returns the newest published checkpoint, a signed note.
	Checkpoint(ctx context.Context) ([]byte, error)
	// Tile returns a tile of the published log, with exactly this width. It contains hashes,
	// or entries if the level is translog.EntriesLevel.
	Tile(ctx context.Context, t tlog.Tile) ([]byte, error)
	// Body returns the envelope that the log refers to by digest.
	Body(ctx context.Context, d attest.Digest) ([]byte, error)
}

// IndexReader is a [Reader] that also reads data about repository indexes. If the Reader of a
// board does not implement it, the board shows no indexes.
type IndexReader interface {
	Reader

	// Indexes lists at most limit repository indexes whose decision is in the published
	// log, newest first.
	Indexes(ctx context.Context, limit int) ([]coordinator.IndexView, error)
	// Exemptions lists the current exemptions of files: the admins' temporary permissions
	// for indexes to list a file that their rules would refuse.
	Exemptions(ctx context.Context) ([]coordinator.Exemption, error)
}

// ListReader is an [IndexReader] that also reads packages, the results of rebuilders, and
// updates, which are numbered events such as a release's change of state. If the Reader of
// a board does not implement it, the pages and responses that need it are empty, and no
// updates are reported.
type ListReader interface {
	IndexReader

	// Packages lists at most limit files that match f, sorted by package name and ID, or in
	// reverse if f.Reverse is set. It includes only releases whose embargo is over.
	Packages(ctx context.Context, f coordinator.PackageFilter, limit int) ([]coordinator.PackageView, error)
	// NamesLike returns at most limit package names that begin with start, ignoring case.
	NamesLike(ctx context.Context, start string, limit int) ([]string, error)
	// DifferingFile finds a file by its SHA-256 among the files that were built or
	// published, but not agreed on.
	DifferingFile(ctx context.Context, sha256 attest.Digest) (coordinator.FoundFile, error)
	// Published returns the files of a release's claim (the digests of the publisher's own
	// build), if they are public.
	Published(ctx context.Context, release attest.Digest) (attest.Artifacts, error)
	// Days counts the releases that were opened on or after the day since, by day, suite
	// and state.
	Days(ctx context.Context, since time.Time) ([]coordinator.DayCount, error)
	// VotesOf returns, for each of releases, the votes of all invited rebuilders, or of
	// those named in only.
	VotesOf(ctx context.Context, releases []attest.Digest, only ...string) (map[attest.Digest][]coordinator.VoteView, error)
	// Statements returns the opening of a release, and the rebuilders' signed statements
	// about it that are public.
	Statements(ctx context.Context, release attest.Digest) (opening *attest.Envelope, statements []*attest.Envelope, err error)
	// Work returns the current activity of each rebuilder's agents (its processes), by
	// rebuilder name.
	Work(ctx context.Context) (map[string]coordinator.WorkView, error)
	// UpdatesAfter returns at most limit updates whose number is greater than sequence,
	// oldest first.
	UpdatesAfter(ctx context.Context, sequence int64, limit int) ([]coordinator.Update, error)
	// LastUpdate returns the number of the newest update.
	LastUpdate(ctx context.Context) (int64, error)
	// Rebuilds returns the newest file of every Debian and Arch package, sorted by name and
	// ID.
	Rebuilds(ctx context.Context) ([]coordinator.Rebuild, error)
	// PackagesChanged returns when the result of Rebuilds last changed. No two changes may
	// have the same second, because the time identifies the version of that list.
	PackagesChanged(ctx context.Context) (time.Time, error)
	// Link returns the attestation of the package with this id, as an in-toto link in the
	// format of rebuilderd, Arch Linux's rebuild server.
	Link(ctx context.Context, id int32) ([]byte, error)
	// OpenReleases returns the releases in the state building or held, in the order of
	// their openings in the log.
	OpenReleases(ctx context.Context) ([]coordinator.OpenRelease, error)
	// Listing is like Releases, but returns the cheaper short form of each release.
	Listing(ctx context.Context, f coordinator.Filter, limit int) ([]coordinator.Listed, error)
	// Parts returns "any" for each given release that builds only the
	// architecture-dependent packages of a Debian source, and "all" for each that builds
	// only the architecture-independent ones.
	Parts(ctx context.Context, releases []attest.Digest) (map[attest.Digest]string, error)
	// NextDeadlines lists at most limit releases in the state building or held, nearest
	// deadline first.
	NextDeadlines(ctx context.Context, limit int) ([]coordinator.Listed, error)
	// NewestComplaints returns complaints about any release, newest first.
	NewestComplaints(ctx context.Context, limit int) ([]coordinator.ComplaintView, error)
	// Checkpoints returns the newest limit checkpoints of the log, newest first.
	Checkpoints(ctx context.Context, limit int) ([]coordinator.CheckpointView, error)
	// LastOfDays returns, for each of the last days (UTC), the checkpoint that was newest
	// at the end of that day. The result starts with today, and omits the days before the
	// first checkpoint.
	LastOfDays(ctx context.Context, days int) ([]coordinator.CheckpointView, error)
	// EndedLast returns at most limit releases of a suite that were signed or ended last,
	// in the order and form of ReleasesOf.
	EndedLast(ctx context.Context, suite string, limit int) ([]*coordinator.View, error)
	// ReleasesOf returns the releases with the given ids, the last opened first, without
	// their votes and artifacts.
	ReleasesOf(ctx context.Context, ids []attest.Digest) ([]*coordinator.View, error)
}

// WithdrawalReader is a [Reader] that also reads the withdrawals that name a file. If the
// Reader of a board does not implement it, the board shows them only in the log.
type WithdrawalReader interface {
	Reader

	// FileWithdrawals lists at most limit withdrawals that name a file, newest first. It
	// leaves out those that the admins have lifted (canceled). If the digest "only" is
	// not zero, it lists just the withdrawals of that file.
	FileWithdrawals(ctx context.Context, only attest.Digest, limit int) ([]coordinator.FileWithdrawal, error)
}

// readers holds a [Reader] under each optional interface that the board uses. If the Reader
// lacks an interface, the field holds a fallback or nil.
type readers struct {
	reader      ListReader
	withdrawals WithdrawalReader
	standings   optional.StandingReader
	rates       optional.RateReader
	published   optional.PublishedReader
	approved    optional.ApprovedReader
	names       optional.NameExemptionReader
	backlog     optional.QueueReader

	// These fields are nil if the Reader does not implement them.
	proofs       EvidenceReader
	revocations  optional.RevocationReader
	explanations ExplainReader
	buildFiles   coordinator.BuildFileReader
	searchIndex  search.Index
	bySHA512     optional.SHA512Reader
	changeReader optional.ChangeReader
}

// readersOf finds out which optional interfaces r implements. The fallbacks build on one
// another: for example, withoutRates derives its counts from the standings, which may
// themselves be a fallback.
func readersOf(r Reader) readers {
	indexes := as[IndexReader](r, withoutIndexes{r})
	lists := as[ListReader](r, withoutLists{indexes})
	standings := as[optional.StandingReader](r, withoutStandings{lists})
	rates := as[optional.RateReader](r, withoutRates{standings})
	return readers{
		reader:      lists,
		withdrawals: as[WithdrawalReader](r, withoutWithdrawals{r}),
		standings:   standings,
		rates:       rates,
		published:   as[optional.PublishedReader](r, withoutPublished{rates}),
		approved:    as[optional.ApprovedReader](r, withoutApprovals{}),
		names:       as[optional.NameExemptionReader](r, withoutNameExemptions{}),
		backlog:     as[optional.QueueReader](r, withoutQueue{}),
		proofs:      as[EvidenceReader](r, nil),
		revocations: as[optional.RevocationReader](r, nil),
		// These are used only if r is a ListReader too.
		explanations: as[ExplainReader](lists, nil),
		buildFiles:   as[coordinator.BuildFileReader](lists, nil),
		searchIndex:  as[search.Index](lists, nil),
		bySHA512:     as[optional.SHA512Reader](lists, nil),
		changeReader: as[optional.ChangeReader](lists, nil),
	}
}

// as returns r if it implements T, and else the fallback.
func as[T any](r Reader, fallback T) T {
	if t, ok := r.(T); ok {
		return t
	}
	return fallback
}
