package optional

import (
	"context"
	"time"
)

// DisproofStore persists a checkpoint that contradicts the database, so that the evidence
// of a fork survives a restart.
type DisproofStore interface {
	// KeepDisproof stores note, a signed checkpoint, and the name of the party that
	// presented it, who. It replaces a different checkpoint that was stored earlier.
	KeepDisproof(ctx context.Context, who string, note []byte) error
	// Disproof returns the values that KeepDisproof stored last. note is nil if there are
	// none.
	Disproof(ctx context.Context) (who string, note []byte, err error)
}

// PaceStore shares the witnesses' rate limits among all replicas.
type PaceStore interface {
	// BeginWitnessRound lets one caller in each interval contact the witnesses. It returns
	// 0 to that caller, and the remaining time to all others.
	BeginWitnessRound(ctx context.Context, interval time.Duration) (wait time.Duration, err error)
	// PauseWitness records that a witness must get no requests for the duration pause. key
	// is the witness's verifier key.
	PauseWitness(ctx context.Context, key string, pause time.Duration) error
	// WitnessPauses returns the remaining time of each current pause, by verifier key.
	WitnessPauses(ctx context.Context) (map[string]time.Duration, error)
}
