package main

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// layOut chooses the ports and creates the directories for the demo's parties. They get the
// configuration that reprosign init and join would write, but the demo's own policy and
// signing keys.
func (d *demo) layOut(ctx context.Context) error {
	d.installation = setup.Installation{Place: setup.Place{Dir: d.workspace.work}, Answers: setup.Answers{Name: logOrigin, Address: "127.0.0.1"}}
	p := &d.installation.Ports
	for _, port := range []*int{&p.Bus, &p.Dashboard, &p.Coordinator, &p.Signer, &p.Pages} {
		address, err := postgres.ReserveAddress(ctx)
		if err != nil {
			return err
		}
		*port = int(netip.MustParseAddrPort(address).Port())
	}
	plan := d.installation.Plan()
	for _, name := range rebuilderNames {
		plan.Directories = append(plan.Directories, setup.Directory{Path: d.workspace.partyPath(name), Mode: passableDir})
	}
	return plan.MakeDirectories()
}

// configure writes a party's settings.
func (d *demo) configure(name string, s any) error {
	data, err := settings.Encode(s)
	if err == nil {
		err = os.WriteFile(d.workspace.settingsPath(name), data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("writing the configuration of %s: %w", name, err)
	}
	return nil
}

// serve writes the settings s for the named party, starts program, and waits until it
// reports readiness at the address health. program may include a subcommand, separated by a
// space.
func (d *demo) serve(ctx context.Context, name, program, health string, s any) error {
	if err := d.configure(name, s); err != nil {
		return err
	}
	words := strings.Fields(program)
	p, err := d.supervisor.start(name, words[0], nil, append(words[1:], "--config", d.workspace.settingsPath(name))...)
	if err != nil {
		return err
	}
	return p.awaitReady(ctx, health)
}

func (d *demo) startCoordinator(ctx context.Context) error {
	s := d.installation.CoordinatorSettings()
	s.Policy = d.policyPath()
	s.Witnesses = d.witnesses
	if err := d.serve(ctx, coordinatorName, "reprosign-coordinator", s.Listen, s); err != nil {
		return err
	}
	d.screen.event(coordinatorName, "runs, with its own PostgreSQL and a message bus that admits only the parties of the policy")
	return nil
}

func (d *demo) startSigner(ctx context.Context) error {
	s := d.installation.SignerSettings()
	s.Policy = d.policyPath()
	s.Certificates = nil
	for _, id := range d.hsmKeys() {
		s.Certificates = append(s.Certificates, settings.Certificate{File: d.certificatePath(id), Key: id})
	}
	if err := d.serve(ctx, signerName, "reprosign-signer", s.Listen, s); err != nil {
		return err
	}
	d.screen.event(signerName, "runs and is connected to the HSM; it checks everything that the coordinator sends")
	return nil
}

func (d *demo) startDashboard(ctx context.Context) error {
	s := d.installation.DashboardSettings()
	s.Owner.Name, s.Owner.URL = "Example Project", "https://example.org/"
	if err := d.serve(ctx, dashboardName, "reprosign-dashboard", s.Metrics, s); err != nil {
		return err
	}
	d.screen.event(dashboardName, "is at %s", d.installation.PagesURL())
	return nil
}

// startRebuilders installs the build script of the irreproducible release, and starts the
// four rebuilders concurrently.
func (d *demo) startRebuilders(ctx context.Context) error {
	if err := os.WriteFile(filepath.Join(d.shared, stampedCommand), []byte(stampedBuild), publicDir); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, name := range rebuilderNames {
		group.Go(func() error { return d.startRebuilder(ctx, name) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	var names []string
	for _, name := range rebuilderNames {
		names = append(names, name+" for "+operatorOf[name])
	}
	d.screen.event("rebuilders", "run, each for one operator: %s", strings.Join(names, ", "))
	return nil
}

func (d *demo) startRebuilder(ctx context.Context, name string) (err error) {
	s := d.rebuilderSettings(name)
	if s.Listen, err = postgres.ReserveAddress(ctx); err != nil {
		return err
	}
	if s.Golang.Go, err = d.installGoWrapper(name); err != nil {
		return err
	}
	s.Golang.Proxy = "file://" + filepath.Join(d.shared, goProxyDir)
	s.Golang.SumDB = "off"
	s.Policy = d.policyPath()
	s.Drain = config.Duration(2 * time.Second) // nobody waits for builds when the demo ends
	s.Sources.FileRoots = []string{d.shared}
	s.Packages.Environments = 1
	s.Commands = []settings.Command{{Name: stampedCommand, Path: filepath.Join(d.shared, stampedCommand), SHA256: attest.SHA256([]byte(stampedBuild))}}
	return d.serve(ctx, name, "reprosign-rebuilder", s.Listen, s)
}

// rebuilderSettings returns the settings that reprosign join would write for the named
// rebuilder, without a CA file for the bus. It creates nothing.
func (d *demo) rebuilderSettings(name string) settings.Rebuilder {
	return setup.Place{Dir: d.workspace.partyPath(name)}.RebuilderSettings(name, d.installation.BusURL(), "", setup.Tools{})
}

// witnessNames are the two independent operators who each run a witness for the log.
var witnessNames = []string{"lumen", "orchard"}

// witnessKey returns the key name of the witness that the named operator runs.
func witnessKey(name string) string { return name + ".witness.example" }

// startWitnesses starts the two witnesses, which know only the log's key.
func (d *demo) startWitnesses(ctx context.Context) error {
	for _, name := range witnessNames {
		address, err := postgres.ReserveAddress(ctx)
		if err != nil {
			return err
		}
		s := settings.Witness{
			Name: witnessKey(name), Key: d.workspace.partyPath(name, keyFile), State: d.workspace.partyPath(name, "memory"),
			Logs: []string{d.policy.Log.Key.String()}, Listen: address,
		}
		if s.Metrics, err = postgres.ReserveAddress(ctx); err != nil {
			return err
		}
		if _, err := d.reprosign(ctx, "witness", "init", "--name", s.Name, "--key", s.Key, "--state", s.State); err != nil {
			return err
		}
		if err := d.serve(ctx, name, cliName+" witness", s.Metrics, s); err != nil {
			return err
		}
		d.witnesses = append(d.witnesses, settings.WitnessAddress{Name: s.Name, URL: "http://" + address})
	}
	d.screen.event("witnesses", "%s watch the public log; nothing is published or signed before both have cosigned it", strings.Join(witnessNames, " and "))
	return nil
}
