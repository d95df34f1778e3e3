package lockfile

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/internal/source/gomodules"
)

// PKGBUILDParameter is the recipe parameter that names the lock files, separated by single spaces.
// Each name has the form SOURCE/PATH: one of the recipe's sources, such as a tarball, and
// the lock file's path in it.
const PKGBUILDParameter = "locks"

// plainPath matches printable ASCII without spaces, which separate the names in the
// parameter, and without semicolons, which start the advice in an error message.
var plainPath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\A[!-:<-~]{1,250}\z`) })

// CheckNames checks the number and the syntax of the lock file names in a [PKGBUILDParameter]. It
// does not check that they exist.
func CheckNames(names []string) error {
	if len(names) > MaxPKGBUILDLocks {
		return fmt.Errorf("it names %d lock files, at most %d allowed", len(names), MaxPKGBUILDLocks)
	}
	for _, name := range names {
		known := slices.Contains([]string{cargoLock, npmLock, npmShrinkwrap, goSum}, path.Base(name))
		if !known || !plainPath().MatchString(name) || !fs.ValidPath(name) || !strings.Contains(name, "/") {
			return fmt.Errorf("%.250q is not SOURCE/PATH of a %s, %s, %s or %s", name, cargoLock, goSum, npmLock, npmShrinkwrap)
		}
	}
	return nil
}

// SourceOf returns the SOURCE part of a lock file's name, SOURCE/PATH.
func SourceOf(name string) string {
	source, _, _ := strings.Cut(name, "/")
	return source
}

// Locked holds the dependencies that a set of lock files pins.
type Locked struct {
	Packages Set
	// Go is nil if the lock files list no Go module.
	Go *gomodules.Module
}

// Read reads the lock files with these paths. An error is the fault of the sources.
func (s *Sources) Read(names []string) (Locked, error) {
	var locked Locked
	var sums, others []string
	for _, name := range names {
		switch {
		case path.Base(name) == goSum:
			sums = append(sums, name)
		case s.files[name] == nil:
			return Locked{}, fmt.Errorf("%s: the source has no such lock file", name)
		default:
			others = append(others, name)
		}
	}
	var err error
	locked.Packages, err = Read(s.files, others)
	if err != nil {
		return Locked{}, err
	}
	locked.Go, err = gomodules.ReadAllSums(s.files, sums)
	return locked, err
}
