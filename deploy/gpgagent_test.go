package deploy_test

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestTheSignersGPGAgentHasItsUserAndNoNetwork(t *testing.T) {
	const name = "reprosign-gpg-agent.service"
	path := abs(t, filepath.Join("systemd", name))
	if said := analyze(t, "verify", "--man=no", "--recursive-errors=no", path); said != "" {
		t.Errorf("systemd-analyze verify:\n%s", said)
	}
	analyze(t, "security", "--offline=yes", "--no-pager", "--threshold=25", path)
	u, signer := parseUnit(t, read(t, "systemd", name)), parseUnit(t, read(t, "systemd", "reprosign-signer.service"))
	if !slices.Equal(u["Service.User"], signer["Service.User"]) || !slices.Equal(u["Service.IPAddressDeny"], []string{"any"}) {
		t.Errorf("%s has another user than the signer, or can reach the network", name)
	}
}
