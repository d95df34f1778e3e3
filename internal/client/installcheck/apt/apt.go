// Package apt connects the checks at install time to apt 2 and 3, and to the programs that use its
// library, such as unattended-upgrades.
//
// apt does not tell a hook which source a file is from, and the path of a file does not show it either.
// So a file counts as a source's only if the lists of that source have its digest. This package
// never reads apt's configuration or the network itself, but runs apt's programs.
package apt

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Manager is the apt of this machine, or the one that APT_CONFIG describes.
type Manager struct{}

// Locate implements [installcheck.Manager].
func (Manager) Locate(ctx context.Context, given string) (string, error) {
	if !strings.Contains(given, ":/") {
		return "", failure.Usagef("pass the whole URL as it appears in apt's sources, such as https://repo.example.org/")
	}
	s, err := openStore(ctx, nil)
	if err != nil {
		return "", err
	}
	base, err := s.findSource(given)
	if err != nil {
		return "", err
	}
	return base.String(), nil
}

// Open implements [installcheck.Manager]. If a hook of apt or apt-get runs this program, the options of
// that command count too, such as its proxy.
func (Manager) Open(ctx context.Context) (installcheck.Store, error) {
	c := findCaller()
	settings, err := c.settings(ctx)
	if err != nil {
		return nil, err
	}
	s, err := openStore(ctx, settings)
	if err != nil {
		return nil, err
	}
	s.unusual = c.mayChangeDirectories()
	return s, nil
}

// hookName sorts before the hooks of apt-listchanges and debconf. debconf's hook runs scripts from the
// packages as root, so it must never see a package that is refused.
const hookName = "00-reprosign-verify"

// hookText configures the check and the refresh. apt finds a hook's options by the first word of its command,
// so the command begins with an assignment that no other hook has. The items have names because
// unattended-upgrades reads the file twice, and would run an unnamed item twice.
const hookText = `// Written by reprosign-verify enable, and removed by reprosign-verify disable.
DPkg::Pre-Install-Pkgs::reprosign-verify "hook=reprosign-verify %[1]s hook apt";
DPkg::Tools::Options::hook=reprosign-verify::Version "3";
APT::Update::Post-Invoke-Success::reprosign-verify "%[1]s refresh || true";
`

// downloadHookText is for the only hooks that apt and apt-get run after --download-only, see [AwaitDownload].
const downloadHookText = `// Written by reprosign-verify enable, and removed by reprosign-verify disable.
AptCli::Hooks::Install::reprosign-verify "%[1]s hook apt-download || true";
AptCli::Hooks::Upgrade::reprosign-verify "%[1]s hook apt-download || true";
`

// Hooks implements [installcheck.Manager].
func (Manager) Hooks(ctx context.Context, command []string) ([]installcheck.Hook, error) {
	c, err := readConfig(ctx, nil)
	if err != nil {
		return nil, err
	}
	script := words.Shell("test", "-e", command[0]) + " || exit 0; " + words.Shell(command...)
	if strings.ContainsAny(script, "\"\t\r\n") {
		return nil, fmt.Errorf("apt's configuration cannot hold the command %q; use paths without double quotes, tabs and line breaks", command)
	}
	return []installcheck.Hook{
		{Path: filepath.Join(c.partsDir, hookName), Content: fmt.Appendf(nil, hookText, script)},
		{Path: filepath.Join(c.partsDir, hookName+"-download"), Content: fmt.Appendf(nil, downloadHookText, script), Optional: true},
	}, nil
}
