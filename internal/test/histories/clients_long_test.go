//go:build long

package histories_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// clients maps each format to a function that sets up a machine with its real package
// manager.
var clients = map[*format]func(c *customers, index, architecture string) *machine{
	apt: newAptMachine, pacman: newPacmanMachine, dnf: newDNFMachine, zypper: newZypperMachine,
}

// machine is a customer's machine, which knows one index and trusts only its certificate.
type machine struct {
	architecture string
	root         string // where packages are unpacked
	shell        func(script string) *exec.Cmd

	// These are scripts, or parts of scripts.
	update         string
	installAll     string
	install        string // is followed by names
	forgetPackages string // empties the database of installed packages, and the cache
	enableFlags    string // for reprosign-verify enable
}

// aptConfig is the template of apt.conf. It sets a small cache, because apt would spend
// much of its time clearing a cache of the default size.
const aptConfig = `Dir "%[1]s/";
Dir::State::status "%[1]s/var/lib/dpkg/status";
APT::Architecture "%[2]s";
APT::Architectures { "%[2]s"; };
Dir::Cache::srcpkgcache "";
APT::Cache-Start "1000000";
APT::Sandbox::User "root";
APT::Update::Error-Mode "any";
Acquire::Languages "none";
Acquire::http::Proxy "DIRECT";
DPkg::Use-Pty "false";
DPkg::Options { "--root=%[1]s"; "--log=%[1]s/dpkg.log"; "--force-not-root,architecture,unsafe-io,bad-path"; };
`

func newAptMachine(c *customers, index, architecture string) *machine {
	w := harness.Workspace{Dir: c.t.TempDir()}
	for _, dir := range []string{
		"etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "var/lib/dpkg/updates", "var/log/apt",
	} {
		testkit.Check(c.t, os.MkdirAll(filepath.Join(w.Dir, dir), 0o755))
	}
	w.Write(c.t, "apt.conf", fmt.Sprintf(aptConfig, w.Dir, architecture))
	w.Write(c.t, "var/lib/dpkg/status", "")
	w.Write(c.t, "key.gpg", string(c.certificates[index].Certificate.Binary()))
	w.Write(c.t, "etc/apt/sources.list.d/example.list", fmt.Sprintf("deb [signed-by=%s/key.gpg] %s %s %s\n", w.Dir, c.url, index, mainComponent))
	return &machine{
		architecture: architecture,
		root:         w.Dir,
		shell: func(script string) *exec.Cmd {
			cmd := exec.CommandContext(c.t.Context(), "sh", "-ec", script)
			cmd.Dir = w.Dir
			cmd.Env = append(os.Environ(), "LC_ALL=C", "PATH="+c.programs+":"+os.Getenv("PATH"), "APT_CONFIG="+filepath.Join(w.Dir, "apt.conf"))
			return cmd
		},
		update:         "apt-get update",
		installAll:     "apt-get --yes install '?true'",
		install:        "apt-get --yes install",
		forgetPackages: ": >var/lib/dpkg/status; rm -f var/cache/apt/archives/*.deb",
		enableFlags:    words.Shell("--apt", c.url, "--state", filepath.Join(w.Dir, "state")),
	}
}

func newPacmanMachine(c *customers, index, architecture string) *machine {
	p := harness.NewPacman(c.t)
	p.Shared = []string{c.programs, c.path(trustFile)}
	p.Environ = append(p.Environ, "PATH=/usr/bin:"+c.programs)
	p.Configure(c.t, fmt.Sprintf("[%s]\nSigLevel = PackageNever DatabaseRequired\nServer = %s\n", index, c.url))
	certificate := c.certificates[index].Certificate
	p.Write(c.t, "key.asc", string(certificate.Armor()))
	p.Trust(c.t, map[string]string{certificate.Fingerprint(): filepath.Join(p.Dir, "key.asc")})
	return &machine{
		architecture: architecture,
		root:         p.Dir,
		shell: func(script string) *exec.Cmd {
			args := p.Enter("sh", "-ec", script)
			cmd := exec.CommandContext(c.t.Context(), args[0], args[1:]...)
			cmd.Env = p.Environ
			return cmd
		},
		update:         "pacman -Sy",
		installAll:     "pacman -Slq | xargs --no-run-if-empty pacman --noconfirm -S",
		install:        "pacman --noconfirm -S",
		forgetPackages: "rm -rf var/lib/pacman/local var/cache/pacman/pkg/*",
		enableFlags:    "--pacman " + index,
	}
}

// newRPMMachine returns a machine with the .repo file of an index, and with the keys of its packages.
func newRPMMachine(c *customers, index, architecture string) *machine {
	w := harness.Workspace{Dir: c.t.TempDir()}
	keys := slices.Concat(c.certificates[index].Certificate.Armor(), repotest.Certificate().Armor())
	for _, certificate := range c.certificatesOf(packageKey) {
		keys = append(keys, certificate.Armor()...)
	}
	w.Write(c.t, "keys.asc", string(keys))
	w.Write(c.t, "repos/example.repo", fmt.Sprintf("[example]\nname=example\nbaseurl=%s/%s\ngpgkey=file://%s/keys.asc\ngpgcheck=1\nrepo_gpgcheck=1\npkg_gpgcheck=1\n", c.url, index, w.Dir))
	w.Write(c.t, "zypp.conf", "[main]\narch="+rpmArchitectures[architecture]+"\n")
	return &machine{
		architecture: architecture,
		root:         filepath.Join(w.Dir, "root"),
		shell: func(script string) *exec.Cmd {
			cmd := exec.CommandContext(c.t.Context(), "unshare", "--map-root-user", "sh", "-ec", script)
			cmd.Dir = w.Dir
			cmd.Env = append(os.Environ(), "LC_ALL=C", "HOME="+w.Dir, "ZYPP_CONF="+filepath.Join(w.Dir, "zypp.conf"), "no_proxy=127.0.0.1")
			return cmd
		},
		forgetPackages: "rm -rf root",
	}
}

func newDNFMachine(c *customers, index, architecture string) *machine {
	m := newRPMMachine(c, index, architecture)
	command := `dnf --assumeyes --installroot "$PWD/root" --releasever 1 --setopt reposdir="$PWD/repos" --forcearch ` + rpmArchitectures[architecture]
	m.update = command + " makecache"
	m.installAll = command + " --quiet repoquery --arch noarch," + rpmArchitectures[architecture] + " --queryformat '%{name}' | xargs --no-run-if-empty " + command + " install"
	return m
}

func newZypperMachine(c *customers, index, architecture string) *machine {
	m := newRPMMachine(c, index, architecture)
	const command = `zypper --non-interactive --root "$PWD/root" --reposd-dir "$PWD/repos"`
	m.update = command + " --gpg-auto-import-keys refresh\nrpm --root \"$PWD/root\" --import keys.asc"
	m.installAll = command + ` --xmlout search | sed -n 's/.*<solvable .* name="\([^"]*\)".*/\1/p' | xargs --no-run-if-empty ` + command + " install"
	return m
}
