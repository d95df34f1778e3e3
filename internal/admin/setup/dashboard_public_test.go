package setup

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// installedAt returns a complete installation at an address that this machine need not have.
func installedAt(t *testing.T, address string, v Visibility) Installation {
	t.Helper()
	in := newInstallation(t)
	in.Address = address
	in.Dashboard = v
	testkit.Must(in.Plan().Make(t.Context()))
	return in
}

// installedEarlier returns an installation as the init of an earlier version left it.
func installedEarlier(t *testing.T, address string) Installation {
	t.Helper()
	in := installedAt(t, address, DashboardPublic)
	editFile(t, in.Public(AnswersFile), "dashboard = 'public'\n", "")
	return in
}

// wantDashboard checks where the dashboard listens, and which link others get.
func wantDashboard(t *testing.T, in Installation, listen, link string) {
	t.Helper()
	if got := settingOf(t, in.Place, dashboardSettings, "listen"); got != listen {
		t.Errorf("the dashboard listens at %q, want %q", got, listen)
	}
	if got := in.PublicDashboard(); got != link {
		t.Errorf("public_url is %q, want %q", got, link)
	}
	invitation, _, err := readInvitation(in.InvitationFor(monitorName))
	testkit.Check(t, err)
	if invitation.Dashboard != link {
		t.Errorf("a monitor is invited to %q, want %q", invitation.Dashboard, link)
	}
}

func chooseDashboard(t *testing.T, in Installation, v Visibility) {
	t.Helper()
	m := testkit.Must(openMove(in.Dir))
	m.warn = func(string, ...any) {}
	m.chosen = v
	testkit.Check(t, m.planDashboard())
	testkit.Must(rewrite(m.files...))
}

func TestAnAddressOpensOnlyTheBus(t *testing.T) {
	t.Parallel()
	for _, in := range []Installation{installedAt(t, "192.0.2.1", DashboardPrivate), installed(t), installedEarlier(t, "127.0.0.1"), installedEarlier(t, "192.0.2.1")} {
		for _, address := range []string{"192.0.2.9", "log.example.org"} {
			moveTo(t, in, address)
			wantDashboard(t, in, "127.0.0.1:8080", "")
		}
	}
	wantDashboard(t, installedAt(t, "192.0.2.1", DashboardPrivate), "127.0.0.1:8080", "")
}

func TestAPublicDashboardFollowsTheAddressUntilItIsClosed(t *testing.T) {
	t.Parallel()
	in := installedAt(t, "192.0.2.1", DashboardPrivate)
	editFile(t, in.PublisherSettings(), "\nname = ", "\ndashboard = 'http://127.0.0.1:8080'\nname = ")
	chooseDashboard(t, in, DashboardPublic)
	wantDashboard(t, in, "192.0.2.1:8080", "http://192.0.2.1:8080")
	if got := settingOf(t, in.Place, commandSettings, "dashboard"); got != "http://192.0.2.1:8080" {
		t.Errorf("the server's commands use %s", got)
	}
	chooseDashboard(t, in, DashboardPrivate)
	wantDashboard(t, in, "127.0.0.1:8080", "")
	if got := settingOf(t, in.Place, commandSettings, "dashboard"); got != "http://127.0.0.1:8080" {
		t.Errorf("after closing, the server's commands use %s", got)
	}

	chooseDashboard(t, in, DashboardPublic)
	moveTo(t, in, "127.0.0.1")
	moveTo(t, in, "log.example.org")
	wantDashboard(t, in, ":8080", "http://log.example.org:8080")

	editFile(t, in.Public(dashboardSettings), "':8080'", "'127.0.0.1:8080'")
	moveTo(t, in, "192.0.2.1")
	wantDashboard(t, in, "127.0.0.1:8080", "")
}

