package deploy_test

import (
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTheRebuildersOfAllInstallationsHaveTheSameRestrictions(t *testing.T) {
	first := parseUnit(t, read(t, "systemd", "reprosign-rebuilder@.service"))
	maps.Copy(first, parseUnit(t, read(t, "systemd", "root-agent.conf")))
	further := parseUnit(t, read(t, "systemd", "reprosign-rebuilder-for@.service"))
	for _, own := range []string{
		"Unit.Description", "Unit.Documentation", "Service.ExecStart", "Service.LoadCredential", "Service.EnvironmentFile",
		"Service.StateDirectory", "Service.InaccessiblePaths", "Service.TemporaryFileSystem", "Service.BindReadOnlyPaths",
	} {
		delete(first, own)
		delete(further, own)
	}
	if diff := cmp.Diff(first, further); diff != "" {
		t.Error(diff)
	}
}
