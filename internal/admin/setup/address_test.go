package setup

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// quiet returns an installer whose warnings are collected.
func quiet(warnings *[]string) Installer {
	return Installer{
		Warn:    func(format string, args ...any) { *warnings = append(*warnings, fmt.Sprintf(format, args...)) },
		Created: func([]File) {}, Output: io.Discard,
	}
}

// installed returns a complete installation at a loopback address that nobody else uses.
func installed(t *testing.T) Installation {
	t.Helper()
	in := newInstallation(t)
	in.Address = "127.24.0.1"
	in.Dashboard = DashboardPrivate
	_, err := in.Plan().Make(t.Context())
	testkit.Check(t, err)
	return in
}

// planMove collects a move to an address that this machine need not have.
func planMove(t *testing.T, in Installation, address string) *move {
	t.Helper()
	m, err := beginMove(AddressOptions{Dir: in.Dir, Address: address})
	testkit.Check(t, err)
	m.warn = func(string, ...any) {}
	testkit.Check(t, m.plan())
	return m
}

func moveTo(t *testing.T, in Installation, address string) {
	t.Helper()
	_, err := rewrite(planMove(t, in, address).files...)
	testkit.Check(t, err)
}

func editFile(t *testing.T, path, old, replacement string) {
	t.Helper()
	data, err := os.ReadFile(path)
	testkit.Check(t, err)
	if !strings.Contains(string(data), old) {
		t.Fatalf("%s has no %q:\n%s", path, old, data)
	}
	testkit.Check(t, os.WriteFile(path, []byte(strings.Replace(string(data), old, replacement, 1)), 0o600))
}

func settingOf(t *testing.T, p Place, file, name string) string {
	t.Helper()
	f, err := readSettings(p.Public(file))
	testkit.Check(t, err)
	return f.get(name)
}

func TestAnInterruptedMoveEndsAtAnyAddressAndTheWayBackLosesNoEdit(t *testing.T) {
	t.Parallel()
	in := installed(t)
	editFile(t, in.Public("signer.toml"), "[nats]", "# Mine.\n[nats] # too")
	editFile(t, in.Public("coordinator.toml"), "[nats]", "[nats]\ncertificate = ''\nca = ''")
	before := contents(t, in.Dir)
	for stop := range planMove(t, in, "192.0.2.1").files {
		_, err := rewrite(planMove(t, in, "192.0.2.1").files[:stop]...)
		testkit.Check(t, err)
		moveTo(t, in, "2001:db8::1")
		for _, file := range []string{"signer.toml", "rebuilder.toml", "config.toml"} {
			if url, ca := settingOf(t, in.Place, file, "nats.url"), settingOf(t, in.Place, file, "nats.ca"); url != "tls://[2001:db8::1]:4222" || ca != in.Public("bus.pem") {
				t.Errorf("after %d files: %s has %s and %q", stop, file, url, ca)
			}
		}
		invitation, _, err := readInvitation(in.InvitationFile())
		testkit.Check(t, err)
		moved := contents(t, in.Dir)
		if invitation.CA != moved["bus.pem"] || !isBusKeyFor([]byte(invitation.CA), "2001:db8::1") || !strings.HasSuffix(moved["private/coordinator/bus.pem"], invitation.CA) {
			t.Errorf("after %d files: the invitation has the wrong certificate", stop)
		}
		moveTo(t, in, "2001:db8::1")
		if !maps.Equal(moved, contents(t, in.Dir)) {
			t.Errorf("after %d files: a second move has changed something", stop)
		}
		moveTo(t, in, in.Address)
	}
	after := contents(t, in.Dir)
	maps.DeleteFunc(after, func(path, _ string) bool { return strings.HasSuffix(path, "bus.pem") })
	if diff := cmp.Diff(before, after); diff != "" {
		t.Error(diff)
	}
}

func TestAMoveLeavesWhatIsElsewhere(t *testing.T) {
	t.Parallel()
	in := installed(t)
	editFile(t, in.Public("coordinator.toml"), "[nats]", "[nats]\nurl = 'tls://bus.example.org:4222'")
	editFile(t, in.Public("coordinator.toml"), "http://127.24.0.1:8080", "https://releases.example.org")
	before := contents(t, in.Dir)
	var warnings []string
	m, err := quiet(&warnings).ChangeAddress(t.Context(), AddressOptions{Dir: in.Dir, Address: "127.24.0.2"})
	testkit.Check(t, err)
	want := []string{in.Public("dashboard.toml")}
	for _, role := range openRoles[1:] { // these name the dashboard
		want = append(want, in.InvitationFor(role))
	}
	want = append(want, in.Public(AnswersFile))
	if !cmp.Equal(m.Changed, want) || len(warnings) != 2 {
		t.Errorf("changed %q with the warnings %q", m.Changed, warnings)
	}
	if got := contents(t, in.Dir)["signer.toml"]; got != before["signer.toml"] {
		t.Errorf("the signer's settings:\n%s", got)
	}
}

func TestAMoveKeepsTheOperatorsOwnTLSKey(t *testing.T) {
	t.Parallel()
	in := installed(t)
	moveTo(t, in, "192.0.2.1")
	const own = "the key and certificate from an authority"
	testkit.Check(t, os.WriteFile(in.busKey(), []byte(own), 0o600))
	moveTo(t, in, "192.0.2.2")
	if key, err := os.ReadFile(in.busKey()); string(key) != own || settingOf(t, in.Place, "config.toml", "nats.url") != "tls://192.0.2.2:4222" {
		t.Errorf("the key is %q, %v", key, err)
	}
}

func TestABadAddressIsRefusedBeforeAnythingChanges(t *testing.T) {
	t.Parallel()
	in := installed(t)
	taken, err := new(net.ListenConfig).Listen(context.Background(), "tcp", "127.24.0.3:0")
	testkit.Check(t, err)
	defer taken.Close()
	editFile(t, in.Public("dashboard.toml"), "127.24.0.1:8080", strings.Replace(taken.Addr().String(), ".3:", ".1:", 1))
	before := contents(t, in.Dir)
	for address, want := range map[string]string{
		"0.0.0.0": "not a specific IP address", "192.0.2.1:4222": "not a specific IP address",
		"203.0.113.77": "not an address of this machine", "127.24.0.3": "is in use",
	} {
		if _, err := quiet(new([]string)).ChangeAddress(t.Context(), AddressOptions{Dir: in.Dir, Address: address}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", address, err, want)
		}
	}
	if !maps.Equal(before, contents(t, in.Dir)) {
		t.Error("something was changed")
	}
}
