// Package apt implements [installcheck.Manager] for apt 2 and 3, and for the programs that
// use apt's library, such as unattended-upgrades. Hooks in apt's configuration run
// reprosign-verify, which checks the evidence of packages before they are installed.
//
// apt does not tell a hook which source (an entry of sources.list) a file comes from, and
// the file's path does not show it either. So a file is attributed to a source only if the
// package lists of that source have its digest.
//
// To resolve apt's settings and to download files, this package runs apt's own programs,
// with the settings of the apt process that called the hook. It parses a few files itself,
// such as the sources for their Signed-By option.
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
	// apt skips files that this user may not read, which can be why the source was not
	// found.
	unreadable := checkReadable(s.sourcesFile, s.sourcesDir)
	if unreadable != nil {
		return "", unreadable
	}
	return "", err
}

// Open implements [installcheck.Manager]. If a hook of apt or apt-get runs this program,
// Open uses the settings of that command, such as a proxy on its command line. Otherwise it
// uses the machine's configuration files.
func (m Manager) Open(ctx context.Context) (installcheck.Store, error) {
	caller := findCaller()
	if !caller.isApt() {
		return m.openStore(ctx, nil, "")
	}
	settings, err := caller.settings(ctx, m.Scratch)
	if err != nil {
		return nil, err
	}
	s, err := m.openStore(ctx, settings, caller.dir)
	if err != nil {
		return nil, err
	}
	s.hasCustomDirs = caller.mayChangeDirectories()
	return s, nil
}
