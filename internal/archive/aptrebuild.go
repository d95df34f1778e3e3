package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/fetch"
)

// planRebuild plans to repeat a build with the same packages. Those that the archives do not have
// any more are taken from their snapshots. Options, if any, replace the recorded ones.
func (a *Apt) planRebuild(ctx context.Context, info *BuildInfo, options string) (*Plan, error) {
	if info.Architecture != a.config.Architecture {
		return nil, fmt.Errorf("it was built on %s, not on %s", info.Architecture, a.config.Architecture)
	}
	h := &history{apt: a, info: info, wanted: map[string]relation{}}
	for _, r := range info.installed {
		h.wanted[r.String()] = r
	}
	for _, x := range a.current {
		if err := h.search(ctx, x); err != nil {
			return nil, err
		}
	}
	if err := h.searchSnapshots(ctx); err != nil {
		return nil, err
	}
	if err := h.missing(); err != nil {
		return nil, err
	}
	e, err := a.environmentOf(h.installed)
	if err != nil {
		return nil, err
	}
	p, err := a.planIn(e, h.source, info.Packages, cmp.Or(options, info.options))
	if err != nil {
		return nil, err
	}
	set := func(name, value string) {
		if value != "" {
			p.Recipe.Parameters[name] = value
		}
	}
	set("build_path", info.ownPath())
	set("changelog_entry", info.entry)
	p.Published = h.published
	return p, p.Recipe.Check()
}

// history looks for what a build has used, in archives as they were at several times.
type history struct {
	apt  *Apt
	info *BuildInfo

	wanted    map[string]relation // packages that are still to be found
	installed []*binary
	source    *source
	published []Published
	searched  []*index
}

// search takes from an index what it has.
func (h *history) search(ctx context.Context, x *index) error {
	if slices.ContainsFunc(h.searched, func(other *index) bool { return other.release.SHA256 == x.release.SHA256 }) {
		return nil // nothing had changed since
	}
	h.searched = append(h.searched, x)
	for _, l := range x.lists {
		if l.contents == ofSources && h.source != nil {
			continue
		}
		if err := l.read(ctx, h.apt.cache); err != nil {
			return err
		}
		for _, s := range l.sources {
			if h.source == nil && s.name == h.info.Source && s.version == h.info.Version {
				h.source = s
			}
		}
		for _, b := range l.binaries {
			if l.contents == ofPackages {
				h.take(b)
			}
			if b.source == h.info.Source {
				if err := h.claim(b); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// take notes an installed package.
func (h *history) take(b *binary) {
	for _, qualifier := range []string{"", b.architecture} {
		key := relation{b.name, qualifier, "=", b.version}.String()
		if _, ok := h.wanted[key]; ok {
			delete(h.wanted, key)
			h.installed = append(h.installed, b)
		}
	}
}

// claim notes a file that the build has made, if it was published.
func (h *history) claim(b *binary) error {
	p := b.published()
	for _, f := range h.info.Files {
		if f.Name != p.Name || slices.ContainsFunc(h.published, func(other Published) bool { return other.Name == p.Name }) {
			continue
		}
		if f.SHA256 != p.SHA256 {
			return fmt.Errorf("%s has published a different %s: the .buildinfo describes a build that was not published", b.list.index, f.Name)
		}
		h.published = append(h.published, p)
		slices.SortFunc(h.published, func(a, b Published) int { return strings.Compare(a.Name, b.Name) })
	}
	return nil
}

// searchSnapshots reads the archives as they were when the package was built, and then at
// times before and after it, until nothing is missing.
func (h *history) searchSnapshots(ctx context.Context) error {
	for _, at := range snapshotTimes(h.info.date, time.Now()) {
		for _, archive := range h.apt.config.Archives {
			if len(h.wanted) == 0 && h.source != nil {
				return nil
			}
			if archive.Snapshots == "" {
				continue
			}
			x, err := h.apt.readIndex(ctx, archive, at.UTC().Format(buildenv.SnapshotForm))
			if errors.Is(err, fetch.ErrNotFound) {
				continue // there was no archive then
			}
			if err != nil {
				return err
			}
			if err := h.search(ctx, x); err != nil {
				return err
			}
		}
	}
	return nil
}

// snapshotTimes returns when to look for what a build has used. It may have begun long before
// it ended, and may have used packages that came to the archive only later.
func snapshotTimes(built, now time.Time) []time.Time {
	const day = 24 * time.Hour
	times := []time.Time{built, built.Add(-day)}
	for later := day; built.Add(later).Before(now); later *= 2 {
		times = append(times, built.Add(later))
	}
	return times
}

// missing says what no archive has.
func (h *history) missing() error {
	if len(h.wanted) == 0 && h.source != nil {
		return nil
	}
	what := "source " + h.info.Source + " " + h.info.Version
	if h.source != nil {
		names := make([]string, 0, len(h.wanted))
		for name := range h.wanted {
			names = append(names, name)
		}
		slices.Sort(names)
		what = strings.Join(names[:min(len(names), 5)], ", ")
		if more := len(names) - 5; more > 0 {
			what += fmt.Sprintf(" and %d other packages", more)
		}
	}
	remedy := "and neither has any snapshot"
	if !slices.ContainsFunc(h.apt.current, func(x *index) bool { return x.archive.Snapshots != "" }) {
		remedy = "and the policy names no snapshots: the admins can add a snapshots URL to the archive"
	}
	return fmt.Errorf("%s has no %s, %s", h.apt, what, remedy)
}
