//go:build e2e

package repositories_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/proxy/proxytest"
)

// randomMachine is a Debian system with a randomly chosen apt configuration. It uses only
// realistic settings with which apt works. Each call of manager.start with its setup
// creates a new copy.
type randomMachine struct {
	machineSetup

	release string
	manager packageManager
}

// drawMachine returns a machine with the sources and installed packages of s, and random
// choices for its other settings.
func drawMachine(t *testing.T, d dice, s machineSetup) *randomMachine {
	t.Helper()
	m := &randomMachine{machineSetup: s, release: oneOf(d, debian12, debian13)}
	m.manager = debianApt(debianSystem(t, m.release), oneOf(d, "apt", "apt-get"))
	m.files = map[string]string{}
	m.foreignArchitecture = d.oneIn(2)
	m.compressedLists = d.oneIn(4)
	m.deb822 = d.oneIn(2)
	m.globalKeys = d.oneIn(4)
	m.embeddedKeys = m.deb822 && !m.globalKeys && d.oneIn(2)
	m.drawSettings(d)
	m.drawPins(d)
	m.drawProxy(t, d)
	m.drawEnvironment(d)
	return m
}

// String describes the machine for the report of a failure.
func (m *randomMachine) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "Debian %s; i386: %t, compressed lists: %t, deb822: %t, keys in trusted.gpg.d: %t, keys in the sources: %t\n",
		m.release, m.foreignArchitecture, m.compressedLists, m.deb822, m.globalKeys, m.embeddedKeys)
	for _, name := range slices.Sorted(maps.Keys(m.files)) {
		fmt.Fprintf(&text, "/%s:\n\t%s\n", name, strings.ReplaceAll(strings.TrimSpace(m.files[name]), "\n", "\n\t"))
	}
	fmt.Fprintf(&text, "before each command: %s", strings.Join(m.environment, "; "))
	return text.String()
}

// configure adds a line to apt's configuration.
func (m *randomMachine) configure(line string) { m.files["etc/apt/apt.conf.d/80local"] += line + "\n" }

// exampleSettings are the settings of the apt.conf that apt ships as an example.
const exampleSettings = `APT::Get::Download-Only "false";
Acquire::Retries "0";
DSelect::Clean "auto";
DPkg::Options { "--force-overwrite"; };
`

// dockerSettings are the settings of Debian's images for Docker.
const dockerSettings = `DPkg::Post-Invoke { "rm -f /var/cache/apt/archives/*.deb /var/cache/apt/archives/partial/*.deb /var/cache/apt/*.bin || true"; };
APT::Update::Post-Invoke { "rm -f /var/cache/apt/archives/*.deb /var/cache/apt/archives/partial/*.deb /var/cache/apt/*.bin || true"; };
Dir::Cache::pkgcache "";
Dir::Cache::srcpkgcache "";
Acquire::GzipIndexes "true";
Acquire::Languages "none";
Apt::AutoRemove::SuggestsImportant "false";
`

// usualSettings are settings from apt's list of all options, configure-index, that admins like to change.
var usualSettings = []string{
	`APT::Install-Recommends "false";`,
	`APT::Install-Suggests "true";`,
	`APT::Get::Assume-Yes "true";`,
	`APT::Get::AutomaticRemove "true";`,
	`APT::Get::Purge "true";`,
	`APT::Get::Fix-Missing "true";`,
	`APT::Get::Fix-Broken "true";`,
	`APT::Get::Show-Versions "true";`,
	`APT::Get::Simulate "false";`,
	`APT::Get::Print-URIs "false";`,
	`APT::Get::List-Cleanup "false";`,
	`APT::Keep-Downloaded-Packages "false";`,
	`APT::Update::Error-Mode "any";`,
	`APT::Color "true";`,
	`APT::Sandbox::User "root";`,
	`Binary::apt-get::Acquire::Languages { "en"; "de"; };`,
	`Binary::apt::APT::Keep-Downloaded-Packages "true";`,
	`Acquire::Languages { "environment"; "de"; };`,
	`Acquire::PDiffs "false";`,
	`Acquire::Queue-Mode "access";`,
	`Acquire::ForceIPv4 "true";`,
	`Acquire::ForceHash "sha256";`,
	`Acquire::CompressionTypes::Order { "gz"; };`,
	`Acquire::http { Pipeline-Depth "0"; No-Cache "true"; };`,
	`Dir::Cache "/var/tmp";`,
	`Dir::State::lists "/var/lib/apt/other lists";`,
	`DPkg::Use-Pty "false";`,
	`DPkg::Lock::Timeout "-1";`,
	`DPkg::Options { "--force-confdef"; "--force-confold"; };`,
	`Debug::pkgProblemResolver "true";`,
	`Debug::Acquire::http "true";`,
	`quiet "2";`,
}

