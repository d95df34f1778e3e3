package apt

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/format/decompress"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Limits on a decompressed Contents file, which maps an archive's files to its packages, in
// bytes.
const (
	maxContents     = 4 << 30
	maxContentsLine = 1 << 20
)

// Need is a file that a build requires.
type Need struct {
	// Name identifies the need in messages.
	Name string
	// Paths are the alternative files that meet the need, the best first. They are relative
	// to /usr and omit the multiarch directory, as in lib/pkgconfig/zlib.pc. Directories
	// may be patterns.
	Paths []string
}

// Provision is the result of [Provide].
type Provision struct {
	// Packages are the names of the packages to add.
	Packages []string
	// Unmet are the names of the needs that no package meets without a conflict.
	Unmet []string
	// Unread are the Contents files that the mirror lacks or that do not match its index.
	// If there are any, Provide also guesses packages by their names.
	Unread []string
}

// Provide finds the packages that must be added to packages so that the build environment
// meets needs. It looks the files up in the archives' Contents files.
func Provide(ctx context.Context, c archive.Config, packages []string, needs []Need) (*Provision, error) {
	// No source package is built, so skip the lists of sources.
	a, err := open(ctx, c, true)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	owned := newOwners(needs)
	result := &Provision{}
	var lists []*list
	for _, x := range a.current {
		lists = append(lists, x.lists...)
		unread, err := a.readContents(ctx, x, owned)
		if err != nil {
			return nil, fmt.Errorf("%s: list of files: %w", x, err)
		}
		result.Unread = append(result.Unread, unread...)
	}
	p, err := newPool(a.config.Architecture, lists)
	if err != nil {
		return nil, err
	}
	if err := p.install(p.withEssential()); err != nil {
		return nil, err
	}
	// Resolve the dependencies of packages, which may already meet some needs.
	installed, err := p.forSource(metapackage(packages))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotInstallable, err)
	}
	guess := sync.OnceValue(func() guesser { return newGuesser(p) })
nextNeed:
	for _, n := range needs {
		candidates := owned.of(n)
		if len(candidates) == 0 && len(result.Unread) > 0 {
			candidates = guess().of(n)
		}
		// A package that is installed anyway meets the need.
		if slices.ContainsFunc(installed, func(b *binary) bool { return slices.Contains(candidates, b.name) }) {
			continue
		}
		// Add the first candidate that can be installed together with the packages chosen
		// so far. A candidate that cannot is skipped.
		for _, name := range candidates {
			if with, err := p.forSource(metapackage(slices.Concat(packages, result.Packages, []string{name}))); err == nil {
				installed = with
				result.Packages = append(result.Packages, name)
				continue nextNeed
			}
		}
		result.Unmet = append(result.Unmet, n.Name)
	}
	return result, nil
}

// readContents reads the Contents files of x, and records in owned which packages contain
// the needed files. It returns the names of the Contents files that the mirror lacks or
// that do not match the index.
func (a *Catalog) readContents(ctx context.Context, x *index, owned owners) (unread []string, err error) {
	release, err := repoindex.ParseRelease(x.text)
	if err != nil {
		return nil, err
	}
	for _, f := range release.Files {
		component, name := path.Split(f.Name) // Ubuntu has one list for all components
		// Skip all but the Contents files for our architectures and components.
		if name != "Contents-"+a.config.Architecture+".gz" && name != "Contents-"+packaging.Independent+".gz" ||
			component != "" && !slices.Contains(x.archive.Components, path.Clean(component)) {
			continue
		}
		file, err := a.cache.get(ctx, buildenv.File{SHA256: f.SHA256, Size: f.Size}, x.listURLs(f.Name, f.SHA256, release.ByHash))
		if errors.Is(err, fetch.ErrNotFound) || errors.Is(err, fetch.ErrMismatch) { // apt does not need them, so mirrors neglect them
			unread = append(unread, x.directory+"/"+f.Name)
			continue
		}
		if err != nil {
			return nil, err
		}
		if err := owned.readFile(file); err != nil {
			return nil, err
		}
	}
	return unread, nil
}

// owners maps the base name of a needed file, and then the pattern for its directory, to
// the names of the packages that contain such a file.
type owners map[string]map[string][]string

func newOwners(needs []Need) owners {
	o := owners{}
	for _, n := range needs {
		for _, p := range n.Paths {
			dir, name := path.Split(p)
			if o[name] == nil {
				o[name] = map[string][]string{}
			}
			o[name][dir] = nil
		}
	}
	return o
}

// of returns the packages that contain one of n.Paths, in the order of those paths.
func (o owners) of(n Need) []string {
	var all []string
	for _, p := range n.Paths {
		dir, name := path.Split(p)
		all = append(all, slices.SortedFunc(slices.Values(o[name][dir]), plainFirst)...)
	}
	return all
}

// plainFirst orders package names by length, because the plain variant of a package tends
// to have the shortest name.
func plainFirst(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

func (o owners) readFile(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	plain, err := decompress.Gzip(f)
	if err != nil {
		return err
	}
	return o.read(decompress.Limit(plain, maxContents))
}

// multiarch matches a directory such as lib/x86_64-linux-gnu/, which [Need] writes as lib/.
var multiarch = regexp.MustCompile(`\A(lib|include)/\w+-linux-gnu\w*/`)

// read records the owners of the needed files from lines such as "usr/bin/make
// devel/make,devel/make-guile".
func (o owners) read(contents io.Reader) error {
	lines := bufio.NewScanner(contents)
	lines.Buffer(nil, maxContentsLine)
	for lines.Scan() {
		line := lines.Bytes()
		// A file name may contain spaces, so the owners begin after the last space.
		gap := bytes.LastIndexAny(line, " \t") + 1
		file := bytes.TrimRight(line[:gap], " \t")
		slash := bytes.LastIndexByte(file, '/') + 1
		dirs := o[string(file[slash:])]
		for pattern := range dirs {
			dir := multiarch.ReplaceAllString(strings.TrimPrefix(string(file[:slash]), "usr/"), "$1/")
			if ok, _ := path.Match(pattern, dir); !ok {
				continue
			}
			for owner := range strings.SplitSeq(string(line[gap:]), ",") {
				if name := path.Base(owner); packageName.MatchString(name) {
					dirs[pattern] = append(dirs[pattern], name)
				}
			}
		}
	}
	return lines.Err()
}
