package monitor

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/reprosign/reprosign/attest"
)

// history is a device, a log and a monitor that looks at them now and then.
type history struct {
	now           attest.Time
	count, logged int64
	record        deviceRecord
	alarms        []Alarm

	// The last restore, as the signer's metrics have it.
	finished               attest.Time
	restored, loggedBefore int64
}

func (h *history) look() {
	if h.finished > h.record.Restored {
		h.record.restore(h.finished, h.restored, h.loggedBefore, h.now)
	}
	if a, bad := h.record.balance("A", h.count, 0, h.logged, h.now, DefaultDevice); bad {
		h.alarms = append(h.alarms, a)
	}
}

// settle looks, and again when the log has had its time.
func (h *history) settle() {
	h.look()
	h.now = h.now.Add(DefaultDevice)
	h.look()
}

// restore replaces the device by one with any count, also a higher one: a restore may follow
// the restore of an older backup.
func (h *history) restore(t *rapid.T) {
	h.now = h.now.Add(time.Duration(rapid.IntRange(1, 48*3600).Draw(t, "seconds without a device")) * time.Second)
	h.count = rapid.Int64Range(0, h.count+20).Draw(t, "count of the backup")
	h.finished, h.restored, h.loggedBefore = h.now, h.count, h.logged
}

// honest draws a history in which each signature reaches the log. If late, some that the lost
// device made do so only after its restore.
func honest(t *rapid.T, late bool) *history {
	h := &history{now: attest.At(time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC)), count: rapid.Int64Range(0, 50).Draw(t, "first count")}
	h.record.Explained = h.count
	h.look()
	maybeLook := func(t *rapid.T) {
		if rapid.Bool().Draw(t, "look") {
			h.look()
		}
	}
	t.Repeat(map[string]func(*rapid.T){
		"look":    func(*rapid.T) { h.look() },
		"restore": h.restore,
		"wait":    func(t *rapid.T) { h.now += attest.Time(rapid.IntRange(1, 5*3600).Draw(t, "seconds")) },
		"sign": func(t *rapid.T) {
			n := rapid.Int64Range(1, 5).Draw(t, "signatures")
			h.count += n
			maybeLook(t)
			if late && rapid.Bool().Draw(t, "device lost") {
				h.restore(t)
				maybeLook(t)
			}
			h.logged += n
			h.now += 60
			maybeLook(t)
		},
	})
	return h
}

func TestRestoresCauseNoAlarmWheneverTheMonitorLooks(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := honest(t, true)
		h.settle()
		if len(h.alarms) > 0 {
			t.Errorf("alarms without a secret signature: %v", h.alarms)
		}
	})
}

func TestASecretSignatureAfterTheLastRestoreIsFoundWheneverTheMonitorLooked(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := honest(t, false)
		h.count++
		h.settle()
		if len(h.alarms) != 1 {
			t.Errorf("got %v, expected one alarm", h.alarms)
		}
	})
}

func TestASecretSignatureThatWasSeenIsFoundAfterAnyRestore(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := honest(t, false)
		h.count++
		h.look()
		h.restore(t)
		h.settle()
		if len(h.alarms) != 1 {
			t.Errorf("got %v, expected one alarm", h.alarms)
		}
	})
}
