package monitor_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/monitor"
)

func TestACardThatIsPulledOutIsMissedAndWhatItSignedMeanwhileIsAnAlarm(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	inFile := fmt.Sprintf("reprosign_hsm_uncounted{certificate=%q,key=\"file\"} 1\n", strings.Repeat("A", 40))
	m.extraLines.Store(inFile)
	s.wantRaised(t, "does not count", monitor.DeviceUncounted)

	m.omitCount.Store(true)
	m.extraLines.Store(inFile + fmt.Sprintf("reprosign_hsm_count_unread{certificate=%q,key=\"stable\"} 1\n", m.certificate))
	s.wantRaised(t, m.certificate, monitor.DeviceUnreachable)

	m.made.Add(1)
	m.omitCount.Store(false)
	m.extraLines.Store(inFile)
	s.wantQuiet(t)
	s.now += 3600
	s.wantRaised(t, "1 are unexplained", monitor.DeviceCount)
}
