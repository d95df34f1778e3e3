package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/operate/box"
)

// section is a table of a configuration file.
type section map[string]any

const configFile = "config.toml"

// configure writes a party's configuration file, as its operator would, and
// returns its path.
func (d *demo) configure(name, file string, settings section) (string, error) {
	data, err := toml.Marshal(settings)
	if err != nil {
		return "", fmt.Errorf("writing the configuration of %s: %w", name, err)
	}
	path := d.place.party(name, file)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		return "", fmt.Errorf("writing the configuration of %s: %w", name, err)
	}
	return path, nil
}

// serve starts a party and waits until it is of use. The program may be a
// command of one. Health is the setting that names the address where it says so.
func (d *demo) serve(ctx context.Context, name, program, health string, settings section) error {
	address, err := box.ReserveAddress(ctx)
	if err != nil {
		return err
	}
	settings[health] = address
	file, err := d.configure(name, configFile, settings)
	if err != nil {
		return err
	}
	words := strings.Fields(program)
	p, err := d.supervisor.start(name, words[0], nil, append(words[1:], "--config", file)...)
	if err != nil {
		return err
	}
	return p.ready(ctx, address)
}

func (d *demo) startCoordinator(ctx context.Context) error {
	bus, err := box.ReserveAddress(ctx)
	if err != nil {
		return err
	}
	state, err := d.place.directory(passableDir, coordinatorName+"-state")
	if err != nil {
		return err
	}
	if err := d.serve(ctx, coordinatorName, "reprosign-coordinator", "listen", section{
		"name": coordinatorName, "policy": d.policyPath(), "state": state,
		"opening_key": d.place.party(coordinatorName, "opening.pem"),
		"log_key":     d.place.party(coordinatorName, "log.pem"),
		"nats":        section{"seed": d.place.party(coordinatorName, seedFile), "listen": bus},
		"witnesses":   d.witnesses,
	}); err != nil {
		return err
	}
	url, err := os.ReadFile(filepath.Join(state, "nats.url"))
	if err != nil {
		return fmt.Errorf("reading the address of the bus: %w", err)
	}
	d.busURL, d.dsnFile = strings.TrimSpace(string(url)), filepath.Join(state, "dashboard.dsn")
	d.screen.event(coordinatorName, "runs, with its own PostgreSQL and a message bus that admits only the parties of the policy")
	return nil
}

func (d *demo) startSigner(ctx context.Context) error {
	state, err := d.place.directory(privateDir, signerName+"-state")
	if err != nil {
		return err
	}
	var certificates []section
	for _, id := range d.hsmKeys() {
		certificates = append(certificates, section{"file": d.certificatePath(id), "key": id})
	}
	if err := d.serve(ctx, signerName, "reprosign-signer", "listen", section{
		"name": signerName, "policy": d.policyPath(), "key": d.place.party(signerName, "statement.pem"), "state": state,
		"nats":        section{"url": d.busURL, "seed": d.place.party(signerName, seedFile)},
		"nethsm":      d.hsmSettings(),
		"certificate": certificates,
	}); err != nil {
		return err
	}
	d.screen.event(signerName, "runs and is connected to the HSM; it checks everything that the coordinator sends")
	return nil
}

// startRebuilders starts the four agents side by side.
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

func (d *demo) startRebuilder(ctx context.Context, name string) error {
	work, err := d.place.directory(passableDir, name+"-builds")
	if err != nil {
		return err
	}
	packages, err := d.place.directory(passableDir, name+"-packages")
	if err != nil {
		return err
	}
	goCommand, err := d.installGoWrapper(name)
	if err != nil {
		return err
	}
	return d.serve(ctx, name, "reprosign-rebuilder", "listen", section{
		"name": name, "policy": d.policyPath(), "key": d.place.party(name, "attestation.pem"),
		"spool": d.spool(name), "drain": "2s", // nobody waits for builds when the demo ends
		"nats":     section{"url": d.busURL, "seed": d.place.party(name, seedFile)},
		"sandbox":  section{"work_dir": work},
		"sources":  section{"file_roots": []string{d.shared}},
		"packages": section{"dir": packages, "environments": 1},
		"debian":   section{"enabled": true},
		"golang":   section{"go": goCommand, "proxy": "file://" + filepath.Join(d.shared, goProxyDir), "sumdb": "off"},
		"command": []section{{
			"name": stampedCommand, "path": filepath.Join(d.shared, stampedCommand),
			"sha256": attest.SHA256([]byte(stampedBuild)).String(),
		}},
	})
}

func (d *demo) spool(rebuilder string) string { return d.place.party(rebuilder, "spool") }
