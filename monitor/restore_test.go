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
func (m *metered) beginRestore(s *scene, count int64) (finish func()) {
	leaves := s.World.Log.Leaves
	leaf := attest.Digest(translog.LeafHash(leaves[len(leaves)-1]))
	m.more.Store(fmt.Sprintf("reprosign_hsm_restore_begun_seconds %d\n", int64(s.now)))
	m.made.Store(count)
	return func() {
		s.now++
		m.more.Store(fmt.Sprintf(`reprosign_hsm_restore_finished_seconds %d
reprosign_hsm_restore_log_entries{leaf="%v"} %d
reprosign_hsm_restore_signatures{key="stable"} %d
reprosign_hsm_restore_recorded_signatures{key="stable"} %d
`, int64(s.now), leaf, len(leaves), m.made.Load(), m.recorded.Load()))
	}
}

// sign has the device make the two signatures of a release.
func (m *metered) sign(t *testing.T, s *scene, attempt int) {
	t.Helper()
	m.made.Add(2)
	s.Release(t, attempt)
	s.Publish(t)
}

// settled returns a scene whose count of 4 the device has certainly written.
func settled(t *testing.T) (*scene, *metered) {
	t.Helper()
	s, m := counted(t)
	s.quiet(t)
	s.now += twoHours
	s.quiet(t)
	return s, m
}

// staysQuiet looks again when the log has had its time.
func (s *scene) staysQuiet(t *testing.T) {
	t.Helper()
	s.now += 15 * 60
	s.quiet(t)
}

// findsSecret checks that one more signature is an alarm.
func (s *scene) findsSecret(t *testing.T, m *metered) {
	t.Helper()
	m.made.Add(1)
	s.quiet(t)
	s.now += 15 * 60
	s.wants(t, ": 1 are unexplained", monitor.DeviceCount)
}

func TestARecordedRestoreIsAnAnnouncementAndNoAlarm(t *testing.T) {
	t.Parallel()
	s, m := settled(t)
	finish := m.beginRestore(s, 1)
	s.quiet(t)
	finish()
	p := s.pass(t)
	if len(p.Raised) != 1 || p.Alarming() || !strings.Contains(p.Raised[0].What, "last seen at 4, and is now compared from 1 on") {
		t.Errorf("got %+v, expected one announcement", p)
	}
	s.restart(t)
	m.sign(t, s, 3)
	s.quiet(t)
	s.staysQuiet(t)
	s.findsSecret(t, m)
	m.made.Store(0)
	s.wants(t, "no restore is recorded", monitor.DeviceCount)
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
	s.wants(t, "restored from a backup", monitor.DeviceRestored)
	s.now += 15 * 60
	s.wants(t, ": 1 are unexplained", monitor.DeviceCount)
}

func TestARestoreDoesNotHideAnExcessThatWasSeen(t *testing.T) {
	t.Parallel()
	s, m := settled(t)
	m.made.Add(1)
	s.quiet(t)
	m.beginRestore(s, 2)()
	s.wants(t, "restored from a backup", monitor.DeviceRestored)
	s.now += 15 * 60
	s.wants(t, ": 1 are unexplained", monitor.DeviceCount)
}

func TestEntriesOfAnotherLogDoNotCountAsBeforeARestore(t *testing.T) {
	t.Parallel()
	s, m := settled(t)
	m.sign(t, s, 3)
	m.beginRestore(s, 0)()
	// The signer's log had as many entries, but others. The last signatures here came after the restore.
	more, _ := m.more.Load().(string)
	m.more.Store(regexp.MustCompile(`leaf="\w+"`).ReplaceAllString(more, `leaf="other"`))
	m.made.Add(2)
	s.wants(t, "restored from a backup", monitor.DeviceRestored)
	s.staysQuiet(t)
	s.findsSecret(t, m)
}

func TestARestoreBeforeTheFirstLookIsNotAnnounced(t *testing.T) {
	t.Parallel()
	s, m := counted(t)
	m.beginRestore(s, 1)()
	s.quiet(t)
	s.findsSecret(t, m)
}

func TestARestoreThatDoesNotEndIsAnAlarm(t *testing.T) {
	t.Parallel()
	s, m := settled(t)
	m.beginRestore(s, 1)
	s.quiet(t)
	s.now += 3600
	finish := m.beginRestore(s, 1)
	s.restart(t)
	s.wants(t, "reprosign hsm restore again", monitor.RestoreUnfinished)
	s.quiet(t, monitor.RestoreUnfinished)
	finish()
	s.wants(t, "restored from a backup", monitor.DeviceRestored)
	s.quiet(t)
}

func TestTheStateOfAReleasedMonitorFollowsARestore(t *testing.T) {
	t.Parallel()
	for name, lookedAfter := range map[string]bool{"that it missed": false, "that it has looked past": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, m := counted(t)
			s.quiet(t)
			m.beginRestore(s, 4)()
			m.sign(t, s, 3)
			if lookedAfter {
				ignored := m.more.Swap("")
				s.quiet(t)
				m.more.Store(ignored)
			}
			s.stop(t)
			released := regexp.MustCompile(`"looked":"[^"]+",`).ReplaceAllString(stateOf(t, s), "")
			testkit.Check(t, os.WriteFile(fileOf(t, s, "state.json"), []byte(released), 0o600))
			s.start(t)
			s.wants(t, "restored from a backup", monitor.DeviceRestored)
			s.staysQuiet(t)
			s.findsSecret(t, m)
		})
	}
}
