// Package pacman connects [installcheck] with pacman 6 and 7, and with other programs that use libalpm.
//
// A hook gets only the names of packages, and whoever has the signing key writes the database. So
// the package does not predict pacman's choice, which a database can steer. It relies on what
// libalpm has checked before it runs a hook:
//
//   - A package has the name and version of its entry in the database. So a name is one line.
//   - Its file is in a cache, under the entry's file name.
//   - The file has the entry's SHA-256, unless the entry contains a signature.
//
// Each file that meets these counts as being installed, until it is shown to be another repository's.
package pacman

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Manager implements [installcheck.Manager]. A location is the name of a section of pacman.conf.
type Manager struct{}

// Locate implements [installcheck.Manager].
func (m Manager) Locate(ctx context.Context, given string) (string, error) {
	if _, err := m.Mirror(ctx, given); err != nil {
		return "", err
	}
	return given, nil
}

// Mirror implements [installcheck.Manager].
func (Manager) Mirror(ctx context.Context, location string) (installcheck.Mirror, error) {
	c, err := readConfig(ctx, commandLine{})
	if err != nil {
		return nil, err
	}
	if len(c.repositories) == 0 {
		return nil, fmt.Errorf("%w: pacman.conf has no repositories", installcheck.ErrNotConfigured)
	}
	if !slices.Contains(c.repositories, location) {
		return nil, fmt.Errorf("%w: pacman.conf has only %s", installcheck.ErrNotConfigured, words.And(c.repositories))
	}
	return c.mirror(location), nil
}
