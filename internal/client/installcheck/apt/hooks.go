package apt

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// hookName is the name of the file in apt.conf.d that makes apt run reprosign-verify. It
// sorts before the hooks of apt-listchanges and debconf. debconf's hook runs scripts from
// the packages as root, so it must never see a package that is refused.
const hookName = "00-reprosign-verify"

// requiredHooks returns the settings that make apt check packages before it installs them,
// and refresh the stored evidence after it updates its lists. script comes from
// [hookScript].
//
// apt looks up a hook's options, here the protocol version, by the first word of its
// command. So the command begins with a variable assignment that no other hook has. The
// list items are named reprosign-verify because unattended-upgrades reads the file twice,
// and would run an unnamed item twice.
func requiredHooks(script string) []setting {
	return []setting{
		{"DPkg::Pre-Install-Pkgs::reprosign-verify", "hook=reprosign-verify " + script + " hook apt"},
		{"DPkg::Tools::Options::hook=reprosign-verify::Version", "3"},
		{"APT::Update::Post-Invoke-Success::reprosign-verify", script + " refresh || true"},
	}
}

// downloadHooks returns the settings of the only hooks that apt and apt-get run after --download-only, see
// [AwaitDownload].
func downloadHooks(script string) []setting {
	return []setting{
		{"AptCli::Hooks::Install::reprosign-verify", script + " hook apt-download || true"},
		{"AptCli::Hooks::Upgrade::reprosign-verify", script + " hook apt-download || true"},
	}
}

// hookScript returns a shell command that runs command, or exits successfully if the
// program no longer exists. Callers append further arguments to it.
func hookScript(command []string) string {
	return words.Shell("test", "-e", command[0]) + " || exit 0; " + words.Shell(command...)
}

func hookFile(hooks []setting) []byte {
	text := []byte("// Written by reprosign-verify enable, and removed by reprosign-verify disable.\n")
	for _, h := range hooks {
		text = fmt.Appendf(text, "%s \"%s\";\n", h.name, h.value)
	}
	return text
}

// Hooks implements [installcheck.Manager].
func (m Manager) Hooks(ctx context.Context, command []string) ([]installcheck.Hook, error) {
	c, err := m.readConfig(ctx, nil, "")
	if err != nil {
		return nil, err
	}
	script := hookScript(command)
	if strings.ContainsAny(script, "\"\t\r\n") {
		return nil, fmt.Errorf("apt's configuration cannot hold the command %q; use paths without double quotes, tabs and line breaks", command)
	}
	return []installcheck.Hook{
		{Path: filepath.Join(c.partsDir, hookName), Content: hookFile(requiredHooks(script))},
		{Path: filepath.Join(c.partsDir, hookName+"-download"), Content: hookFile(downloadHooks(script)), Optional: true},
	}, nil
}

// CheckHooks implements [installcheck.Manager]. It checks the settings of each program
// separately, because a setting below Binary:: applies to only one program. All other front
// ends have the same settings as apt-config.
func (m Manager) CheckHooks(ctx context.Context, command []string) error {
	c, err := m.readConfig(ctx, nil, "")
	if err != nil {
		return err
	}
	err = checkReadable(c.mainFile, c.partsDir)
	if err != nil {
		return err
	}
	for _, program := range []string{"apt", "apt-get", "apt-config"} {
		settings, err := caller{program: program}.settings(ctx, m.Scratch)
		if err != nil {
			return err
		}
		for _, hook := range requiredHooks(hookScript(command)) {
			if !slices.ContainsFunc(settings, hook.equals) {
				return c.errHookOverridden(hook)
			}
		}
	}
	return nil
}

func (c *config) errHookOverridden(hook setting) error {
	search := words.Shell("grep", "-rinsE", "--exclude", hookName+"*", "#clear|"+installcheck.OwnPackage, c.partsDir, c.mainFile)
	return failure.Advise(fmt.Errorf("apt's configuration clears or replaces %s, so apt does not run the check", hook.name),
		"remove the line that does so, which this command finds: %s", search)
}
