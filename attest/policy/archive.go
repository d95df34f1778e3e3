package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Archive is a distribution's package repository, such as Debian's, from which rebuilders
// may install build environments. The policy lists the archives and their keys, so that a
// publisher cannot choose arbitrary compilers and build tools.
//
// In this type, a release is a distribution's release, such as trixie, and a snapshot is a
// past state of the archive.
type Archive struct {
	// Buildinfo is the URL of a pool of .buildinfo files, which list the packages that were
	// installed during a published build. Their paths are like
	// h/hello/hello_2.10-3_amd64.buildinfo. These files do not authenticate packages: they
	// only select among packages that are signed. For apt only.
	Buildinfo string `json:"buildinfo,omitzero"`
	// BuiltIn lists other releases, such as unstable, in which packages of this release
	// were originally built. The indexes of those releases are accepted only from
	// Snapshots. For apt only.
	BuiltIn    []string `json:"builtIn,omitzero"`
	Components []string `json:"components,omitzero"` // for apt: such as main
	// Format is the format of the archive's index. In an apt archive, the signed index vouches for the
	// packages. In a pacman archive, each package has its own signature.
	Format IndexFormat `json:"format"`
	// Keys lists the fingerprints of the trusted OpenPGP keys; a signature by any of them
	// is enough. A primary key's fingerprint also covers its subkeys. A subkey's
	// fingerprint covers only that subkey.
	Keys []string `json:"keys"`
	Name string   `json:"name"`
	// Release is the directory below dists, such as trixie; for pacman the name of the database.
	Release string `json:"release"`
	// SnapshotKeys are trusted in addition to Keys, but only for snapshots, which may be
	// signed with the archive's former keys. For apt only.
	SnapshotKeys []string `json:"snapshotKeys,omitzero"`
	// Snapshots is the base URL of past states of the archive, in directories such as
	// 20260131T120000Z. Old package versions are downloaded from there. For pacman it may
	// also contain the directories packages and repos.
	Snapshots string   `json:"snapshots,omitzero"`
	URLs      []string `json:"urls"` // mirrors, tried in this order
	// With names other archives whose packages may also be installed when a package of this
	// archive is built. For example, Debian's security archive names the main archive.
	With []string `json:"with,omitzero"`
}

// Limits of archives.
const (
	MaxArchives    = 64
	maxArchiveURLs = 16
	maxArchiveKeys = 1024 // Arch Linux has about 200, including the keys of former packagers
	maxBuiltIn     = 8

	// An archive with more keys requires version 3 of the policy format.
	maxArchiveKeysOfFormat2 = 128
)

// Vouching returns the keys that may sign an index of the archive, and the releases that
// the index may belong to. If snapshot is true, the index comes from a snapshot, and the
// results include SnapshotKeys and BuiltIn.
func (a Archive) Vouching(snapshot bool) (keys, releases []string) {
	if !snapshot {
		return a.Keys, []string{a.Release}
	}
	return slices.Concat(a.Keys, a.SnapshotKeys), slices.Concat([]string{a.Release}, a.BuiltIn)
}

// usesRecordedBuilds reports whether the archive sets one of the fields for recreating the
// environment that a .buildinfo file records.
func (a Archive) usesRecordedBuilds() bool {
	return a.Buildinfo != "" || a.BuiltIn != nil || a.SnapshotKeys != nil
}

// extendsArchives reports whether any archive uses a feature that requires policy format 3.
func (p *Policy) extendsArchives() bool {
	return slices.ContainsFunc(p.Archives, func(a Archive) bool { return a.usesRecordedBuilds() || len(a.Keys) > maxArchiveKeysOfFormat2 })
}

// usesArchives reports whether the policy has archive settings, which require policy format
// 2.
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
	traits := indexFormats[a.Format]
	if !traits.archive {
		formats := slices.DeleteFunc(IndexFormats(), func(f IndexFormat) bool { return !indexFormats[f].archive })
		return malformed("format %q, expected one of %v", clip(string(a.Format)), formats)
	}
	if traits.components {
		if err := checkList("component", a.Components, checkPath); err != nil {
			return err
		}
	} else if a.Components != nil {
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
	return a.checkSnapshotsAndBuildinfo()
}

// checkSnapshotsAndBuildinfo validates the fields Snapshots, SnapshotKeys, BuiltIn and
// Buildinfo.
func (a Archive) checkSnapshotsAndBuildinfo() error {
	if a.usesRecordedBuilds() && a.Format != IndexApt {
		return malformed("buildinfo, built_in and snapshot_keys are only for %s", IndexApt)
	}
	if a.Snapshots == "" && (a.BuiltIn != nil || a.SnapshotKeys != nil) {
		return malformed("built_in and snapshot_keys require snapshots")
	}
	if len(a.BuiltIn) > maxBuiltIn {
		return malformed("built_in has %d releases, at most %d allowed", len(a.BuiltIn), maxBuiltIn)
	}
	if slices.Contains(a.BuiltIn, a.Release) {
		return malformed("built_in names the archive's own release")
	}
	if a.BuiltIn != nil {
		if err := checkList("built_in", a.BuiltIn, checkPath); err != nil {
			return err
		}
	}
	if a.SnapshotKeys != nil {
		if err := checkList("snapshot_keys", a.SnapshotKeys, attest.CheckFingerprint); err != nil {
			return err
		}
	}
	for _, url := range []string{a.Snapshots, a.Buildinfo} {
		if url == "" {
			continue
		}
		if err := checkDirectoryURL(url); err != nil {
			return err
		}
	}
	return nil
}

// checkArchiveNames checks that names is a valid list of the policy's archives. what labels
// the list in errors.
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

// checkPath returns an error unless s is a relative path of plain names, such as
// stable/updates.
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

// checkDirectoryURL returns an error unless s is a valid URL without a trailing slash.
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

// DefaultKeepPackages is how long packages are kept if a suite does not set KeepPackages.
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
		if a, err := p.Archive(name); err == nil { // a valid policy has every archive that a suite names
			out = append(out, *a)
		}
	}
	return out
}
