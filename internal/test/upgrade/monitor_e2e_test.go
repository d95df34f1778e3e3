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
	Alarms  []struct{ Kind, At string }
}

// wantMonitorsGoOn runs today's monitor on each state that a released monitor stored about the log
// of then. The log must have grown since.
func (u *upgraded) wantMonitorsGoOn(t *testing.T, then released) {
	t.Helper()
	for _, version := range allWith(t, "monitor") {
		if version.lastRecorded(t).dir != then.dir {
			continue
		}
		parent := "monitor-" + filepath.Base(version.dir)
		dir := parent + "/log.example.org-" + attest.SHA256([]byte(u.url)).Short()
		testkit.Check(t, os.CopyFS(u.path(dir), os.DirFS(filepath.Join(version.dir, "monitor"))))

		var before, after monitorState
		testkit.Check(t, json.Unmarshal(u.read(t, dir+"/state.json"), &before))
		u.runProgram(t, "reprosign", "log", "monitor", "--once", "--state", parent, "--trust", "policy.json",
			"--hsm-count", "http://"+u.mapAddress(thenSigner), u.url)
		testkit.Check(t, json.Unmarshal(u.read(t, dir+"/state.json"), &after))

		if after.Entries <= before.Entries {
			t.Errorf("%s has %d entries, want more than the stored %d", parent, after.Entries, before.Entries)
		}
		if len(after.Alarms) == 0 || after.Alarms[0] != before.Alarms[0] {
			t.Errorf("%s has the alarms %v, want the stored %v first", parent, after.Alarms, before.Alarms[0])
		}
	}
}
