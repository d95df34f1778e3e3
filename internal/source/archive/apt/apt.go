// Package apt plans rebuilds of Debian packages from archives for apt. [PackageEnvironment]
// chooses the packages for builds of other sources.
package apt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Catalog is the [archive.Catalog] of archives for apt. In this package, an index is an
// archive's signed InRelease file, and a list is one of the Packages or Sources files that
// the index names.
type Catalog struct {
	config archive.Config
	keys   keyrings
	cache  *cache
	// binariesOnly is true if no Debian source package will be built. Only the Packages
	// lists are then read.
	binariesOnly bool

	current []*index // the current index of each archive, in configuration order
	// pools caches the sets of installable packages that poolFor returns.
	pools   map[string]*pool
	sources map[string][]*source // by name
	built   map[string][]*binary // binary packages by the name of their source package
	outages map[string]outage    // the last failure of each snapshot or .buildinfo service, by URL
}

// Open downloads and verifies the current index and lists of each apt archive in c. It
// rejects an index that has expired or is older than an index that was read before.
func Open(ctx context.Context, c archive.Config) (*Catalog, error) { return open(ctx, c, false) }

// open is [Open], but reads only the Packages lists if binariesOnly is true.
func open(ctx context.Context, c archive.Config, binariesOnly bool) (*Catalog, error) {
	c, err := c.Only(policy.IndexApt)
	if err != nil {
		return nil, err
	}
	c.Architecture = packaging.Architecture(c.Architecture)
	a := &Catalog{config: c, binariesOnly: binariesOnly, pools: map[string]*pool{}, sources: map[string][]*source{}, built: map[string][]*binary{}, outages: map[string]outage{}}
	if a.cache, err = openCache(c); err != nil {
		return nil, err
	}
	if a.keys, err = readKeyrings(c); err != nil {
		return nil, err
	}
	a.current = make([]*index, len(c.Archives))
	reading, ctx := errgroup.WithContext(ctx)
	for i, repo := range c.Archives {
		reading.Go(func() (err error) {
			a.current[i], err = a.readIndexAndLists(ctx, repo)
			return err
		})
	}
	if err := reading.Wait(); err != nil {
		return nil, err
	}
	for _, x := range a.current {
		for _, l := range x.lists {
			for _, s := range l.sources {
				a.sources[s.name] = append(a.sources[s.name], s)
			}
			for _, b := range l.binaries {
				a.built[b.source] = append(a.built[b.source], b)
			}
		}
	}
	return a, nil
}

// Close implements [archive.Catalog].
func (a *Catalog) Close() { a.cache.client.Close() }

// maxIndexReads limits the attempts to read an archive that changes while it is being read.
const maxIndexReads = 3

// readIndexAndLists reads the current index of repo and its lists. If a list is missing or
// has the wrong digest, the archive may have been updated meanwhile, so it starts over, up
// to maxIndexReads attempts in all.
func (a *Catalog) readIndexAndLists(ctx context.Context, repo policy.Archive) (*index, error) {
	pauses := retry.Pauses{First: time.Second, Longest: 10 * time.Second}
	for round := 1; ; round++ {
		x, err := a.readIndex(ctx, repo)
		if err != nil {
			return nil, err
		}
		if a.binariesOnly {
			x.lists = slices.DeleteFunc(x.lists, func(l *list) bool { return l.contents != ofPackages })
		}
		lists, listsCtx := errgroup.WithContext(ctx)
		for _, l := range x.lists {
			lists.Go(func() error { return l.read(listsCtx, a.cache) })
		}
		err = lists.Wait()
		if err == nil {
			return x, nil
		}
		if !errors.Is(err, fetch.ErrMismatch) && !errors.Is(err, fetch.ErrNotFound) || round == maxIndexReads {
			return nil, err
		}
		if err := pauses.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

// poolFor returns the packages that are available for building a source of index x: those
// of x and of the archives that its policy entry names in With. If withoutUpdates is true
// and With is not empty, x itself is left out. If x is nil, all archives are used.
func (a *Catalog) poolFor(x *index, withoutUpdates bool) (*pool, error) {
	indexes := a.current
	if x != nil {
		indexes = []*index{x}
		for _, name := range x.archive.With {
			at := slices.IndexFunc(a.current, func(other *index) bool { return other.archive.Name == name })
			if at < 0 {
				return nil, fmt.Errorf("packages of %s are built with archive %s, which the suite may not use: the admins must add it to the suite's archives", x, name)
			}
			indexes = append(indexes, a.current[at])
		}
		if withoutUpdates && len(indexes) > 1 {
			indexes = indexes[1:]
		}
	}
	var names []string
	var lists []*list
	for _, x := range indexes {
		names = append(names, x.archive.Name)
		for _, l := range x.lists {
			if l.contents == ofPackages {
				lists = append(lists, l)
			}
		}
	}
	// The base system of a pool depends on whether it imitates Debian's own builders, so
	// that is part of the cache key.
	likeDebian := x != nil && x.isDebians()
	key := fmt.Sprint(names, likeDebian)
	if a.pools[key] == nil {
		p, err := newPool(a.config.Architecture, lists)
		if err == nil {
			err = p.installBuilder(likeDebian)
		}
		if err != nil {
			return nil, fmt.Errorf("archives %s: %w", strings.Join(names, ", "), err)
		}
		a.pools[key] = p
	}
	return a.pools[key], nil
}

// Available implements [archive.Catalog]. It returns the highest version of each source. It
// leaves out a source if that version has no published packages or is marked
// Extra-Source-Only.
func (a *Catalog) Available() []archive.Available {
	var all []archive.Available
	for _, versions := range a.sources {
		s := newestOf(versions)
		if summary := a.available(s); !s.extraSourceOnly && summary.Size > 0 {
			all = append(all, summary)
		}
	}
	slices.SortFunc(all, func(a, b archive.Available) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Find implements [archive.Catalog].
func (a *Catalog) Find(name, version string) (archive.Available, bool) {
	s, err := a.find(name, version)
	if err != nil {
		return archive.Available{}, false
	}
	return a.available(s), true
}

// Builds implements [archive.Catalog].
func (*Catalog) Builds(s archive.Available, onlyKind archive.Packages) []archive.Packages {
	var builds []archive.Packages
	if s.Dependent && onlyKind != archive.Independent {
		builds = append(builds, archive.Dependent)
	}
	if s.Independent && onlyKind != archive.Dependent {
		builds = append(builds, archive.Independent)
	}
	return builds
}

// available summarizes s and the binary packages that were published from it.
func (a *Catalog) available(s *source) archive.Available {
	component, _, _ := strings.Cut(s.list.Name, "/source/")
	summary := archive.Available{Archive: s.list.index.archive.Name, Component: component, Name: s.name, Version: s.version, Installer: s.installer}
	for _, b := range a.publishedFrom(s) {
		if packaging.CompareVersions(b.rebuild(), summary.Rebuild) > 0 {
			summary.Rebuild = b.rebuild()
		}
		summary.Dependent = summary.Dependent || b.architecture != packaging.Independent
		summary.Independent = summary.Independent || b.architecture == packaging.Independent
		summary.Size += b.size
	}
	return summary
}
