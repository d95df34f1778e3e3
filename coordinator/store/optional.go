package store

import "github.com/reprosign/reprosign/coordinator/internal/optional"

// The sequencer and the dashboard detect these interfaces with type assertions, so a
// missing method would otherwise go unnoticed.
var (
	_ optional.DisproofStore = (*Writer)(nil)
	_ optional.PaceStore     = (*Writer)(nil)

	_ optional.ApprovedReader      = (*Reader)(nil)
	_ optional.ChangeReader        = (*Reader)(nil)
	_ optional.FindingsReader      = (*Reader)(nil)
	_ optional.NameExemptionReader = (*Reader)(nil)
	_ optional.PublishedReader     = (*Reader)(nil)
	_ optional.QueueReader         = (*Reader)(nil)
	_ optional.RateReader          = (*Reader)(nil)
	_ optional.RevocationReader    = (*Reader)(nil)
	_ optional.SHA512Reader        = (*Reader)(nil)
	_ optional.StandingReader      = (*Reader)(nil)
)
