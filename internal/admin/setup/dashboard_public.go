package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Visibility says who can reach the dashboard, which has no login and shows build logs.
//
// It is empty in the [Answers] of earlier versions, whose init opened the dashboard
// together with the bus. See [Place.CloseDashboard].
type Visibility string

// The values of a [Visibility].
const (
	DashboardPrivate Visibility = "private" // it listens on loopback
	DashboardPublic  Visibility = "public"  // it listens at the installation's address
)

const dashboardSettings = "dashboard.toml"

// DashboardClosed tells the user that [Place.CloseDashboard] has closed the dashboard.
const DashboardClosed = "the dashboard now listens only on " + loopback + ", because its build logs can quote your source; " +
	"to open it again for users and monitors, run `reprosign address --public-dashboard`"

// dashboardHost returns the host at which the dashboard is reached.
func (a Answers) dashboardHost() string {
	if a.Dashboard == DashboardPublic || a.Local() {
		return a.Address
	}
	return loopback
}

// dashboardListener returns the dashboard's listen address.
func (a Answers) dashboardListener() string {
	return net.JoinHostPort(listenHost(a.dashboardHost()), strconv.Itoa(a.Ports.Dashboard))
}

// PagesURL returns the URL of the dashboard for a user on this machine.
func (a Answers) PagesURL() string {
	return "http://" + net.JoinHostPort(a.dashboardHost(), strconv.Itoa(a.Ports.Dashboard))
}

// linksToDashboard reports whether everybody who reaches the installation also reaches its
// dashboard.
func (a Answers) linksToDashboard() bool { return a.dashboardHost() == a.Address }

// publicURL returns the coordinator's setting public_url, from which job logs, webhooks,
// invitations and the installation page take their links. It is empty if their readers
// cannot reach the dashboard.
func (a Answers) publicURL() string {
	if !a.linksToDashboard() {
		return ""
	}
	return a.PagesURL()
}

// PrivateDashboard returns the URL of the dashboard at p if it listens on loopback and has
// no public URL, and "" otherwise. Only a user on this machine can follow that URL.
func (p Place) PrivateDashboard() string {
	f, err := readSettings(p.Public(dashboardSettings))
	if err != nil || p.PublicDashboard() != "" {
		return ""
	}
	if address := "http://" + f.get("listen"); isLoopbackURL(address) {
		return address
	}
	return ""
}

// reachableDashboard returns the URL dashboard for a party that connects to the bus at
// busURLs. It returns "" if only the dashboard is on loopback, because that party may be on
// another machine.
func reachableDashboard(dashboard, busURLs string) string {
	firstBus, _, _ := strings.Cut(busURLs, ",")
	if isLoopbackURL(dashboard) && !isLoopbackURL(firstBus) {
		return ""
	}
	return dashboard
}

func isLoopbackURL(address string) bool {
	u, err := url.Parse(address)
	return err == nil && httpclient.IsLoopback(u)
}

// CloseDashboard moves the dashboard to loopback if the init of an earlier version has
// opened it, and reports whether it did. It leaves a dashboard open whose owner has chosen
// another listen host or another public URL. The change takes effect when the coordinator
// and the dashboard start.
//
// It examines an installation only once, so a dashboard that the owner opens later stays
// open. It does nothing if init did not create p.
func (p Place) CloseDashboard() (closed bool, err error) {
	a, err := readAnswers(p)
	if err != nil || a.Dashboard != "" || a.Local() {
		return false, osfile.IgnoreMissing(err)
	}
	m := &move{warn: func(string, ...any) {}}
	m.Installation = Installation{Place: p, Answers: a}
	if m.coordinator, err = readSettings(m.coordinatorSettings()); err != nil {
		return false, osfile.IgnoreMissing(err)
	}
	if err := m.planDashboard(); err != nil {
		return false, err
	}
	if _, err := rewrite(m.files...); err != nil {
		return false, failure.Advise(fmt.Errorf("closing the dashboard to other machines: %w", err),
			"run the command once as a user who may write to %s", p.Public(""))
	}
	return m.closesDashboard, nil
}

