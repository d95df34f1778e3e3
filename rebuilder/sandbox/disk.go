package sandbox

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Between two looks at what a build wrote: at least diskInterval, and so much that looking takes a small part of the time.
const (
	diskInterval = 2 * time.Second
	diskShare    = 20
)

// watchDisk closes the returned channel when the directories hold more than limit bytes.
func watchDisk(ctx context.Context, dirs []string, limit int64, interval time.Duration) <-chan struct{} {
	full := make(chan struct{})
	go func() {
		wait := interval
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(wait):
			}
			began := time.Now()
			// A tree that changes while it is walked is the normal case: what cannot be read now is counted at the end.
			if used, _ := osfile.DiskUse(dirs...); used > limit {
				close(full)
				return
			}
			wait = max(interval, diskShare*time.Since(began))
		}
	}()
	return full
}
