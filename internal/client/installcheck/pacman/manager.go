// Package pacman implements [installcheck.Manager] for pacman 6 and 7, and for other
// programs that use libalpm. A hook checks the evidence of packages before pacman installs
// them from an enabled repository, which is one for which the user has turned this check
// on.
//
// The hook gets only the names of the packages, one on each line. It does not try to
// predict which files pacman has chosen, because an attacker with the signing key can write
// a database (pacman's index) that influences the choice. Instead it relies on what libalpm
// has checked before it runs a hook:
//
//   - A package has the name and version of its entry in the database, so its name contains
//     no line break.
//   - Its file is in a cache, under the entry's file name.
//   - The file has the entry's SHA-256, unless the entry contains a signature.
//
// The hook assumes that pacman installs every file that meets these conditions, unless it
// can show that pacman takes the package from another repository. If no verified database
// lists a name, the package is from another repository or is the user's own file.
//
// pacman accepts every key for every repository. So if another repository has an unsigned
// database and requires signed packages, the hook also checks that no key of an enabled
// repository has signed them.
package pacman

import (
	"context"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Manager implements [installcheck.Manager]. A location is the name of a section of pacman.conf.
type Manager struct {
	Scratch installcheck.Scratch
}

// Locate implements [installcheck.Manager].
func (m Manager) Locate(ctx context.Context, given string) (string, error) {
	s, err := m.Open(ctx)
	if err != nil {
		return "", err
	}
	if _, err := s.Mirror(given); err != nil {
		return "", err
	}
	return given, nil
}

// Open implements [installcheck.Manager].
func (m Manager) Open(ctx context.Context) (installcheck.Store, error) {
	c, err := readConfig(ctx, commandLine{})
	if err != nil {
		return nil, err
	}
	c.scratch = m.Scratch
	return &store{config: c, names: c.repositories}, nil
}
