package setup

import (
	"maps"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAHostNameIsOnlyForOtherMachines(t *testing.T) {
	t.Parallel()
	const name = "log.example.org"
	made := newInstallation(t)
	made.Address = name
	testkit.Must(made.Plan().Make(t.Context()))
	moved := installed(t)
	moveTo(t, moved, "old.example.org")
	moveTo(t, moved, name)
	for _, in := range []Installation{made, moved} {
		invitation, _, err := readInvitation(in.InvitationFile())
		testkit.Check(t, err)
		local := settingOf(t, in.Place, "signer.toml", "nats.url")
		for _, c := range [][2]string{
			{invitation.Bus, "tls://log.example.org:4222"},
			{local, "tls://127.0.0.1:4222"},
			{in.PublicBus(local), invitation.Bus},
			{settingOf(t, in.Place, "coordinator.toml", "nats.listen"), ":4222"},
			{settingOf(t, in.Place, "coordinator.toml", "public_url"), ""},
			{settingOf(t, in.Place, "dashboard.toml", "listen"), "127.0.0.1:8080"},
		} {
			if c[0] != c[1] {
				t.Errorf("got %s, want %s", c[0], c[1])
			}
		}
		if !isBusKeyFor([]byte(invitation.CA), name) || !isBusKeyFor([]byte(invitation.CA), loopback) {
			t.Error("the certificate lacks the name or loopback")
		}
		moveTo(t, in, "192.0.2.1")
		if got := settingOf(t, in.Place, "signer.toml", "nats.url"); got != "tls://192.0.2.1:4222" {
			t.Errorf("back at an IP address, the signer has %s", got)
		}
	}
}

func TestABadNameOrWebSocketIsRefusedBeforeAnythingChanges(t *testing.T) {
	t.Parallel()
	in := installed(t)
	web := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	defer web.Close()
	before := contents(t, in.Dir)
	for _, c := range []struct{ address, webSocket, want string }{
		{"192.0.2.300", "", "or a host name"},
		{"https://log.example.org", "", "or a host name"},
		{"localhost", "127.0.0.1:4443", "requires TLS"},
		{"log.example.org", "443", "expected :443"},
		{"log.example.org", ":4222", "have port 4222 already"},
		{"log.example.org", web.Addr().String(), "if a web server has"},
	} {
		_, err := quiet(new([]string)).ChangeAddress(t.Context(), AddressOptions{Dir: in.Dir, Address: c.address, WebSocket: c.webSocket})
		if err == nil || !strings.Contains(failure.InlineAdvice(err).Error(), c.want) {
			t.Errorf("%v: got %v", c, err)
		}
	}
	if !maps.Equal(before, contents(t, in.Dir)) {
		t.Error("something was changed")
	}
}

func TestAWitnessIsKnownByItsHostName(t *testing.T) {
	t.Parallel()
	o := JoinOptions{Invitation: installed(t).InvitationFile(), Dir: filepath.Join(t.TempDir(), "w"), Role: witnessName, Name: "w.example.net"}
	for _, o.Address = range []string{"w.example.net", "new.example.net"} {
		j, err := quiet(new([]string)).Join(t.Context(), o)
		testkit.Check(t, err)
		if listen := settingOf(t, j.Place, witnessSettings, "listen"); j.Request.URL != "http://"+o.Address+listen {
			t.Errorf("it listens at %s, and asks for %s", listen, j.Request.URL)
		}
	}
}
