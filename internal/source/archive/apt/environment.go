package apt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Environment is a build environment: a list of packages, and the signed indexes with which
// rebuilders authenticate them.
type Environment struct {
	List buildenv.List
	// Files are the files that rebuilders need besides the packages: first the encoded
	// List, then the signed indexes and package lists that it names.
	Files []archive.File
}

// Source returns the entry for the encoded list in a recipe's sources.
func (e *Environment) Source() attest.Source {
	return attest.Source{Name: buildenv.SourceName, SHA256: e.Files[0].SHA256, Size: e.Files[0].Size, URLs: []string{}}
}

// DSCEnvironment reads the archives for apt and returns their [Catalog.Environment] for a .dsc.
func DSCEnvironment(ctx context.Context, c archive.Config, dsc []byte, packages archive.Packages) (*Environment, error) {
	a, err := Open(ctx, c)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	e, err := a.Environment(dsc, packages)
	return e, failure.Advise(err, "--no-environment builds with what the rebuilders have installed")
}

// Environment returns the build environment for the source package that dsc describes.
//
// If one of the archives has exactly this .dsc as the preferred source of its name and
// version, the dependencies are chosen from that archive and from those that its policy
// entry names in With. Otherwise they are chosen from all archives.
func (a *Catalog) Environment(dsc []byte, packages archive.Packages) (*Environment, error) {
	described, err := packaging.ReadDSC(dsc)
	if err != nil {
		return nil, err
	}
	fields, err := deb822.Only(bytes.NewReader(dsc))
	if err != nil {
		return nil, err
	}
	// from stays nil, which selects all archives, if no archive has this .dsc.
	var from *index
	if s, err := a.find(described.Name, described.Version); err == nil {
		files, err := a.filesOf(s)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(files, func(f attest.Source) bool { return f.SHA256 == attest.SHA256(dsc) }) {
			from = s.list.index
		}
	}
	return a.environment(from, needsOf(fields.Get), described.Name+" "+described.Version, archive.Build{Packages: packages})
}

var errDependencies = errors.New("its build dependencies cannot be installed")

// environment returns the build environment for a source of index x with the build
// dependencies n. If x is nil, all archives are used. source names the source in errors.
func (a *Catalog) environment(x *index, n needs, source string, b archive.Build) (*Environment, error) {
	p, err := a.poolFor(x, b.Way == archive.WithoutUpdates)
	if err != nil {
		return nil, err
	}
	wanted, err := n.asPackage(source, b.Packages, a.config.Architecture)
	if err != nil {
		return nil, err
	}
	chosen, err := p.forSource(wanted)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDependencies, err)
	}
	return a.environmentOf(chosen)
}

// environmentOf returns the environment that consists of packages, with the indexes that
// vouch for them. It stores the encoded list in the cache.
func (a *Catalog) environmentOf(packages []*binary) (*Environment, error) {
	packages = slices.SortedFunc(slices.Values(packages), func(a, b *binary) int {
		return cmp.Compare(a.name+" "+a.architecture, b.name+" "+b.architecture)
	})
	e := &Environment{List: buildenv.List{Architecture: a.config.Architecture, Format: policy.IndexApt}}
	var indexes []*index
	var files []archive.File
	for _, b := range packages {
		x := b.list.index
		// Add the package's index and its list to the environment when they first occur.
		position := slices.Index(indexes, x)
		if position < 0 {
			position = len(indexes)
			indexes = append(indexes, x)
			files = append(files, x.release)
			e.List.Indexes = append(e.List.Indexes, buildenv.Index{Archive: x.archive.Name, Release: x.release.File, Snapshot: x.snapshot})
		}
		if lists := &e.List.Indexes[position].Lists; !slices.Contains(*lists, b.list.PackageList) {
			*lists = append(*lists, b.list.PackageList)
			files = append(files, archive.File{File: b.list.File, Path: b.list.path})
		}
		e.List.Packages = append(e.List.Packages, buildenv.Package{
			Name: b.name, Version: b.version, Architecture: b.architecture, Index: position,
			Path: b.path, File: buildenv.File{SHA256: b.sha256, Size: b.size},
		})
	}
	e.List.Keyring = a.keys.of(indexes...)
	data, err := e.List.Encode()
	if err != nil {
		return nil, err
	}
	list, err := archive.StoreData(a.cache.dir, data)
	if err != nil {
		return nil, err
	}
	e.Files = append([]archive.File{list}, files...)
	return e, nil
}
