package lockfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
)

// Limits of the lock files of one tree.
const (
	MaxText      = 32 << 20 // bytes of the lock files together
	MaxFiles     = 16_384   // packages that they list, and files downloaded for them
	MaxFileBytes = 2 << 30  // bytes of each downloaded file
	MaxBytes     = 8 << 30  // bytes of the downloaded files together
)

// Set holds the packages that a project's lock files pin for npm, Cargo and Python. A build
// has no network, so the rebuilder downloads these packages in advance. The zero value is
// empty.
type Set struct {
	// RefuseRemoteNPM makes [Set.Offline] omit npm_config_allow_remote. npm 12 then refuses
	// the URLs of other registries, even if its cache has the verified files.
	RefuseRemoteNPM bool

	names  []string
	npm    []npmPackage
	crates []entry
	python []PythonPackage

	needNPM12 bool // an npm lock file has lockfileVersion 4, which needs npm 12
}

// readerFor returns the reader for a file of this name, or nil.
func readerFor(name string) func(*Set, *text) error {
	switch base := path.Base(name); {
	case base == "package-lock.json" || base == "npm-shrinkwrap.json":
		return (*Set).readNPM
	case base == "Cargo.lock":
		return (*Set).readCargo
	case strings.HasPrefix(base, "pylock.") && path.Ext(base) == ".toml":
		return (*Set).readPylock
	case path.Ext(base) == ".txt":
		return (*Set).readRequirements
	}
	return nil
}

// Known reports whether [Read] knows the format of a file with this path.
func Known(name string) bool { return readerFor(name) != nil }

// Read reads lock files of a tree. An error names the file, and is the fault of the source unless
// the tree could not be read.
func Read(tree fs.FS, names []string) (Set, error) {
	s := Set{names: names}
	bytesLeft := MaxText
	for _, name := range s.names {
		read := readerFor(name)
		if read == nil {
			return Set{}, fmt.Errorf("%s: unknown kind of lock file", name)
		}
		data, err := readText(tree, name, bytesLeft)
		if err != nil {
			return Set{}, fmt.Errorf("%s: %w", name, err)
		}
		bytesLeft -= len(data)
		if err := read(&s, &text{name: name, data: data}); err != nil {
			return Set{}, err
		}
	}
	return s, nil
}

func readText(tree fs.FS, name string, limit int) ([]byte, error) {
	f, err := tree.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("the commit has no such lock file; commit it, with git add --force if Git ignores it")
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > limit:
		return nil, fmt.Errorf("the lock files are larger than %d MiB together; %s", MaxText>>20, adviceLockLess)
	case !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0:
		return nil, errors.New("it is not UTF-8 text; convert it")
	}
	return bytes.TrimPrefix(data, []byte("\ufeff")), nil
}

// Advice that several errors share.
const (
	adviceLockLess     = "lock only what the build requires"
	adviceUsePublished = "depend on a published version, or add the package to the repository"
	adviceLockAgain    = "write the lock file again"
)

// checkRoom refuses a further package if the set is full.
func (s *Set) checkRoom(at Place) error {
	if len(s.npm)+len(s.crates)+len(s.python) >= MaxFiles {
		return at.tooMany()
	}
	return nil
}

// Place is a line of a lock file.
type Place struct {
	File string
	Line int // from 1
}

// String formats the place as the prefix of an error message.
func (p Place) String() string { return fmt.Sprintf("%s: line %d", p.File, p.Line) }

// Refusal is an error at a line of a lock file: an entry is invalid, or a downloaded file
// contradicts it. Retrying does not help.
type Refusal struct {
	place  Place
	reason string
}

// Error implements error. The text after a semicolon is advice for the user.
func (r *Refusal) Error() string { return r.place.String() + ": " + r.reason }

// File returns the path of the lock file.
func (r *Refusal) File() string { return r.place.File }

// refuse returns a *[Refusal] at p. Arguments from the lock file must be validated or
// passed through [quote].
func (p Place) refuse(format string, args ...any) error {
	return &Refusal{p, fmt.Sprintf(format, args...)}
}

func (p Place) tooMany() error {
	return p.refuse("more than %d packages or files are locked; %s", MaxFiles, adviceLockLess)
}

// quote shortens and quotes untrusted text for a message. It replaces semicolons, with
// which a lock file could inject its own advice.
func quote(s string) string { return fmt.Sprintf("%.80q", strings.ReplaceAll(s, ";", ",")) }

// inTree reports whether a path, relative to the lock file, stays in the repository.
func (p Place) inTree(relative string) bool {
	return !path.IsAbs(relative) && fs.ValidPath(path.Join(path.Dir(p.File), relative))
}

// isCommitted reports whether a dependency's location is a path in the repository, and not
// a URL. A leading ~ is excluded, because the tools expand it to the home directory.
func (p Place) isCommitted(location string) bool {
	return location != "" && location[0] != '~' && !strings.Contains(location, ":") && p.inTree(location)
}

// text is a lock file that is being read.
type text struct {
	name string
	data []byte
	// breaks is the number of line breaks in data[:counted].
	counted, breaks int
}

// at returns the place of a byte. Offsets must not decrease from call to call.
func (t *text) at(offset int) Place {
	offset = min(max(offset, t.counted), len(t.data))
	t.breaks += bytes.Count(t.data[t.counted:offset], []byte("\n"))
	t.counted = offset
	return Place{t.name, t.breaks + 1}
}

// entry is a file that a lock file pins, such as a package's tarball. Its name and version
// are safe in paths, URLs and messages.
type entry struct {
	place         Place
	name, version string // of its package
	url           string // empty if it must be looked up in a registry
	digest        digest
}

var (
	namePattern    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\A\w[\w.-]{0,99}\z`) })
	versionPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\A\w[\w.+!-]{0,127}\z`) })
)

// checkURL applies the rules for a build file's input URLs to e.url. Its errors do not
// quote the URL, which may hold a password.
func (e entry) checkURL() error {
	switch {
	case !strings.HasPrefix(e.url, "https://") && !strings.HasPrefix(e.url, "http://"):
		return e.place.refuse("%s comes from Git or a local path; %s", e.name, adviceUsePublished)
	case attest.CheckURL(e.url) != nil:
		return e.place.refuse("the URL of %s has a user, a password, a fragment or invalid characters; remove them", e.name)
	}
	return nil
}

// String returns the name and version of the package.
func (e entry) String() string { return strings.TrimSpace(e.name + " " + e.version) }
