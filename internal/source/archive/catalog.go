package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// Config specifies which archives to read, and how.
type Config struct {
	Archives     []policy.Archive // the suite's archives in the policy, of any format
	Architecture string           // of the build machines, by any distribution's name for it
	// Cache is the directory for downloads. Several processes may share it. It also records
	// the date of the newest index of each apt archive, to detect rollbacks.
	Cache string
	// Keyring is a file with the archives' certificates. If it is empty, the certificates
	// come from this machine's package manager and from the [KeyringFile] in TrustDir, the
	// directory of the user's trust file.
	Keyring, TrustDir string
	// Packaging is the location of build scripts that the archive itself does not contain.
	// For pacman it is a directory with a PKGBUILD, or the URL of a .tar.gz that contains
	// the PKGBUILD. In the URL, {base} and {tag} stand for the source's name and version as
	// Arch Linux writes them in URLs.
	Packaging string

	HTTP *http.Client // nil is the default of package fetch
	// Progress is called while a file is downloaded, with sizes in bytes. It may be nil, and is
	// called from several goroutines.
	Progress func(url string, done, size int64)
	// Waiting is called with a reason for the user before a delay, such as a retry, a
	// search of apt's snapshots or a Git clone. It may be nil, and is called from several
	// goroutines.
	Waiting func(reason string)
	// Warn is called with a message for the user about a problem that does not stop the
	// planning. It may be nil.
	Warn func(message string)
}

// ErrNotSet means that a format requires a setting which the user has not given.
var ErrNotSet = errors.New("not set")

// Only returns a copy of c with only the archives of the given format. It returns an error
// if there are none.
func (c Config) Only(format policy.IndexFormat) (Config, error) {
	c.Archives = slices.DeleteFunc(slices.Clone(c.Archives), func(a policy.Archive) bool { return a.Format != format })
	if len(c.Archives) == 0 {
		return c, fmt.Errorf("the suite has no archive for %s; the admins must add one to the policy", format)
	}
	return c, nil
}

// Client returns a download client that is configured from c. The client may read any local
// file, since an archive of the policy may be a directory on this machine.
func (c Config) Client() fetch.Client {
	return fetch.Client{HTTP: c.HTTP, OpenFile: os.Open, Progress: c.Progress, Waiting: c.Waiting}
}

// Warnf calls Warn, if it is set.
func (c Config) Warnf(format string, args ...any) {
	if c.Warn != nil {
		c.Warn(fmt.Sprintf(format, args...))
	}
}

// Catalog plans builds from those archives of a suite that share one format. It reads their
// current indexes when it is opened, so it is efficient for many sources. It is not safe
// for concurrent use.
type Catalog interface {
	// Available returns the sources of which the archives have packages, sorted by name.
	Available() []Available
	// Find returns the source with the given name and version that Plan would build. It
	// returns false if no index lists it.
	Find(name, version string) (Available, bool)
	// Builds returns the builds that produce the published packages of s. Some formats
	// build architecture-dependent and architecture-independent packages separately. For
	// those, if onlyKind is [Dependent] or [Independent], the other build is left out.
	Builds(s Available, onlyKind Packages) []Packages
	// Resolve checks the parts of t's package URL other than name and version, such as the
	// vendor, and returns the target to plan. Its errors are usage errors.
	Resolve(t Target) (Target, error)
	// Plan returns the builds of a target, at least one.
	Plan(ctx context.Context, t Target) ([]Plan, error)
	// Next plans another way to build, after the [Try] last did not reproduce the published
	// packages. Its error wraps [ErrLastTry] if no way is left.
	Next(ctx context.Context, last Try) (*Plan, error)
	// Close closes the connections to mirrors that are kept for further downloads.
	Close()
}

// Available is a source package that can be rebuilt. In the result of [Catalog.Available],
// every format sets Archive, Name and Version.
type Available struct {
	Archive, Component string
	Name, Version      string
	// Rebuild is the suffix that the newest binary-only rebuild added to the version, such
	// as +b1.
	Rebuild string
	// Dependent and Independent report whether the source has architecture-dependent and
	// architecture-independent packages.
	Dependent, Independent bool
	Installer              bool  // some packages are for Debian's installer (.udeb)
	Size                   int64 // of the published packages, in bytes
}

// Catalogs holds the catalogs of a suite's archives, by format.
type Catalogs map[policy.IndexFormat]Catalog

// For returns the catalog that can plan the target of a package URL.
func (all Catalogs) For(t Target) (Catalog, error) {
	if all[t.Format] == nil {
		return nil, failure.Usagef("the suite has no archive with packages of type %q", t.URL.Type)
	}
	return all[t.Format], nil
}

// Next calls [Catalog.Next] on each catalog, and returns the first result other than
// [ErrLastTry]. It returns ErrLastTry if no catalog has another try.
func (all Catalogs) Next(ctx context.Context, last Try) (*Plan, error) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if p, err := all[name].Next(ctx, last); !errors.Is(err, ErrLastTry) {
			return p, err
		}
	}
	return nil, ErrLastTry
}

// Close closes every catalog.
func (all Catalogs) Close() {
	for _, c := range all {
		c.Close()
	}
}
