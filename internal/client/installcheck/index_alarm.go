package installcheck

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// An alarm records why an index of a source (an entry in the package manager's
// configuration) was refused, until a later index of that source verifies. The status shows
// the alarms, because nobody reads the output of an unattended update.
const (
	alarmsDir = "alarms" // has a file for each source, named by the ID of its index
	// oldAlarmFile is where earlier versions of this program kept one alarm for all sources.
	oldAlarmFile = "alarm.txt"
)

func (r *repository) alarmPath(id string) string { return r.path(filepath.Join(alarmsDir, id)) }

// raiseAlarm stores the reason for refusing an index. It does so even for a reason that
// looks harmless, such as unavailable evidence, because an attacker with a stolen key can
// cause that too. But only a suspicious reason replaces an existing alarm.
func (r *repository) raiseAlarm(x *source, reason error) {
	alarm := fmt.Errorf("at %v, the index of %s did not verify: %w", attest.At(r.machine.Now()), x.Title, reason)
	switch {
	case isSuspicious(reason):
		alarm = r.adviseOfTheft(alarm)
	case osfile.Exists(r.alarmPath(x.ID)):
		return // keep the earlier alarm, which may be more serious
	}
	err := installFile(r.alarmPath(x.ID), []byte(failure.InlineAdvice(alarm).Error()))
	if err != nil {
		r.machine.Warning(err)
	}
}

// clearAlarm ends the alarm of a source. Any enabled repository may have it, because a source can move from one
// suite to another.
func (s *survey) clearAlarm(x *Index) {
	for _, r := range s.enabled {
		r.removeAlarms(r.alarmPath(x.ID))
		if x.IsAt(r.Location) {
			r.removeAlarms(r.path(oldAlarmFile))
		}
	}
}

// clearAlarmsOfRemovedSources ends the alarms of the sources that the package manager no longer has. No later
// index would ever end them.
func (s *survey) clearAlarmsOfRemovedSources() {
	configured := map[string]bool{}
	for _, x := range s.configured {
		configured[x.ID] = true
	}
	for _, r := range s.enabled {
		err := deleteAllBut(r.path(alarmsDir), configured)
		if err != nil {
			r.machine.Warning(err)
		}
	}
}

// clearAlarmsOf ends all alarms of a repository that the user has just enabled, and the alarms that other
// repositories have for its location. It reports whether there were any.
func (s *survey) clearAlarmsOf(r *repository) (found bool) {
	before := s.countAlarms()
	r.removeAlarms(r.path(alarmsDir), r.path(oldAlarmFile))
	for _, x := range s.configured {
		if x.IsAt(r.Location) {
			s.clearAlarm(x)
		}
	}
	return s.countAlarms() < before
}

func (s *survey) countAlarms() (count int) {
	for _, r := range s.enabled {
		count += len(r.alarms())
	}
	return count
}

func (r *repository) removeAlarms(paths ...string) {
	for _, path := range paths {
		err := os.RemoveAll(path)
		if err != nil {
			r.machine.Warning(err)
		}
	}
}

// alarms returns the stored alarms as errors, and any errors from reading them.
func (r *repository) alarms() (alarms []error) {
	ids, err := namesIn(r.path(alarmsDir))
	if err != nil {
		return []error{err}
	}
	paths := []string{r.path(oldAlarmFile)}
	for _, id := range ids {
		paths = append(paths, r.alarmPath(id))
	}
	for _, path := range paths {
		alarm := r.readAlarm(path)
		if alarm != nil {
			alarms = append(alarms, alarm)
		}
	}
	return alarms
}

func (r *repository) readAlarm(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return osfile.IgnoreMissing(err)
	}
	return failure.Advise(errors.New(string(text)), "this is cleared when a later index of that source verifies: update the package lists, and run %s",
		r.machine.Command("refresh"))
}
