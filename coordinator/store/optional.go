package store

import "github.com/reprosign/reprosign/coordinator/internal/optional"

// The sequencer and the dashboard look for these methods at run time, and would go on without them.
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
