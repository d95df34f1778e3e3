package dashboard

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// Reader reads the public data that a board shows. It adds the queries that only the
// dashboard needs to [coordinator.Reader], whose rules for concurrency and errors apply.
type Reader interface {
	coordinator.Reader

	// Releases.

	// OpenReleases returns the releases in the state building or held, in the order of
	// their openings in the log.
	OpenReleases(ctx context.Context) ([]coordinator.OpenRelease, error)
	// EndedLast returns at most limit releases of a suite that were signed or ended last,
	// in the order and form of ReleasesOf.
	EndedLast(ctx context.Context, suite string, limit int) ([]*coordinator.View, error)
	// ReleasesWith returns up to limit releases whose logged decision includes the file
	// with this SHA-512, the digest that an OpenPGP signature covers, newest first. An
	// empty suite matches all suites.
	ReleasesWith(ctx context.Context, file attest.Digest512, suite string, limit int) ([]*coordinator.View, error)
	// Parts returns "any" for each given release that builds only the
	// architecture-dependent packages of a Debian source, and "all" for each that builds
	// only the architecture-independent ones.
	Parts(ctx context.Context, releases []attest.Digest) (map[attest.Digest]string, error)
	// Statements returns the opening of a release, and the rebuilders' signed statements
	// about it that are public.
	Statements(ctx context.Context, release attest.Digest) (opening *attest.Envelope, statements []*attest.Envelope, err error)
	// Anchor returns the entry of a release's decision in an external transparency log, or
	// [coordinator.ErrNotFound] if there is none.
	Anchor(ctx context.Context, release attest.Digest) (*coordinator.Anchor, error)
	// Complaints returns the logged complaints about the decision on a release, in the order
	// of the log.
	Complaints(ctx context.Context, release attest.Digest) ([]coordinator.ComplaintView, error)
	// NewestComplaints returns complaints about any release, newest first.
	NewestComplaints(ctx context.Context, limit int) ([]coordinator.ComplaintView, error)

	// Why builds differ.

	// DifferingFile finds a file by its SHA-256 among the files that were built or
	// published, but not agreed on.
	DifferingFile(ctx context.Context, sha256 attest.Digest) (coordinator.FoundFile, error)
	// BuildLog returns the end of a rebuilder's build log. It returns
	// [coordinator.ErrNotFound] during the release's embargo, the time in which its digests
	// are secret.
	BuildLog(ctx context.Context, release attest.Digest, rebuilder string) ([]byte, error)
	// Comparison returns the text of the release's comparison with the given number, a
	// report on how two builds of a file differ. It returns [coordinator.ErrNotFound]
	// during the release's embargo.
	Comparison(ctx context.Context, release attest.Digest, number int) ([]byte, error)

	// Packages.

	// Packages lists at most limit files that match f, sorted by package name and ID, or in
	// reverse if f.Reverse is set. It includes only releases whose embargo is over.
	Packages(ctx context.Context, f coordinator.PackageFilter, limit int) ([]coordinator.PackageView, error)
	// NamesLike returns at most limit package names that begin with start, ignoring case.
	NamesLike(ctx context.Context, start string, limit int) ([]string, error)
	// Rebuilds returns the newest file of every Debian and Arch package, sorted by name and
	// ID.
	Rebuilds(ctx context.Context) ([]coordinator.Rebuild, error)
	// PackagesChanged returns when the result of Rebuilds last changed. No two changes may
	// have the same second, because the time identifies the version of that list.
	PackagesChanged(ctx context.Context) (time.Time, error)
	// Link returns the attestation of the package with this id, as an in-toto link in the
	// format of rebuilderd, Arch Linux's rebuild server.
	Link(ctx context.Context, id int32) ([]byte, error)

	// Standings and rates.
	//
	// A [coordinator.Standing] is the current result of a package. Its tries are the
	// releases that were opened for the same build of one version. A part is the
	// architecture-dependent or the architecture-independent half of a Debian source.

	// Standings returns up to limit standings, most recently opened first. It uses only the
	// fields Suite, Source, Architecture and Result of f.
	Standings(ctx context.Context, f coordinator.Filter, limit int) ([]coordinator.Standing, error)
	// Tries returns, for each of releases, all releases with the same suite, source,
	// version, architecture and part, oldest first.
	Tries(ctx context.Context, releases []attest.Digest) (map[attest.Digest][]attest.Digest, error)
	// LastTryCounts counts the releases by suite and state, without those that a later try
	// has replaced.
	LastTryCounts(ctx context.Context) (map[string]map[bus.State]int, error)
	// Reproductions returns whether each of releases was reproduced. It omits releases
	// whose decision is not public.
	Reproductions(ctx context.Context, releases []attest.Digest) (map[attest.Digest]pkgstatus.Compared, error)
	// RatedCounts counts the packages by suite, result and rating. Counts for days on or
	// after since are also split by day.
	RatedCounts(ctx context.Context, since time.Time) ([]pkgstatus.Count, error)
	// RateHistory divides the recorded history into steps equal intervals, and returns the
	// rate that was in effect at each boundary, oldest first. A rate that spans several
	// boundaries is returned once.
	RateHistory(ctx context.Context, steps int) ([]pkgstatus.Rate, error)
	// ExemptButReproduced returns up to limit packages that the admins have exempted from
	// the rebuilders' agreement, although their newest version is signed and reproduced.
	ExemptButReproduced(ctx context.Context, p *policy.Policy, limit int) (coordinator.ChangedPackages, error)
	// NoLongerReproduced returns up to limit packages whose newest version has builds that
	// differ, although an earlier version was signed and reproduced.
	NoLongerReproduced(ctx context.Context, limit int) (coordinator.ChangedPackages, error)

	// Published versions.
	//
	// The published version of a package is the one that users get; it may be older than
	// the newest.

	// PublishedCounts counts the packages by suite and by the rating of their published
	// version, which says how it counts toward the rate. Counts for days on or after since
	// are also split by day.
	PublishedCounts(ctx context.Context, since time.Time) ([]pkgstatus.Count, error)
	// PublishedHistory is like RateHistory for the published versions.
	PublishedHistory(ctx context.Context, steps int) ([]pkgstatus.Rate, error)
	// PublishedVersions returns up to limit packages that match f, with their published
	// versions.
	PublishedVersions(ctx context.Context, f pkgstatus.PublishedFilter, limit int) ([]pkgstatus.PublishedVersion, error)

	// Indexes, exemptions and withdrawals.

	// Indexes lists at most limit repository indexes whose decision is in the published
	// log, newest first.
	Indexes(ctx context.Context, limit int) ([]coordinator.IndexView, error)
	// IndexEvidence returns the evidence of a signed index, by the digest of its request.
	IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, error)
	// NameExemptions lists the current exemptions by name. Such an exemption lets an index
	// list new versions of a package without the rebuilders' agreement.
	NameExemptions(ctx context.Context) ([]coordinator.NameExemption, error)
	// FileWithdrawals lists at most limit withdrawals that name a file, newest first. It
	// leaves out those that the admins have lifted (canceled). If the digest "only" is
	// not zero, it lists just the withdrawals of that file.
	FileWithdrawals(ctx context.Context, only attest.Digest, limit int) ([]coordinator.FileWithdrawal, error)

	// Files and tags that are signed by approval.
	//
	// People approved them, without a rebuild. No other method returns them, so that code
	// which counts rebuilds cannot find an approved file by accident.

	// Approved returns up to limit approvals that match f and whose decision is in the
	// published log, newest first.
	Approved(ctx context.Context, f coordinator.ApprovedFilter, limit int) ([]coordinator.ApprovedView, error)
	// ApprovedSignature returns the binary signature of a signed approval, even if it is
	// withdrawn.
	ApprovedSignature(ctx context.Context, approval attest.Digest) ([]byte, error)
	// ApprovedEvidence returns the evidence of a signed approval, even if it is withdrawn.
	ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, error)

	// Policies and the published log.

	// Policies returns the signed policies, newest first.
	Policies(ctx context.Context) ([]*attest.Envelope, error)
	// Checkpoint returns the newest published checkpoint, a signed note.
	Checkpoint(ctx context.Context) ([]byte, error)
	// Checkpoints returns the newest limit checkpoints of the log, newest first.
	Checkpoints(ctx context.Context, limit int) ([]coordinator.CheckpointView, error)
	// LastOfDays returns, for each of the last days (UTC), the checkpoint that was newest
	// at the end of that day. The result starts with today, and omits the days before the
	// first checkpoint.
	LastOfDays(ctx context.Context, days int) ([]coordinator.CheckpointView, error)
	// Body returns the envelope that the log refers to by digest.
	Body(ctx context.Context, d attest.Digest) ([]byte, error)

	// Updates and health.
	//
	// An update is a numbered event, such as a release's change of state.

	// UpdatesAfter returns at most limit updates whose number is greater than sequence,
	// oldest first.
	UpdatesAfter(ctx context.Context, sequence int64, limit int) ([]coordinator.Update, error)
	// LastUpdate returns the number of the newest update.
	LastUpdate(ctx context.Context) (int64, error)
	// Findings returns the health findings that the coordinators have published.
	Findings(ctx context.Context) ([]health.Finding, error)
}