// ChangeDashboard gives the dashboard of an installation created by [Installer.Init] the
// visibility o.Dashboard, and leaves the bus alone.
//
// It restarts nothing. After an interruption it can be called again.
func (i Installer) ChangeDashboard(ctx context.Context, o AddressOptions) (Moved, error) {
	m, err := openMove(o.Dir)
	if err != nil {
		return Moved{}, err
	}
	m.warn = i.Warn
	m.chosen = o.Dashboard
	if err := m.planDashboard(); err != nil {
		return Moved{}, failure.Advise(err, "nothing was changed")
	}
	if err := m.checkPorts(ctx); err != nil {
		return Moved{}, err
	}
	return m.write()
}

// planDashboard is like [move.plan] for an installation that keeps its address.
func (m *move) planDashboard() error {
	m.formerHosts = []string{m.Address, listenHost(m.Address)}
	if err := m.moveDashboard(); err != nil {
		return err
	}
	if err := m.addFile(m.coordinator); err != nil {
		return err
	}
	if err := m.moveOthers(); err != nil {
		return err
	}
	if err := m.relinkInvitations(); err != nil {
		return err
	}
	return m.updateAnswers()
}

// moveDashboard decides the dashboard's visibility, and edits its listen address in
// m.dashboard and its public URL in m.coordinator accordingly. Unless m.chosen says so, it
// never opens a dashboard.
func (m *move) moveDashboard() (err error) {
	m.dashboard, err = readSettings(m.Public(dashboardSettings))
	if errors.Is(err, fs.ErrNotExist) && m.chosen == "" { // the dashboard runs elsewhere
		m.moveURL(m.coordinator, "public_url", m.Address)
		return nil
	}
	if err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(m.dashboard.get("listen"))
	if err != nil {
		host, port = loopback, strconv.Itoa(m.Ports.Dashboard)
	}
	link := m.coordinator.get("public_url")
	isOwnersHost := host != loopback && !slices.Contains(m.formerHosts, host)
	isOwnersLink := link != "" && !m.isDirectURL(link, port)

	// The owner may have edited the settings, so they count for more than the answers.
	switch {
	case m.chosen != "":
		m.Answers.Dashboard = m.chosen
	// At a local address, the settings are the same for both visibilities.
	case isLocal(m.formerHosts[0]) && !isOwnersHost:
		m.Answers.Dashboard = cmp.Or(m.Answers.Dashboard, DashboardPrivate)
	// It is closed, or only the init of an earlier version has opened it.
	case isLocal(host), m.Answers.Dashboard == "" && !isOwnersHost && !isOwnersLink:
		m.Answers.Dashboard = DashboardPrivate
	default:
		m.Answers.Dashboard = DashboardPublic
	}

	direct := "http://" + net.JoinHostPort(m.dashboardHost(), port)
	if isOwnersHost && m.chosen == "" {
		m.warnOfKept(m.dashboard, "listen")
	} else {
		m.setListener(m.dashboard, "listen", host, listenHost(m.dashboardHost()), port)
		m.closesDashboard = !isLocal(host) && isLocal(m.dashboardHost())
		m.Dashboard = direct
	}
	switch {
	case !isOwnersLink && !m.linksToDashboard():
		m.coordinator.set("public_url", "")
	case link == "" && (m.chosen != "" || m.Local()):
		m.coordinator.set("public_url", direct)
	default:
		m.moveURL(m.coordinator, "public_url", m.Address)
	}
	return nil
}

// isDirectURL reports whether link leads to the dashboard at a former address without a
// proxy, as the URL that init writes does. port is the port on which the dashboard listens.
func (m *move) isDirectURL(link, port string) bool {
	u, err := url.Parse(link)
	return err == nil && u.Scheme == "http" && slices.Contains(m.formerHosts, u.Hostname()) &&
		(u.Port() == port || u.Port() == strconv.Itoa(m.Ports.Dashboard))
}

// relinkInvitations plans to put the coordinator's public URL into the existing
// invitations, and keeps the rest of them. It skips invitations that cannot be read.
func (m *move) relinkInvitations() error {
	for _, role := range openRoles {
		invitation, _, err := readInvitation(m.InvitationFor(role))
		if err != nil {
			continue
		}
		if err := m.addInvitation(invitation, role); err != nil {
			return err
		}
	}
	return nil
}
