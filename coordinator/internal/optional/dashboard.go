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

// ApprovedReader reads what is signed by approval. Only the pages about approvals and the search
// use it, so that nothing which counts rebuilds can find an approved file.
type ApprovedReader interface {
	Approved(ctx context.Context, f coordinator.ApprovedFilter, limit int) ([]coordinator.ApprovedView, error)
	ApprovedSignature(ctx context.Context, approval attest.Digest) ([]byte, error)
	ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, error)
}

// ChangeReader knows which packages have begun or ceased to reproduce.
type ChangeReader interface {
	ExemptButReproduced(ctx context.Context, p *policy.Policy, limit int) (coordinator.ChangedPackages, error)
	NoLongerReproduced(ctx context.Context, limit int) (coordinator.ChangedPackages, error)
}

// NameExemptionReader lists the packages that are exempt by name at present.
type NameExemptionReader interface {
	NameExemptions(ctx context.Context) ([]coordinator.NameExemption, error)
}

// PublishedReader reads which version of each package is published, and the rates that follow.
type PublishedReader interface {
	PublishedCounts(ctx context.Context, since time.Time) ([]standing.Count, error)
	PublishedHistory(ctx context.Context, steps int) ([]standing.Rate, error)
	PublishedVersions(ctx context.Context, f standing.PublishedFilter, limit int) ([]standing.PublishedVersion, error)
}

// QueueReader reads the queue.
type QueueReader interface {
	Queued(ctx context.Context, f backlog.Filter, limit int) ([]backlog.Request, error)
	NewestOf(ctx context.Context, request attest.Digest) (attest.Digest, error)
}

// RateReader reads whether two builds agree, and the rates that follow.
type RateReader interface {
	Reproductions(ctx context.Context, releases []attest.Digest) (map[attest.Digest]standing.Compared, error)
	RatedCounts(ctx context.Context, since time.Time) ([]standing.Count, error)
	RateHistory(ctx context.Context, steps int) ([]standing.Rate, error)
}

// RevocationReader has the OpenPGP revocations which signers have reported.
type RevocationReader interface {
	Revocations(ctx context.Context) ([][]byte, error)
}

// SHA512Reader finds files by the digest that an OpenPGP signature covers. If the Reader of a board
// does not implement it, the route does not exist.
type SHA512Reader interface {
	ReleasesWith(ctx context.Context, file attest.Digest512, suite string, limit int) ([]*coordinator.View, error)
}

// StandingReader reads what became of packages, and their tries.
type StandingReader interface {
	StandingCounts(ctx context.Context, since time.Time) ([]coordinator.StandingCount, error)
	Standings(ctx context.Context, f coordinator.Filter, limit int) ([]coordinator.Standing, error)
	Tries(ctx context.Context, releases []attest.Digest) (map[attest.Digest][]attest.Digest, error)
	LastTryCounts(ctx context.Context) (map[string]map[coordinator.State]int, error)
}

// FindingsReader reads what the coordinators have found wrong with the installation.
type FindingsReader interface {
	Findings(ctx context.Context) ([]health.Finding, error)
}
