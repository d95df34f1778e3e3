package monitor_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
)

// beginRestore has the device get a backup with a count. It returns what finishes the restore.
func (m *fakeSignerMetrics) beginRestore(s *monitorFixture, count int64) (finish func()) {
	leaves := s.World.Log.Leaves
	leaf := attest.Digest(translog.LeafHash(leaves[len(leaves)-1]))
	m.extraLines.Store(fmt.Sprintf("reprosign_hsm_restore_begun_seconds %d\n", int64(s.now)))
	m.made.Store(count)
	return func() {
		s.now++
		m.extraLines.Store(fmt.Sprintf(`reprosign_hsm_restore_finished_seconds %d
reprosign_hsm_restore_log_entries{leaf="%v"} %d
reprosign_hsm_restore_signatures{key="stable"} %d
reprosign_hsm_restore_recorded_signatures{key="stable"} %d
`, int64(s.now), leaf, len(leaves), m.made.Load(), m.recorded.Load()))
	}
}

// sign has the device make the two signatures of a release.
func (m *fakeSignerMetrics) sign(t *testing.T, s *monitorFixture, attempt int) {
	t.Helper()
	m.made.Add(2)
	s.Release(t, attempt)
	s.Publish(t)
}

// settled returns a fixture whose device has certainly stored its count of 4.
func settled(t *testing.T) (*monitorFixture, *fakeSignerMetrics) {
	t.Helper()
	s, m := newDeviceFixture(t)
	s.wantQuiet(t)
	s.now += twoHours
	s.wantQuiet(t)
	return s, m
}

// staysQuiet looks again when the log has had its time.
func (s *monitorFixture) staysQuiet(t *testing.T) {
	t.Helper()
	s.now += 15 * 60
	s.wantQuiet(t)
}

// findsSecret checks that one more signature is an alarm.
func (s *monitorFixture) findsSecret(t *testing.T, m *fakeSignerMetrics) {
	t.Helper()
	m.made.Add(1)
	s.wantQuiet(t)
	s.now += 15 * 60
	s.wantRaised(t, ": 1 are unexplained", monitor.DeviceCount)
}

func TestARecordedRestoreIsAnAnnouncementAndNoAlarm(t *testing.T) {
	t.Parallel()
	s, m := settled(t)
	finish := m.beginRestore(s, 1)
	s.wantQuiet(t)
	finish()
	p := s.runPass(t)
	if len(p.Raised) != 1 || p.Alarming() || !strings.Contains(p.Raised[0].What, "last seen at 4, and is now compared from 1 on") {
		t.Errorf("got %+v, expected one announcement", p)
	}
	s.restart(t)
	m.sign(t, s, 3)
	s.wantQuiet(t)
	s.staysQuiet(t)
	s.findsSecret(t, m)
	m.made.Store(0)
	s.wantRaised(t, "no restore is recorded", monitor.DeviceCount)
}

func TestAMonitorThatWasOffFindsASecretSignatureAfterTwoRestores(t *testing.T) {
	t.Parallel()
	s, m := settled(t)
	m.sign(t, s, 3)
	m.beginRestore(s, 4)()
	m.recorded.Add(1)
	m.made.Add(1)
	m.beginRestore(s, 0)()
	m.sign(t, s, 4)
	m.recorded.Add(1)
	m.made.Add(2) // one of them in secret
	s.wantRaised(t, "restored from a backup", monitor.DeviceRestored)
	s.now += 15 * 60
	s.wantRaised(t, ": 1 are unexplained", monitor.DeviceCount)
}

func TestARestoreDoesNotHideAnExcessThatWasSeen(t *testing.T) {
	t.Parallel()
	s, m := settled(t)
	m.made.Add(1)
	s.wantQuiet(t)
	m.beginRestore(s, 2)()
	s.wantRaised(t, "restored from a backup", monitor.DeviceRestored)
	s.now += 15 * 60
	s.wantRaised(t, ": 1 are unexplained", monitor.DeviceCount)
}

func TestEntriesOfAnotherLogDoNotCountAsBeforeARestore(t *testing.T) {
	t.Parallel()
	s, m := settled(t)
	m.sign(t, s, 3)
	m.beginRestore(s, 0)()
	// The signer's log had as many entries, but others. The last signatures here came after the restore.
	more, _ := m.extraLines.Load().(string)
	m.extraLines.Store(regexp.MustCompile(`leaf="\w+"`).ReplaceAllString(more, `leaf="other"`))
	m.made.Add(2)
	s.wantRaised(t, "restored from a backup", monitor.DeviceRestored)
	s.staysQuiet(t)
	s.findsSecret(t, m)
}

func TestARestoreBeforeTheFirstLookIsNotAnnounced(t *testing.T) {
	t.Parallel()
	s, m := newDeviceFixture(t)
	m.beginRestore(s, 1)()
	s.wantQuiet(t)
	s.findsSecret(t, m)
}

func TestARestoreThatDoesNotEndIsAnAlarm(t *testing.T) {
	t.Parallel()
	s, m := settled(t)
	m.beginRestore(s, 1)
	s.wantQuiet(t)
	s.now += 3600
	finish := m.beginRestore(s, 1)
	s.restart(t)
	s.wantRaised(t, "reprosign hsm restore again", monitor.RestoreUnfinished)
	s.wantQuiet(t, monitor.RestoreUnfinished)
	finish()
	s.wantRaised(t, "restored from a backup", monitor.DeviceRestored)
	s.wantQuiet(t)
}

func TestTheStateOfAReleasedMonitorFollowsARestore(t *testing.T) {
	t.Parallel()
	for name, lookedAfter := range map[string]bool{"that it missed": false, "that it has looked past": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, m := newDeviceFixture(t)
			s.wantQuiet(t)
			m.beginRestore(s, 4)()
			m.sign(t, s, 3)
			if lookedAfter {
				ignored := m.extraLines.Swap("")
				s.wantQuiet(t)
				m.extraLines.Store(ignored)
			}
			s.stop(t)
			released := regexp.MustCompile(`"looked":"[^"]+",`).ReplaceAllString(stateOf(t, s), "")
			testkit.Check(t, os.WriteFile(fileOf(t, s, "state.json"), []byte(released), 0o600))
			s.start(t)
			s.wantRaised(t, "restored from a backup", monitor.DeviceRestored)
			s.staysQuiet(t)
			s.findsSecret(t, m)
		})
	}
}
