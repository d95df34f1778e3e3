package optional

import (
	"context"
	"time"
)

// DisproofStore remembers over restarts that a checkpoint has contradicted the database.
type DisproofStore interface {
	KeepDisproof(ctx context.Context, who string, note []byte) error
	Disproof(ctx context.Context) (who string, note []byte, err error)
}

// PaceStore lets all replicas together keep to the witnesses' limits.
type PaceStore interface {
	BeginWitnessRound(ctx context.Context, interval time.Duration) (wait time.Duration, err error)
	PauseWitness(ctx context.Context, key string, pause time.Duration) error
	WitnessPauses(ctx context.Context) (map[string]time.Duration, error)
}
