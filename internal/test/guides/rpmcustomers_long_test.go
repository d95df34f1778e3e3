//go:build long

package guides_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// rpmCustomer is a Debian system in a directory of a machine, which uses either dnf or zypper.
type rpmCustomer struct {
	machine               *harness.Machine
	root, release, client string

	// The client's commands to install, to upgrade and to clear its cache.
	install, upgrade, clean string
}

func (c *rpmCustomer) String() string { return c.client + " of " + c.release }

// newRPMCustomers returns a dnf and a zypper customer for each of Debian 12 and 13. The
// directory served is available to them at [rpmHost].
func newRPMCustomers(t *testing.T, m *harness.Machine, served string) []*rpmCustomer {
	t.Helper()
	m.Run(t, certifyHost(rpmHost))
	startTLS(newServerOn(t, m, "127.0.0.1:443", http.FileServer(http.Dir(served)).ServeHTTP), filepath.Join(m.Guide.Dir, "home"))
	var customers []*rpmCustomer
	for _, release := range []string{"bookworm", "trixie"} {
		for _, client := range []string{"dnf", "zypper"} {
			customers = append(customers, newRPMCustomer(t, m, release, client, rpmHost))
		}
	}
	return customers
}

// newRPMCustomer installs a system that trusts the certificate of [certifyHost].
func newRPMCustomer(t *testing.T, m *harness.Machine, release, client, host string) *rpmCustomer {
	t.Helper()
	c := &rpmCustomer{
		machine: m, root: "/srv/" + client + "-" + release, release: release, client: client,
		install: "dnf install", upgrade: "dnf --refresh upgrade", clean: "dnf clean all",
	}
	packages := "dnf,dnf-plugins-core" // Debian 12 does not install these plugins beside zypper.
	if client == "zypper" {
		packages = "zypper"
		c.install = "zypper install"
		c.upgrade = "zypper refresh\nzypper update"
		c.clean = "zypper clean --all"
	}
	debian := harness.SharedDebian(t, release, "--include=curl,ca-certificates,rpm,gnupg,"+packages)
	m.Mounts += "mkdir -p " + c.root + "\n" + harness.Overlay(t, c.root, debian)
	m.Mounts += fmt.Sprintf("mount -t proc none %s/proc\nmount --rbind /dev %[1]s/dev\n", c.root)
	m.Run(t, trustHost(c.root, host))
	shell := rpmtest.Package{Name: "shell", Version: "1", Relations: map[string][]rpmtest.Relation{"provides": {{Name: "/bin/sh"}}}}
	c.run(t, asOnRPMDistributions+"\necho "+base64.StdEncoding.EncodeToString(rpmtest.Pack(shell))+" | base64 -d >/shell.rpm\n"+registerShell)
	return c
}

// asOnRPMDistributions is a script that undoes two Debian defaults: rpm uses a different
// database than zypper, and a dnf plugin adds each downloaded package to a local
// repository.
const asOnRPMDistributions = `mkdir -p /etc/rpm /var/lib/rpm /usr/lib/sysimage
rm -rf /usr/lib/sysimage/rpm
ln -s /var/lib/rpm /usr/lib/sysimage/rpm
echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros
rm -f /usr/lib/python3/dist-packages/dnf-plugins/local.py`

// registerShell tells rpm that the system has /bin/sh, which the keyring package requires.
const registerShell = "rpm --install --justdb /shell.rpm"

// asCustomer defines shell functions that simulate a user who answers yes to dnf's prompts
// and accepts zypper's defaults. This user installs packages, but does not let zypper trust
// an unknown key.
const asCustomer = `dnf() { command dnf --assumeyes "$@"; }
zypper() { command zypper --non-interactive "$@"; }
`

// script returns a script that runs commands in the customer's system. They get their own
// PID namespace, so that the gpg-agent that dnf starts ends with them.
func (c *rpmCustomer) script(commands string) string {
	return "HOME=/root unshare --pid --fork --mount-proc=" + c.root + "/proc chroot " + c.root + " sh -ec " + words.ShellQuote(asCustomer+commands)
}

func (c *rpmCustomer) run(t *testing.T, commands string) string {
	t.Helper()
	return c.machine.Run(t, c.script(commands))
}

func (c *rpmCustomer) try(commands string) (string, error) {
	printed, err := c.machine.Command(c.script(commands)).CombinedOutput()
	return string(printed), err
}
