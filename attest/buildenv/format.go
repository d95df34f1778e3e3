package buildenv

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// format holds the checks of a build environment's [List] that differ between apt and
// pacman archives. An archive is the distribution's repository from which the packages
// come.
type format struct {
	// signedPackages is true if every package must have a signature, and false if none may
	// have one.
	signedPackages bool
	// check validates the fields of an index that depend on the format.
	check func(Index) error
	// vouch checks that the archive has signed the given packages, directly or through the
	// index x. It implements [List.Vouch] for one index.
	vouch func(x Index, archive policy.Archive, keys openpgp.Keyring, packages map[string]Package, open func(File) (io.ReadCloser, error)) error
}

// formats holds the supported formats of build environments.
var formats = map[policy.IndexFormat]format{
	policy.IndexApt:    {check: Index.checkApt, vouch: Index.vouchApt},
	policy.IndexPacman: {check: Index.checkPacman, vouch: Index.vouchPacman, signedPackages: true},
}

func (l List) format() (format, error) {
	f, known := formats[l.Format]
	if !known {
		return f, malformed("format %.80q, expected one of %v", l.Format, slices.Sorted(maps.Keys(formats)))
	}
	return f, nil
}

func (x Index) checkApt() error {
	if n := len(x.Lists); n < 1 || n > maxLists {
		return fmt.Errorf("%d lists, 1 to %d allowed", n, maxLists)
	}
	for _, l := range x.Lists {
		if err := errors.Join(checkPath(l.Name), l.check()); err != nil {
			return fmt.Errorf("list: %w", err)
		}
	}
	if x.Release.Size > maxInRelease {
		return fmt.Errorf("InRelease of %d bytes, at most %d allowed", x.Release.Size, maxInRelease)
	}
	return x.Release.check()
}

func (x Index) checkPacman() error {
	if x.Release != (File{}) || x.Lists != nil {
		return errors.New("pacman has no Release file and no lists")
	}
	return nil
}
