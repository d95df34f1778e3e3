package rebuilder

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
)

func TestABuildLeavesTimeForItsReport(t *testing.T) {
	t.Parallel()
	const opened = attest.Time(1_700_000_000)
	for lasts, want := range map[time.Duration]time.Duration{
		20 * time.Second:   time.Second,
		10 * time.Minute:   30 * time.Second,
		20 * time.Minute:   time.Minute,
		7 * 24 * time.Hour: time.Minute,
	} {
		deadline := opened.Add(lasts)
		if got := deadline.Time().Sub(buildDeadline(attest.Opening{Opened: opened, Deadline: deadline})); got != want {
			t.Errorf("release that lasts %v: ended %v before its deadline, want %v", lasts, got, want)
		}
	}
}
