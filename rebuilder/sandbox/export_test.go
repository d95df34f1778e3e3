package sandbox

import (
	"time"

	"github.com/reprosign/reprosign/attest"
)

// MeasureDiskEvery sets the least time between two measurements of what a build wrote.
func (b *Sandbox) MeasureDiskEvery(d time.Duration) { b.diskInterval = d }

// WithoutProbe returns a sandbox of a level. A probe would cost more than most tests.
func WithoutProbe(cfg Config, level attest.Isolation) (*Sandbox, error) {
	cfg, err := cfg.withDefaults()
	return newSandbox(cfg, level), err
}

// Strike kills each of the processes that has the uid, as when no helper can be started.
func Strike(uid uint32, pids []int) { uidTree{uid}.strike(pids) }