func (m *randomMachine) drawSettings(d dice) {
	if d.oneIn(3) {
		m.files["etc/apt/apt.conf"] = exampleSettings
	}
	if d.oneIn(4) {
		m.files["etc/apt/apt.conf.d/docker"] = dockerSettings
	}
	for range d.rolls.IntN(5) {
		m.configure(oneOf(d, usualSettings...))
	}
}

func (m *randomMachine) drawPins(d dice) {
	if d.oneIn(4) {
		m.configure(fmt.Sprintf("APT::Default-Release %q;", oneOf(d, m.sources...).name))
	}
	if d.oneIn(3) {
		m.files["etc/apt/preferences.d/local"] = paragraph([]field{
			{"Package", oneOf(d, "*", "*", "hello", "lib*")},
			{"Pin", oneOf(d, "release n="+oneOf(d, m.sources...).name, "origin 127.0.0.1", "version 1.1*")},
			{"Pin-Priority", oneOf(d, "100", "600", "990", "1001")},
		})
	}
}

// drawProxy may give the machine a proxy that works, and a proxy that is down but that another setting overrides.
func (m *randomMachine) drawProxy(t *testing.T, d dice) {
	t.Helper()
	down := "http://" + postgrestest.Address(t)
	switch oneOf(d, "none", "none", "none", "configured", "in the environment", "overridden for the host", "overridden by no_proxy") {
	case "configured":
		m.configure(fmt.Sprintf("Acquire::http::Proxy %q;", proxytest.Start(t)))
		m.environment = append(m.environment, "export http_proxy="+down)
	case "in the environment":
		m.environment = append(m.environment, "export http_proxy="+proxytest.Start(t).String())
	case "overridden for the host":
		m.configure(fmt.Sprintf(`Acquire::http { Proxy %q; Proxy::127.0.0.1 "DIRECT"; };`, down))
	case "overridden by no_proxy":
		m.environment = append(m.environment, "export no_proxy=127.0.0.1 http_proxy="+down)
	}
}

// oddEnvironments are shell lines that reproduce the unusual environments in which cron,
// sudo, ssh and careless scripts run apt.
var oddEnvironments = []string{
	"unset PATH; PATH=/usr/bin", // the shell finds programs, but they get no PATH
	"export PATH=/nonexistent::.:/bin",
	"export TMPDIR=/nonexistent",
	"export TMPDIR=/root", // apt's own user cannot write there
	"export TMPDIR=",
	"unset HOME",
	"export HOME=/nonexistent",
	"umask 077",
	"umask 000",
	"export COLUMNS=1 LINES=1 TERM=unknown",
	"export LC_ALL=xx_XX.UTF-8", // the machine lacks this locale
	"export LANGUAGE=de:fr",
	"export TZ=XXX-14",
	"export POSIXLY_CORRECT=1",
	"export DEBIAN_FRONTEND=noninteractive",
	"export SUDO_USER=nobody SUDO_UID=65534 SUDO_GID=65534",
	"ulimit -n 256",
	"cd /root",
	"cd /proc",
}

func (m *randomMachine) drawEnvironment(d dice) {
	if d.oneIn(3) {
		m.environment = append(m.environment, "export LANG="+german)
	}
	for range d.rolls.IntN(4) {
		m.environment = append(m.environment, oneOf(d, oddEnvironments...))
	}
}
