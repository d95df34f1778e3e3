package setup

import (
	"path/filepath"

	"github.com/reprosign/reprosign/internal/service/settings"
)

// rebuilderSettings is the name of a rebuilder's settings file.
const rebuilderSettings = "rebuilder.toml"

// rebuilderState returns the path of name inside the rebuilder's state directory.
//
// The location depends on the [Place]. If p.Instance is set, this machine runs the
// rebuilder for an additional installation of that name. Otherwise the rebuilder runs under
// systemd (p.System), or keeps all its files in one directory.
func (p Place) rebuilderState(name string) string {
	if p.Instance != "" {
		return filepath.Join(instanceState, p.Instance, name)
	}
	if p.System() { // The default unit is reprosign-rebuilder@1.service.
		return p.state(rebuilderName, "1", name)
	}
	return p.state(rebuilderName, name)
}

// rebuilderDirectories returns the rebuilder's state directories to create. It returns none
// under systemd, which creates them for the unit.
func (p Place) rebuilderDirectories() []Directory {
	if p.System() {
		return nil
	}
	return []Directory{{p.state(rebuilderName), passableDir}, {p.rebuilderState("work"), passableDir}, {p.rebuilderState("cache"), passableDir}}
}

// RebuilderUnit returns the systemd unit of the rebuilder.
func (p Place) RebuilderUnit() string {
	if p.Instance != "" {
		return "reprosign-rebuilder-for@" + p.Instance + ".service"
	}
	return "reprosign-rebuilder@1.service"
}

// rebuilderFile returns the path of the rebuilder's settings file. The unit
// reprosign-rebuilder@1.service reads rebuilder-1.toml.
func (p Place) rebuilderFile() string {
	if p.System() && p.Instance == "" {
		return p.Public("rebuilder-1.toml")
	}
	return p.Public(rebuilderSettings)
}

// RebuilderSettings returns the settings that init and join write to rebuilder.toml, except
// for the address of the health checks.
func (p Place) RebuilderSettings(name, busURL, ca string, tools Tools) settings.Rebuilder {
	s := settings.Rebuilder{
		Name: name, Policy: p.Public(policyFile), Spool: p.rebuilderState("spool"),
		Key:  p.secretSetting(rebuilderName, "attestation.pem", "attestation"),
		NATS: settings.Bus{URL: busURL, Seed: p.secretSetting(rebuilderName, seedFile, "nats"), CA: ca},
	}
	s.Sandbox.WorkDir = p.rebuilderState("work")
	s.Sandbox.Secrets = []string{p.Public("private")}
	s.Packages.Dir = filepath.Join(p.rebuilderState("cache"), "packages")
	s.Debian.Enabled = true
	s.Golang.Go = tools.Go
	return s
}

// rebuilder returns the rebuilder's process with the settings s and the address health for
// its health checks.
func (p Place) rebuilder(s settings.Rebuilder, health string) part {
	s.Listen = health
	r := p.part(rebuilderName, health, s)
	r.file = p.rebuilderFile()
	return r
}
