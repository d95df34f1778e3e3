package apt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// list is a list of packages or sources that a signed index names.
type list struct {
	buildenv.PackageList

	index    *index
	contents contents
	byHash   bool // it can be had by its digest, even after a newer one has replaced it

	path     string // in the cache; empty unless it was read
	binaries []*binary
	sources  []*source
}

// read fetches and parses the list, once. Nothing is built with the packages of the installer,
// so their list may be missing.
func (l *list) read(ctx context.Context, from *cache) error {
	if l.path != "" {
		return nil
	}
	place := "dists/" + l.index.directory + "/"
	urls := l.index.urls(place + l.Name)
	if l.byHash {
		urls = append(l.index.urls(place+path.Dir(l.Name)+"/by-hash/SHA256/"+l.SHA256.String()), urls...)
	}
	file, err := from.get(ctx, l.File, urls)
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
