package sandbox

import "time"

// MeasureDiskEvery sets the least time between two measurements of what a build wrote.
func (b *Sandbox) MeasureDiskEvery(d time.Duration) { b.diskInterval = d }
