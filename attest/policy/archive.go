package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Archive is a package archive from which build environments may be made. Its keys vouch
// for compilers and build tools, so that no publisher chooses them freely.
type Archive struct {
	Components []string `json:"components,omitzero"` // for apt: such as main
	// Format is the form of its index. The packages of an apt archive are vouched for by the
	// signed index, those of a pacman archive by a signature of their own.
	Format IndexFormat `json:"format"`
	// Keys are fingerprints of keys, of which one must have signed. A primary key stands for
	// its subkeys too, a subkey only for itself.
	Keys []string `json:"keys"`
	Name string   `json:"name"`
	// Release is the directory below dists, such as trixie; for pacman the name of the database.
	Release string `json:"release"`
	// Snapshots is a URL below which the archive lies as it was at each time, in directories
	// such as 20260131T120000Z. Old versions come from there.
	Snapshots string   `json:"snapshots,omitzero"`
	URLs      []string `json:"urls"` // mirrors, tried in this order
	// With are other archives whose packages are installed too when a package of this one is built.
	With []string `json:"with,omitzero"`
}

// Limits of archives.
const (
	MaxArchives    = 64
	maxArchiveURLs = 16
	maxArchiveKeys = 128 // Arch Linux has about 70 packagers
)

// usesArchives reports whether the policy has what came with format 2.
func (p *Policy) usesArchives() bool {
	return p.Archives != nil || slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.Archives != nil || s.KeepPackages != 0 })
}

func (p Policy) checkArchives() error {
	if p.Archives == nil {
		return nil
	}
	if err := checkCount("archives", len(p.Archives), 1, MaxArchives); err != nil {
		return err
	}
	for i, a := range p.Archives {
		if err := attest.CheckName(a.Name); err != nil {
			return fmt.Errorf("archive: %w", err)
		}
		if slices.ContainsFunc(p.Archives[:i], func(b Archive) bool { return a.Name == b.Name }) {
			return malformed("two archives are named %q", a.Name)
		}
		if err := a.check(); err != nil {
			return fmt.Errorf("archive %q: %w", a.Name, err)
		}
		if a.With == nil {
			continue
		}
		if err := p.checkArchiveNames("with", a.With); err != nil {
			return fmt.Errorf("archive %q: %w", a.Name, err)
		}
		if slices.Contains(a.With, a.Name) {
			return malformed("archive %q: with names the archive itself", a.Name)
		}
	}
	return nil
}

func (a Archive) check() error {
	switch may := indexFormats[a.Format]; {
	case !may.archive:
		formats := slices.DeleteFunc(IndexFormats(), func(f IndexFormat) bool { return !indexFormats[f].archive })
		return malformed("format %q, expected one of %v", clip(string(a.Format)), formats)
	case may.components:
		if err := checkList("component", a.Components, checkPath); err != nil {
			return err
		}
	case a.Components != nil:
		return malformed("an archive for %s has no components", a.Format)
	}
	if err := checkPath(a.Release); err != nil {
		return fmt.Errorf("release: %w", err)
	}
	if len(a.Keys) > maxArchiveKeys || len(a.URLs) > maxArchiveURLs {
		return malformed("%d keys and %d urls, at most %d and %d allowed", len(a.Keys), len(a.URLs), maxArchiveKeys, maxArchiveURLs)
	}
	if err := checkList("key", a.Keys, attest.CheckFingerprint); err != nil {
		return err
	}
	if err := checkList("url", a.URLs, checkDirectoryURL); err != nil {
		return err
	}
	if a.Snapshots == "" {
		return nil
	}
	return checkDirectoryURL(a.Snapshots)
}

func (p Policy) checkArchiveNames(what string, names []string) error {
	if err := checkList(what, names, attest.CheckName); err != nil {
		return err
	}
	for _, name := range names {
		if _, err := p.Archive(name); err != nil {
			return fmt.Errorf("%s: %w: %w", what, attest.ErrMalformed, err)
		}
	}
	return nil
}

// checkPath admits a relative path of plain names, such as stable/updates.
func checkPath(s string) error {
	if err := checkWord(s); err != nil {
		return err
	}
	for name := range strings.SplitSeq(s, "/") {
		if attest.CheckArtifactName(name) != nil {
			return malformed("%q is not a relative path of plain names", clip(s))
		}
	}
	return nil
}

// checkDirectoryURL admits the URL of a directory, without the slash at its end.
func checkDirectoryURL(s string) error {
	if strings.HasSuffix(s, "/") {
		return malformed("URL %q ends in a slash; leave it out", clip(s))
	}
	return attest.CheckURL(s + "/")
}

// Archive returns the archive called name.
func (p *Policy) Archive(name string) (*Archive, error) {
	for i := range p.Archives {
		if p.Archives[i].Name == name {
			return &p.Archives[i], nil
		}
	}
	return nil, unknown("archive", name)
}

// DefaultKeepPackages is how long packages are kept if a suite does not say it.
const DefaultKeepPackages = 30 * 24 * time.Hour

// PackagesKept returns how long the packages of a build environment are kept after their last use.
func (s *Suite) PackagesKept() time.Duration {
	if s.KeepPackages == 0 {
		return DefaultKeepPackages
	}
	return s.KeepPackages.Duration()
}

// SuiteArchives returns the archives that a suite's packages may be built with.
func (p *Policy) SuiteArchives(s *Suite) []Archive {
	var out []Archive
	for _, name := range s.Archives {
		if a, err := p.Archive(name); err == nil { // checked
			out = append(out, *a)
		}
	}
	return out
}
