// Package apt connects the checks at install time to apt 2 and 3, and to the programs that use its
// library, such as unattended-upgrades.
//
// apt does not tell a hook which source a file is from, and the path of a file does not show it either.
// So a file counts as a source's only if the lists of that source have its digest. This package
// leaves apt's configuration and the network to apt's programs, and runs them with the settings of the apt that
// has called the hook. The one exception is Signed-By, which it reads from the sources.
package apt

import (
	"context"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Manager is the apt of this machine, or the one that APT_CONFIG describes.
type Manager struct {
	Scratch installcheck.Scratch
}

// Locate implements [installcheck.Manager].
func (m Manager) Locate(ctx context.Context, given string) (string, error) {
	if !strings.Contains(given, ":/") {
		return "", failure.Usagef("pass the whole URL as it appears in apt's sources, such as https://repo.example.org/")
	}
	s, err := m.openStore(ctx, nil, "")
	if err != nil {
		return "", err
	}
	base, err := s.findSource(given)
	if err == nil {
		return base.String(), nil
	}
	unreadable := checkReadable(s.sourcesFile, s.sourcesDir)
	if unreadable != nil {
		return "", unreadable
	}
	return "", err
}

// Open implements [installcheck.Manager]. If a hook of apt or apt-get runs this program, it
// uses the settings of that command, such as the proxy on its command line.
func (m Manager) Open(ctx context.Context) (installcheck.Store, error) {
	c := findCaller()
	if !c.isApt() {
		return m.openStore(ctx, nil, "")
	}
	settings, err := c.settings(ctx, m.Scratch)
	if err != nil {
		return nil, err
	}
	s, err := m.openStore(ctx, settings, c.dir)
	if err != nil {
		return nil, err
	}
	s.unusual = c.mayChangeDirectories()
	return s, nil
}
