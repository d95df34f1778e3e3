package main

import (
	"context"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func (a *app) addressCommand() *cobra.Command {
	var o setup.AddressOptions
	var dashboard dashboardChoice
	cmd := &cobra.Command{
		Use:   "address {HOST | --public-dashboard | --bus URLS}",
		Short: "Change the address of an installation that reprosign init created",
		Long: `Change the host name or IP address of the message bus, for example to open a trial to other operators, or after
a restore on another machine. If you pass a host name, the bus listens on all addresses of this machine. It uses TLS
unless the address is a loopback address.

The dashboard listens on 127.0.0.1 until you pass --public-dashboard, with or without HOST. From then on it listens
at the installation's address, and job logs and the installation page link to it. It has no login, and its build logs
can quote your source. --public-dashboard=false closes it again.

With --websocket :443 the bus also accepts connections on port 443. This is for operators whose firewall or proxy
allows no other port.

To move the bus to separate NATS servers, pass --bus instead of HOST. Name a single server, or a cluster of at least
three. The servers need not be running yet. Use the same flag later to change the list of servers or their
certificate authority.

The command changes the address in the configuration files of all processes, and leaves the other lines as they are.
It creates the TLS certificate of the bus, or renews the certificate if it expires within 90 days, and writes a new
invitation. It restarts nothing, but says what to restart and what to tell other operators.

If it is interrupted, run it again, and it continues.`,
		Example: `  reprosign address 192.0.2.1 --dir ./reprosign
  reprosign address --public-dashboard
  reprosign address log.example.org --websocket :443
  reprosign address --bus tls://bus.example.org:4222 --bus-ca ca.pem
  reprosign address 127.0.0.1`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) (err error) {
			o.Dir = a.installationDir(o.Dir)
			o.Dashboard = dashboard.visibility()
			var m setup.Moved
			switch {
			// HOST, without --bus and --bus-ca.
			case len(args) == 1 && o.Bus+o.BusCA == "":
				o.Address = args[0]
				m, err = a.installer(hsmFlags{}).ChangeAddress(ctx, o)
			// Only --public-dashboard.
			case len(args) == 0 && o.Dashboard != "" && o.Bus+o.BusCA+o.WebSocket == "":
				m, err = a.installer(hsmFlags{}).ChangeDashboard(ctx, o)
			// --bus, and no flag but --bus-ca.
			case len(args) == 0 && o.Bus != "" && o.WebSocket == "" && o.Dashboard == "":
				m, err = a.installer(hsmFlags{}).MoveBus(o)
			default:
				err = failure.Usagef("pass either HOST, perhaps with --websocket, or --bus with --bus-ca; --public-dashboard goes with HOST or alone")
			}
			if err != nil {
				return err
			}
			a.explainMoved(m)
			if o.Dashboard != "" {
				a.Hintf("to update the installation page's link to the dashboard, run `reprosign trust export` again, and upload the page")
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&o.Dir, "dir", "", "directory of the installation (default the directory of --config, or as for reprosign init)")
	cmd.Flags().StringVar(&o.WebSocket, "websocket", "", "second address of the bus, for WebSocket with TLS: :PORT, IP:PORT or none (default as before)")
	dashboard.define(cmd)
	busFlags(cmd, &o.Bus, &o.BusCA)
	return cmd
}

const (
	publicDashboardFlag = "public-dashboard"
	publicDashboardHelp = "let other machines reach the dashboard, which shows build logs without a login"
)

// dashboardChoice is the flag --public-dashboard.
type dashboardChoice struct {
	cmd      *cobra.Command
	isPublic bool
}

func (c *dashboardChoice) define(cmd *cobra.Command) {
	c.cmd = cmd
	cmd.Flags().BoolVar(&c.isPublic, publicDashboardFlag, false, publicDashboardHelp)
}

// visibility returns the user's choice, or "" if the flag was not given.
func (c *dashboardChoice) visibility() setup.Visibility {
	switch {
	case !c.cmd.Flags().Changed(publicDashboardFlag):
		return ""
	case c.isPublic:
		return setup.DashboardPublic
	}
	return setup.DashboardPrivate
}

// installationDir returns the directory of the installation. If the user gave a directory,
// the caller passes it, and it is returned unchanged. The default is the directory of the
// configuration file, provided that reprosign init created an installation there, outside
// /etc/reprosign. Otherwise the result is "", which selects the default place.
func (a *app) installationDir(named string) string {
	if file, err := a.configFile(); err == nil && named == "" {
		return setup.DirOfSettings(file)
	}
	return named
}

// explainMoved prints the new addresses, what to restart, and what to tell other operators.
func (a *app) explainMoved(m setup.Moved) {
	if len(m.Changed) == 0 {
		address := m.Address
		if m.Bus != "" && !m.OwnBus() {
			address = m.Bus
		}
		a.Printf("Nothing to change: the configuration already has the address %s.", address)
	}
	a.printChanged(m.Changed)
	if m.Bus != "" {
		a.Printf("The bus is at %s.", m.Bus)
	}
	if m.WebSocket != "" {
		a.Printf("It accepts WebSocket at %s.", m.WebSocket)
	}
	if m.Dashboard != "" {
		a.Printf("The dashboard is at %s.", m.Dashboard)
	}
	if m.Bus != "" {
		a.explainBusServers(m.Installation)
	}
	a.Printf("")
	if m.System() {
		a.Printf("Restart the services:")
		a.Printf("  systemctl daemon-reload && systemctl try-restart %s", strings.Join(m.Units, " "))
	} else {
		a.Printf("Stop the processes if they run, and start them again:")
		a.Printf("  reprosign run %s", shellPath(m.Dir))
	}
	switch {
	case m.Bus == "": // the bus has not moved
	// The coordinator runs the bus itself, at an address that only this machine reaches.
	case m.Local() && m.OwnBus():
		a.Notef("other machines cannot reach this address, so their rebuilders cannot vote")
	default:
		a.Printf("")
		a.Printf("Send %s to new and existing operators. Existing operators run the following, with the", shellPath(m.InvitationFile()))
		a.Printf("--dir that they joined with, and restart their rebuilder:")
		a.Printf("  reprosign join invitation.json")
		a.Hintf("a signer, publisher or monitor on another machine runs `reprosign join ROLE.json --role ROLE` in the same way, with its file from %s; witnesses need nothing",
			shellPath(filepath.Dir(m.InvitationFor("signer"))))
	}
}

func (a *app) printChanged(files []string) {
	for _, file := range files {
		a.Printf("Changed %s.", file)
	}
}
