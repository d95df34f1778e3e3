package optional

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/status/backlog"
	"github.com/reprosign/reprosign/internal/status/standing"
)

// ApprovedReader reads the files and tags that are signed because people approved them,
// without a rebuild. It is a separate interface so that code which counts rebuilds cannot
// find an approved file by accident.
type ApprovedReader interface {
	// Approved returns up to limit approvals that match f and whose decision is in the
	// published log, newest first.
	Approved(ctx context.Context, f coordinator.ApprovedFilter, limit int) ([]coordinator.ApprovedView, error)
	// ApprovedSignature returns the binary signature of a signed approval, even if it is
	// withdrawn.
	ApprovedSignature(ctx context.Context, approval attest.Digest) ([]byte, error)
	// ApprovedEvidence returns the evidence of a signed approval, even if it is withdrawn.
	ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, error)
}

// ChangeReader lists the packages that have begun or ceased to reproduce.
type ChangeReader interface {
	// ExemptButReproduced returns up to limit packages that the admins have exempted from
	// the rebuilders' agreement, although their newest version is signed and reproduced.
	ExemptButReproduced(ctx context.Context, p *policy.Policy, limit int) (coordinator.ChangedPackages, error)
	// NoLongerReproduced returns up to limit packages whose newest version has builds that
	// differ, although an earlier version was signed and reproduced.
	NoLongerReproduced(ctx context.Context, limit int) (coordinator.ChangedPackages, error)
}

// NameExemptionReader lists the current exemptions by name. Such an exemption lets an index
// list new versions of a package without the rebuilders' agreement.
type NameExemptionReader interface {
	NameExemptions(ctx context.Context) ([]coordinator.NameExemption, error)
}

// PublishedReader reads the published version of each package, and the reproducibility
// rates of these versions. The published version is the one that users get; it may be
// older than the newest.
type PublishedReader interface {
	// PublishedCounts counts the packages by suite and by the rating of their published
	// version, which says how it counts toward the rate. Counts for days on or after since
	// are also split by day.
	PublishedCounts(ctx context.Context, since time.Time) ([]standing.Count, error)
	// PublishedHistory is like [RateReader.RateHistory] for the published versions.
	PublishedHistory(ctx context.Context, steps int) ([]standing.Rate, error)
	// PublishedVersions returns up to limit packages that match f, with their published
	// versions.
	PublishedVersions(ctx context.Context, f standing.PublishedFilter, limit int) ([]standing.PublishedVersion, error)
}

// QueueReader reads the queue of release requests.
type QueueReader interface {
	// Queued returns up to limit requests that match f and have no release.
	Queued(ctx context.Context, f backlog.Filter, limit int) ([]backlog.Request, error)
	// NewestOf returns the ID of the newest release of request, or
	// [coordinator.ErrNotFound].
	NewestOf(ctx context.Context, request attest.Digest) (attest.Digest, error)
}

// RateReader reads whether releases were reproduced, and the reproducibility rates of the
// newest versions.
type RateReader interface {
	// Reproductions returns whether each of releases was reproduced. It omits releases
	// whose decision is not public.
	Reproductions(ctx context.Context, releases []attest.Digest) (map[attest.Digest]standing.Compared, error)
	// RatedCounts is like [StandingReader.StandingCounts], but also splits the counts by
	// rating.
	RatedCounts(ctx context.Context, since time.Time) ([]standing.Count, error)
	// RateHistory divides the recorded history into steps equal intervals, and returns the
	// rate that was in effect at each boundary, oldest first. A rate that spans several
	// boundaries is returned once.
	RateHistory(ctx context.Context, steps int) ([]standing.Rate, error)
}

// RevocationReader reads the OpenPGP revocations that signers have reported.
type RevocationReader interface {
	Revocations(ctx context.Context) ([][]byte, error)
}

// SHA512Reader finds files by SHA-512, the digest that an OpenPGP signature covers. If the
// dashboard's store does not implement it, the dashboard has no such lookup.
type SHA512Reader interface {
	// ReleasesWith returns up to limit releases whose logged decision includes file, newest
	// first. An empty suite matches all suites.
	ReleasesWith(ctx context.Context, file attest.Digest512, suite string, limit int) ([]*coordinator.View, error)
}

// StandingReader reads the current result of each package (its [coordinator.Standing]), and
// its tries. The tries are the releases that were opened for the same build of one version.
// A part is the architecture-dependent or the architecture-independent half of a Debian
// source.
type StandingReader interface {
	// StandingCounts counts the packages by suite and result. Counts for days on or after
	// since are also split by day.
	StandingCounts(ctx context.Context, since time.Time) ([]coordinator.StandingCount, error)
	// Standings returns up to limit standings, most recently opened first. It uses only the
	// fields Suite, Source, Architecture and Result of f.
	Standings(ctx context.Context, f coordinator.Filter, limit int) ([]coordinator.Standing, error)
	// Tries returns, for each of releases, all releases with the same suite, source,
	// version, architecture and part, oldest first.
	Tries(ctx context.Context, releases []attest.Digest) (map[attest.Digest][]attest.Digest, error)
	// LastTryCounts counts the releases by suite and state, without those that a later try
	// has replaced.
	LastTryCounts(ctx context.Context) (map[string]map[coordinator.State]int, error)
}

// FindingsReader reads the health findings that the coordinators have published.
type FindingsReader interface {
	Findings(ctx context.Context) ([]health.Finding, error)
}
