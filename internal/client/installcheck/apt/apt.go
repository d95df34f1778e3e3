// Package apt connects the checks at install time to apt 2 and 3, and to the programs that use its
// library, such as unattended-upgrades.
//
// apt does not tell a hook which repository a file is from, so this package finds the file's digest
// in apt's lists. It never reads apt's configuration or the network itself, but runs apt's programs.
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
		return "", failure.Usagef("give the whole URL as apt's sources have it, such as https://repo.example.org/")
	}
	m, err := configuredMirror(ctx, given)
	if err != nil {
		return "", err
	}
	return m.base.String(), nil
}

// Mirror implements [installcheck.Manager].
func (Manager) Mirror(ctx context.Context, location string) (installcheck.Mirror, error) {
	m, err := configuredMirror(ctx, location)
	if err != nil {
		return nil, err
	}
	return m, nil
}

func configuredMirror(ctx context.Context, location string) (mirror, error) {
	c, err := readConfig(ctx, nil)
	if err != nil {
		return mirror{}, err
	}
	all, err := c.lists(ctx)
	if err != nil {
		return mirror{}, err
	}
	r := newRepository(location, all)
	if len(r.lists) == 0 {
		return mirror{}, fmt.Errorf("%s: %w; apt has %s", r.base, installcheck.ErrNotConfigured, describeSources(all))
	}
	return mirror{c, r.base}, nil
}

// hookName sorts before the hooks of apt-listchanges and debconf. The latter runs scripts of the
// packages as root, so it must never see one that is refused.
const hookName = "00-reprosign-verify"

// apt finds the options of a hook by the first word of its command. The assignment is a first word
// that no other hook has. The items have names, or unattended-upgrades, which reads the file twice,
// would run them twice.
const hookText = `// Written by reprosign-verify enable, and removed by reprosign-verify disable.
DPkg::Pre-Install-Pkgs::reprosign-verify "hook=reprosign-verify %[1]s hook apt";
DPkg::Tools::Options::hook=reprosign-verify::Version "3";
APT::Update::Post-Invoke-Success::reprosign-verify "%[1]s refresh || true";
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
	return []installcheck.Hook{{
		Path:    filepath.Join(c.partsDir, hookName),
		Content: fmt.Appendf(nil, hookText, script),
	}}, nil
}
