//go:build e2e

package repositories_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EAptInstallsOnlyWhatTheOperatorsBuilt(t *testing.T) {
	t.Parallel()
	checkInstalls(t, hostApt)
}

// hostApt is the apt of this machine. It works in a directory, and needs no privilege.
var hostApt = packageManager{policy.IndexApt, startHostApt}

const hostAptConfig = `Dir "%[1]s/";
Dir::State::status "%[1]s/var/lib/dpkg/status";
APT::Architecture "amd64";
APT::Sandbox::User "root";
APT::Update::Error-Mode "any";
Acquire::Languages "none";
Acquire::http::Proxy "DIRECT";
DPkg::Use-Pty "false";
DPkg::Options { "--root=%[1]s"; "--log=%[1]s/dpkg.log"; "%[2]s"; };
`

func startHostApt(t *testing.T, s machineSetup) userMachine {
	t.Helper()
	// The directory has no shell, so the scripts of packages run outside it.
	const force = "--force-not-root,architecture,unsafe-io,bad-path,script-chrootless"
	w := &harness.Workspace{Dir: t.TempDir()}
	for _, dir := range []string{
		"etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "var/lib/dpkg/updates", "var/log/apt",
	} {
		testkit.Check(t, os.MkdirAll(filepath.Join(w.Dir, dir), 0o755))
	}
	w.Write(t, "apt.conf", fmt.Sprintf(hostAptConfig, w.Dir, force))
	w.Write(t, "var/lib/dpkg/status", "")
	configureApt(t, w, w.Dir, s)
	if s.foreignArchitecture {
		w.Run(t, 0, "dpkg", "--root="+w.Dir, "--add-architecture", "i386")
	}
	w.Run(t, 0, append([]string{"dpkg", "--root=" + w.Dir, "--log=dpkg.log", force, "--install"}, s.installed...)...)
	return userMachine{
		shell: func(script string) *exec.Cmd {
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
			cmd.Dir = w.Dir
			cmd.Env = append(os.Environ(), "LC_ALL=C", "PATH="+s.programs+":"+os.Getenv("PATH"), "APT_CONFIG="+filepath.Join(w.Dir, "apt.conf"))
			return cmd
		},
		root:     w.Dir,
		state:    filepath.Join(w.Dir, "var/lib/reprosign-verify"),
		commands: aptCommands("apt-get", w.Dir),
	}
}

// interruptedConfig is a file of apt's configuration that removes the hooks at the end of an update.
const interruptedConfig = "etc/apt/interrupted.conf"

// aptCommands returns the commands of apt or apt-get, which sees its root directory under a path.
func aptCommands(program, root string) commands {
	return commands{
		update:            program + " update",
		interruptedUpdate: words.Shell(program, "update", "--config-file", filepath.Join(root, interruptedConfig)),
		upgrade:           program + " --yes upgrade",
		fullUpgrade:       program + " --yes --allow-downgrades dist-upgrade",
		install:           program + " --yes install",
		installFile:       program + " --yes install",
		downloadOnly:      "--download-only",
	}
}

// configureApt writes sources, keys and options below a directory, which apt sees under the path root.
func configureApt(t *testing.T, w *harness.Workspace, root string, s machineSetup) {
	t.Helper()
	w.Write(t, interruptedConfig, "#clear APT::Update::Post-Invoke-Success;\n#clear APT::Update::Post-Invoke;\n")
	if s.compressedLists {
		w.Write(t, "etc/apt/apt.conf.d/compressed", `Acquire::GzipIndexes "true";`)
	}
	for name, text := range s.files {
		w.Write(t, name, text)
	}
	for i, from := range s.sources {
		options := installKey(t, w, root, s, from.key)
		if from.signed == signedNothing {
			options = append(options, field{"Trusted", "yes"})
		}
		if from.snapshot != "" {
			options = append(options, field{"Snapshot", from.snapshot})
		}
		name := fmt.Sprintf("etc/apt/sources.list.d/%d", i)
		if s.deb822 {
			w.Write(t, name+".sources", deb822Source(from, options))
		} else {
			w.Write(t, name+".list", oneLineSource(from, options))
		}
	}
}

// embed returns keys as the value of a field, in which each line is indented, and a dot stands for an empty line.
func embed(armored string) string {
	lines := strings.ReplaceAll(strings.TrimSpace(armored), "\n\n", "\n.\n")
	return strings.ReplaceAll("\n"+lines, "\n", "\n ")
}

// installKey puts a key where the machine keeps its keys, and returns the options with which a source finds it.
func installKey(t *testing.T, w *harness.Workspace, root string, s machineSetup, key repositoryKey) []field {
	t.Helper()
	armored := string(key.Armor())
	name := key.Fingerprint() + ".asc"
	switch {
	case s.globalKeys:
		w.Write(t, "etc/apt/trusted.gpg.d/"+name, armored)
		return nil
	case s.embeddedKeys:
		return []field{{"Signed-By", embed(armored)}}
	default:
		w.Write(t, "etc/apt/keyrings/"+name, armored)
		return []field{{"Signed-By", filepath.Join(root, "etc/apt/keyrings", name)}}
	}
}

func deb822Source(from source, options []field) string {
	return paragraph(append(options, field{"Types", "deb"}, field{"URIs", from.url}, field{"Suites", from.name}, field{"Components", from.component()}))
}

func oneLineSource(from source, options []field) string {
	line := []string{"deb", "["}
	for _, option := range options {
		line = append(line, strings.ToLower(option.name)+"="+option.value)
	}
	line = append(line, "]", from.url, from.name, from.component())
	return strings.Join(line, " ") + "\n"
}

// flatSuite takes the place of the suite if a repository has all its files in one directory.
const flatSuite = "./"

func (s source) component() string {
	if s.name == flatSuite {
		return ""
	}
	return "main"
}

// field is a part of a source, or of an entry in an index.
type field struct{ name, value string }

// paragraph returns fields in the format of Debian's control files.
func paragraph(fields []field) string {
	var text strings.Builder
	for _, f := range fields {
		fmt.Fprintf(&text, "%s: %s\n", f.name, f.value)
	}
	return text.String()
}
