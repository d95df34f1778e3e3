package sandbox

import (
	"time"

	"github.com/reprosign/reprosign/attest"
)

// MeasureDiskEvery sets the minimum interval between two measurements of a build's disk
// usage.
func (b *Sandbox) MeasureDiskEvery(d time.Duration) { b.diskInterval = d }

// WithoutProbe returns a sandbox with the given isolation level without probing the host,
// which would take longer than most tests.
func WithoutProbe(cfg Config, level attest.Isolation) (*Sandbox, error) {
	cfg, err := cfg.withDefaults()
	return newSandbox(cfg, level), err
}

// Strike kills each process in pids that runs as uid. This is the fallback for when no
// helper can be started.
func Strike(uid uint32, pids []int) { uidTree{uid}.strike(pids) }