func TestAnUpgradeClosesOnlyADashboardThatInitHasOpened(t *testing.T) {
	t.Parallel()
	const coordinator = "coordinator.toml"
	for name, c := range map[string]struct {
		address, file, old, edited string
		closed                     bool
		listen, link               string
	}{
		"IP address":     {address: "192.0.2.1", closed: true, listen: "127.0.0.1:8080"},
		"host name":      {address: "log.example.org", closed: true, listen: "127.0.0.1:8080"},
		"local":          {address: "127.0.0.1", listen: "127.0.0.1:8080", link: "http://127.0.0.1:8080"},
		"another port":   {"192.0.2.1", dashboardSettings, ":8080", ":8090", true, "127.0.0.1:8090", ""},
		"no links":       {"192.0.2.1", coordinator, "http://192.0.2.1:8080", "", true, "127.0.0.1:8080", ""},
		"closed by hand": {"192.0.2.1", dashboardSettings, "192.0.2.1", "127.0.0.1", false, "127.0.0.1:8080", ""},
		"own host":       {"192.0.2.1", dashboardSettings, "192.0.2.1", "0.0.0.0", false, "0.0.0.0:8080", "http://192.0.2.1:8080"},
		"proxy":          {"192.0.2.1", coordinator, "http://192.0.2.1:8080", "https://log.example.org", false, "192.0.2.1:8080", "https://log.example.org"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := installedEarlier(t, c.address)
			if c.file != "" {
				editFile(t, in.Public(c.file), c.old, c.edited)
			}
			if closed := testkit.Must(in.CloseDashboard()); closed != c.closed {
				t.Errorf("closed is %v", closed)
			}
			wantDashboard(t, in, c.listen, c.link)
		})
	}
}

func TestADashboardThatItsOwnerOpensStaysOpenThroughUpgrades(t *testing.T) {
	t.Parallel()
	before := installedEarlier(t, "192.0.2.1")
	chooseDashboard(t, before, DashboardPublic)
	byHand := installedEarlier(t, "192.0.2.1")
	testkit.Must(byHand.CloseDashboard())
	editFile(t, byHand.Public(dashboardSettings), "127.0.0.1:8080", "192.0.2.1:8080")
	for _, in := range []Installation{before, byHand, installedAt(t, "192.0.2.1", DashboardPublic)} {
		testkit.Must(in.CloseDashboard())
		if got := settingOf(t, in.Place, dashboardSettings, "listen"); got != "192.0.2.1:8080" {
			t.Errorf("the dashboard listens at %s", got)
		}
	}
}

func TestAnInterruptedUpgradeStillClosesTheDashboard(t *testing.T) {
	t.Parallel()
	for stop := range 3 {
		in := installedEarlier(t, "192.0.2.1")
		m := testkit.Must(openMove(in.Dir))
		testkit.Check(t, m.planDashboard())
		testkit.Must(rewrite(m.files[:stop]...))
		testkit.Must(in.CloseDashboard())
		wantDashboard(t, in, "127.0.0.1:8080", "")
	}
}

func TestTheServersOwnCommandsLinkToAPrivateDashboard(t *testing.T) {
	t.Parallel()
	for v, want := range map[Visibility]string{DashboardPrivate: "http://127.0.0.1:8080", DashboardPublic: ""} {
		if got := installedAt(t, "192.0.2.1", v).PrivateDashboard(); got != want {
			t.Errorf("%s: got %q, want %q", v, got, want)
		}
	}
}

func TestOtherMachinesGetNoDashboardOnLoopback(t *testing.T) {
	t.Parallel()
	const local, public = "http://127.0.0.1:8080", "https://log.example.org"
	for _, c := range []struct{ dashboard, bus, want string }{
		{local, "tls://192.0.2.1:4222", ""},
		{local, "tls://bus1.example.org:4222,tls://bus2.example.org:4222", ""},
		{local, "nats://127.0.0.1:4222", local},
		{public, "tls://192.0.2.1:4222", public},
	} {
		if got := (Invitation{Bus: c.bus, Dashboard: c.dashboard}).forRole(monitorName).Dashboard; got != c.want {
			t.Errorf("%v: the invitation has %q", c, got)
		}
	}
}
