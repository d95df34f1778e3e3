package lockfile

import (
	"cmp"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest/policy"
)

// PythonPackage is a locked version of a Python project.
type PythonPackage struct {
	Place Place
	// Name is normalized as in PEP 503.
	Name string
	// Version may be empty in pylock.toml.
	Version string
	// Marker is the PEP 508 condition under which the package is installed, or empty. This
	// package does not evaluate it.
	Marker string

	// pylock.toml provides files. A requirements file provides only digests, whose names
	// and URLs are looked up in indexes.
	files   []pythonFile
	digests []digest
	indexes []string
	// committed is true if a file of the package is in the source repository, and so needs
	// no download. otherHash is true if a requirement has a hash other than SHA-256.
	committed, otherHash bool
}

// pythonFile is a wheel or an sdist.
type pythonFile struct {
	entry

	filename string
	size     int64 // in bytes; zero if unknown
}

// Python returns the locked Python packages that have files to download, in the order of
// the lock files.
func (s *Set) Python() []PythonPackage { return s.python }

func (p PythonPackage) entry() entry { return entry{place: p.Place, name: p.Name, version: p.Version} }

// readPylock adds the packages of a pylock.toml (PEP 751) to s.
func (s *Set) readPylock(t *text) error {
	top, err := t.parseTOML()
	if err != nil {
		return err
	}
	if !strings.HasPrefix(top.values["lock-version"], "1.") {
		return top.place.refuse("lock-version is not 1.x; %s", adviceLockAgain)
	}
	for _, locked := range top.arrays["packages"] {
		if dir, ok := locked.values["directory.path"]; ok && locked.place.inTree(dir) { // the project, or a member of its workspace
			continue
		}
		p, err := pylockPackage(locked)
		if err != nil {
			return err
		}
		if err := s.checkRoom(locked.place); err != nil {
			return err
		}
		// A package with only committed files needs no download.
		if p.files != nil {
			s.python = append(s.python, p)
		}
	}
	return nil
}

func pylockPackage(t *table) (PythonPackage, error) {
	p := PythonPackage{Place: t.place, Name: policy.NormalName(t.values["name"]), Version: t.values["version"], Marker: t.values["marker"]}
	p.indexes = []string{pythonIndex}
	if !namePattern().MatchString(p.Name) || p.Version != "" && !versionPattern().MatchString(p.Version) {
		return p, t.place.refuse("%s is not the name and version of a package; %s", quote(p.Name+" "+p.Version), adviceLockAgain)
	}
	for _, prefix := range []string{"sdist.", "archive."} {
		if t.values[prefix+"url"] == "" && t.values[prefix+"path"] == "" {
			continue
		}
		if err := p.addFile(t, prefix); err != nil {
			return p, err
		}
	}
	for _, wheel := range t.arrays["wheels"] {
		if err := p.addFile(wheel, ""); err != nil {
			return p, err
		}
	}
	if p.files == nil && !p.committed {
		return p, t.place.refuse("%s has no wheel or sdist, so it probably comes from Git or a local path; %s", p.Name, adviceUsePublished)
	}
	return p, nil
}

// addFile adds the file that is described by the keys of t that begin with prefix.
func (p *PythonPackage) addFile(t *table, prefix string) error {
	if t.values[prefix+"url"] == "" && t.place.isCommitted(t.values[prefix+"path"]) {
		p.committed = true
		return nil
	}
	f := pythonFile{entry: p.entry()}
	f.place = t.place
	f.url, _, _ = strings.Cut(t.values[prefix+"url"], "#")
	f.filename = cmp.Or(t.values[prefix+"name"], filenameOf(f.url))
	f.size, _ = strconv.ParseInt(t.values[prefix+"size"], 0, 64) // optional; zero if missing
	if err := f.checkURL(); err != nil {
		return err
	}
	var ok bool
	f.digest, ok = parseSHA256(t.values[prefix+"hashes.sha256"])
	if !ok {
		return f.place.refuse("a file of %s has no valid sha256; %s", p.Name, adviceLockAgain)
	}
	if !p.owns(f.filename) {
		return f.place.refuse("%s is not the name of a wheel or an sdist of %s; %s", quote(f.filename), p.Name, adviceUsePublished)
	}
	p.files = append(p.files, f)
	return nil
}

func filenameOf(address string) string {
	address, _, _ = strings.Cut(address, "?")
	name, _ := url.PathUnescape(path.Base(address)) // empty if it fails
	return name
}

var (
	pythonFilename = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\A\w[\w.+!-]{0,250}\z`) })
	sdistEnding    = regexp.MustCompile(`\.(tar\.(gz|bz2|xz)|tgz|zip)\z`)
	// linuxTag captures the architecture in a platform tag such as manylinux_2_17_x86_64.
	linuxTag = regexp.MustCompile(`\A(?:many|musl)?linux(?:\d+|_\d+_\d+)?_(\w+)\z`)
)

// owns reports whether filename is safe as a file name and, once normalized, begins with
// p's name and a hyphen, as the names of its wheels and sdists do.
func (p PythonPackage) owns(filename string) bool {
	return pythonFilename().MatchString(filename) && strings.HasPrefix(policy.NormalName(filename), p.Name+"-")
}

// suits reports whether the file is an sdist, or a wheel for any platform or for Linux on
// the architecture of target. It ignores the versions of Python and of the C library,
// because only the build knows them.
func (f pythonFile) suits(target platform) bool {
	tags, isWheel := strings.CutSuffix(f.filename, ".whl")
	if !isWheel {
		return sdistEnding.MatchString(f.filename)
	}
	// A wheel's name ends in its platform tags, which are separated by dots.
	return slices.ContainsFunc(strings.Split(tags[strings.LastIndexByte(tags, '-')+1:], "."), func(tag string) bool {
		m := linuxTag.FindStringSubmatch(tag)
		return tag == "any" || m != nil && m[1] == target.python
	})
}
