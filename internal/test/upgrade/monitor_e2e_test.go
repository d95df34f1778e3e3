//go:build e2e

package upgrade_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// monitorState is the part of a monitor's state.json that the tests read.
type monitorState struct {
	Entries int
	Alarms  []struct {
		Kind, At string
		Stands   bool
	}
}

// wantMonitorsGoOn runs today's monitor on each state that a released monitor stored about the log
// of then. The log must since have got a policy that loosens the rule of each index.
func (u *upgraded) wantMonitorsGoOn(t *testing.T, then released) {
	t.Helper()
	status := statusAlarm
	if then.first() {
		status = 0 // It has no index.
	}
	for _, version := range allWith(t, "monitor") {
		if version.lastRecorded(t).dir != then.dir {
			continue
		}
		parent := "monitor-" + filepath.Base(version.dir)
		dir := parent + "/log.example.org-" + attest.SHA256([]byte(u.url)).Short()
		testkit.Check(t, os.CopyFS(u.path(dir), os.DirFS(filepath.Join(version.dir, "monitor"))))

		var before, after monitorState
		testkit.Check(t, json.Unmarshal(u.read(t, dir+"/state.json"), &before))
		u.runProgramWithStatus(t, status, "reprosign", "log", "monitor", "--once", "--state", parent, "--trust", "policy.json",
			"--hsm-count", "http://"+u.mapAddress(thenSigner), u.url)
		testkit.Check(t, json.Unmarshal(u.read(t, dir+"/state.json"), &after))

		if after.Entries <= before.Entries {
			t.Errorf("%s has %d entries, want more than the stored %d", parent, after.Entries, before.Entries)
		}
		if len(after.Alarms) == 0 || after.Alarms[0] != before.Alarms[0] {
			t.Fatalf("%s has the alarms %v, want the stored %v first", parent, after.Alarms, before.Alarms[0])
		}
		for i, alarm := range after.Alarms {
			isExpected := i < len(before.Alarms) || alarm.Kind == "new-policy" || alarm.Kind == "looser-index"
			if alarm.Stands || !isExpected {
				t.Errorf("%s has the false alarm %+v", parent, alarm)
			}
		}
	}
}
