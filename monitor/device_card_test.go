package monitor_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/monitor"
)

func TestACardThatIsPulledOutIsMissedAndWhatItSignedMeanwhileIsAnAlarm(t *testing.T) {
	t.Parallel()
	s, m := counted(t)
	inFile := fmt.Sprintf("reprosign_hsm_uncounted{certificate=%q,key=\"file\"} 1\n", strings.Repeat("A", 40))
	m.more.Store(inFile)
	s.wants(t, "does not count", monitor.DeviceUncounted)

	m.absent.Store(true)
	m.more.Store(inFile + fmt.Sprintf("reprosign_hsm_count_unread{certificate=%q,key=\"stable\"} 1\n", m.certificate))
	s.wants(t, m.certificate, monitor.DeviceUnreachable)

	m.made.Add(1)
	m.absent.Store(false)
	m.more.Store(inFile)
	s.quiet(t)
	s.now += 3600
	s.wants(t, "1 are unexplained", monitor.DeviceCount)
}
