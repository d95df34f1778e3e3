package apt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// list is a list of packages or sources that a signed index names.
type list struct {
	buildenv.PackageList

	index    *index
	contents contents
	byHash   bool // downloadable by digest, even after a newer list has replaced it

	path     string // in the cache; empty unless it was read
	binaries []*binary
	sources  []*source
}

// read downloads and parses the list, unless it was read before. A missing or mismatching
// list of installer packages is not an error, because no build depends on them.
func (l *list) read(ctx context.Context, from *cache) error {
	if l.path != "" {
		return nil
	}
	file, err := from.get(ctx, l.File, l.index.listURLs(l.Name, l.SHA256, l.byHash))
	if l.contents == ofInstaller && (errors.Is(err, fetch.ErrNotFound) || errors.Is(err, fetch.ErrMismatch)) {
		return nil
	}
	if err == nil {
		err = l.parse(func(buildenv.File) (io.ReadCloser, error) { return os.Open(file) })
	}
	if err != nil {
		return fmt.Errorf("%s: list %s: %w", l.index, l.Name, err)
	}
	l.path = file
	return nil
}

// listURLs returns the download URLs of the list called name. If byHash is true, the URLs
// that address it by digest come first.
func (x *index) listURLs(name string, digest attest.Digest, byHash bool) []string {
	place := "dists/" + x.directory + "/"
	urls := x.urls(place + name)
	if byHash {
		urls = append(x.urls(place+path.Join(path.Dir(name), "by-hash/SHA256", digest.String())), urls...)
	}
	return urls
}

func (l *list) parse(open func(buildenv.File) (io.ReadCloser, error)) error {
	f, err := open(l.File)
	if err != nil {
		return err
	}
	defer f.Close()
	plain, err := repoindex.Unpack(l.Name, f)
	if err != nil {
		return err
	}
	defer plain.Close()
	if l.contents == ofSources {
		l.sources, err = readSources(plain, l)
	} else {
		l.binaries, err = readBinaries(plain, l)
	}
	return err
}

// binary is a binary package in a Packages list.
type binary struct {
	list  *list // the list that contains it
	place int   // position among the list's binaries

	name, version, architecture string
	source, sourceVersion       string

	path   string // below the archive's URL
	size   int64
	sha256 attest.Digest

	essential bool
	protected bool
	multiArch string
	priority  string

	// These are the unparsed relation fields. Most packages are never considered for
	// installation, so the fields are parsed on demand.
	preDepends, depends, conflicts, breaks, provides string
}

// String returns name and version.
func (b *binary) String() string { return b.name + " " + b.version }

// rebuild returns the suffix, such as +b1, that b's version got when Debian built its
// unchanged source again (a binary-only rebuild). It is empty for other packages.
func (b *binary) rebuild() string {
	at := strings.LastIndex(b.version, "+b")
	if at < 0 || strings.HasSuffix(b.sourceVersion, b.version[at:]) {
		return ""
	}
	if number := b.version[at+len("+b"):]; number == "" || strings.Trim(number, "0123456789") != "" {
		return ""
	}
	return b.version[at:]
}

// build returns the version of the source, followed by the suffix of a binary-only rebuild, such as +b1.
func (b *binary) build() string { return b.sourceVersion + b.rebuild() }

// readBinaries parses a Packages list. It skips irregular entries, such as those with
// capital letters in the package's name: their names must not become paths or arguments,
// and rebuilders would reject them.
func readBinaries(r io.Reader, owner *list) ([]*binary, error) {
	var all []*binary
	err := repoindex.ReadParagraphs(r, func(p *repoindex.Paragraph) error {
		e, err := p.Entry()
		if err != nil || e.Irregular != "" {
			return err
		}
		all = append(all, &binary{
			list: owner, place: len(all),
			name: e.Name, version: e.Version, architecture: e.Architecture, source: e.Source, sourceVersion: e.SourceVersion,
			path: e.File, size: e.Size, sha256: e.SHA256,
			essential: p.Get("Essential") == "yes", protected: p.Get("Protected") == "yes", multiArch: p.Get("Multi-Arch"), priority: p.Get("Priority"),
			preDepends: p.Get("Pre-Depends"), depends: p.Get("Depends"), conflicts: p.Get("Conflicts"), breaks: p.Get("Breaks"), provides: p.Get("Provides"),
		})
		return nil
	})
	return all, err
}
