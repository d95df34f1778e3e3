package buildenv

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// Limits of a list.
const (
	// MaxList is the size limit of a list in canonical JSON, in bytes.
	MaxList = 8 << 20
	// MaxPackages is the maximum number of packages. Debian's largest build environments
	// have 1,500.
	MaxPackages = 4096
	maxIndexes  = 64
	maxLists    = 16
	// MaxBytes is the maximum total size of the packages, in bytes.
	MaxBytes = 16 << 30
)

// SourceName is the file name of the list among a recipe's sources.
const SourceName = "build-environment.json"

// List describes a build environment: the complete set of installed packages, and the
// signatures with which a distribution's repositories (archives) vouch for them.
// [List.Vouch] verifies these signatures.
type List struct {
	Architecture string             `json:"architecture"` // named as in the distribution
	Format       policy.IndexFormat `json:"format"`       // package format: apt or pacman
	// Indexes are the archives' signed indexes that vouch for the packages.
	Indexes []Index `json:"indexes"`
	// Keyring holds the OpenPGP certificates that verify the archives' signatures. A key is
	// trusted only if the policy names it.
	Keyring  []byte    `json:"keyring"`
	Packages []Package `json:"packages"` // sorted by name and architecture
}

// File is a file of an archive.
type File struct {
	SHA256 attest.Digest `json:"sha256"`
	Size   int64         `json:"size"` // bytes
}

// Index identifies the state of an archive at one point in time.
type Index struct {
	Archive string `json:"archive"` // the archive's name in the policy
	// Lists are apt's package lists that contain the installed packages, named as in the
	// Release file. A pacman archive has none.
	Lists []PackageList `json:"lists,omitzero"`
	// Release is apt's InRelease file. A pacman archive has none: its packages are signed.
	Release File `json:"release,omitzero"`
	// Snapshot is the archive's snapshot directory that contains the packages, such as
	// 20260131T120000Z. It is empty if the packages are on the regular mirrors.
	Snapshot string `json:"snapshot,omitzero"`
}

// PackageList is a file with a list of packages, such as main/binary-amd64/Packages.gz.
type PackageList struct {
	File `json:",inline"`

	Name string `json:"name"`
}

// Package is an installed package.
type Package struct {
	File `json:",inline"`

	Architecture string `json:"architecture"`
	Index        int    `json:"index"` // position in List.Indexes of the index that vouches for it
	Name         string `json:"name"`
	Path         string `json:"path"`                // the file's path below the archive's URL
	Signature    []byte `json:"signature,omitempty"` // binary OpenPGP signature; only for pacman
	Version      string `json:"version"`
}

// String returns name, version and architecture.
func (p Package) String() string { return p.Name + " " + p.Version + " " + p.Architecture }

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", attest.ErrMalformed, fmt.Errorf(format, args...))
}

// Parse reads a list. Errors wrap [attest.ErrMalformed].
func Parse(data []byte) (List, error) {
	var l List
	err := attest.UnmarshalStrict(data, MaxList, &l)
	if err == nil {
		err = l.Check()
	}
	if err != nil {
		return List{}, fmt.Errorf("reading build environment: %w", err)
	}
	return l, nil
}

// Encode returns the list in canonical JSON. Recipes pin the SHA-256 of these bytes.
func (l List) Encode() ([]byte, error) {
	err := l.Check()
	if err != nil {
		return nil, fmt.Errorf("writing build environment: %w", err)
	}
	data, err := attest.MarshalCanonical(l)
	if err == nil && len(data) > MaxList {
		err = malformed("%d bytes, at most %d allowed", len(data), MaxList)
	}
	if err != nil {
		return nil, fmt.Errorf("writing build environment: %w", err)
	}
	return data, nil
}

// Check returns nil if the list is well-formed, else an error that wraps [attest.ErrMalformed].
func (l List) Check() error {
	f, err := l.format()
	if err != nil {
		return err
	}
	if err := checkWord(l.Architecture); err != nil {
		return malformed("architecture: %w", err)
	}
	if len(l.Keyring) > openpgp.MaxKeyring {
		return malformed("keyring of %d bytes, at most %d allowed", len(l.Keyring), openpgp.MaxKeyring)
	}
	if n := len(l.Indexes); n < 1 || n > maxIndexes {
		return malformed("%d indexes, 1 to %d allowed", n, maxIndexes)
	}
	for i, x := range l.Indexes {
		if err := x.check(f); err != nil {
			return malformed("index %d: %w", i, err)
		}
	}
	if n := len(l.Packages); n < 1 || n > MaxPackages {
		return malformed("%d packages, 1 to %d allowed", n, MaxPackages)
	}
	bytesLeft := int64(MaxBytes)
	for i, p := range l.Packages {
		if err := p.check(l, f); err != nil {
			return malformed("package %d: %w", i, err)
		}
		bytesLeft -= p.Size
		if bytesLeft < 0 {
			return malformed("packages of more than %d bytes together", int64(MaxBytes))
		}
		if i > 0 && l.Packages[i-1].sortKey() >= p.sortKey() {
			return malformed("package %s is not sorted by name and architecture, or listed twice", p)
		}
	}
	return nil
}

func (x Index) check(f format) error {
	if err := attest.CheckName(x.Archive); err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	if x.Snapshot != "" {
		if at, err := time.Parse(SnapshotForm, x.Snapshot); err != nil || at.Format(SnapshotForm) != x.Snapshot {
			return fmt.Errorf("snapshot %.80q is not a time such as %s", x.Snapshot, SnapshotForm)
		}
	}
	return f.check(x)
}

// SnapshotForm is the time layout of the names of snapshot directories.
const SnapshotForm = "20060102T150405Z"

func (f File) check() error {
	if f.Size < 1 || f.Size > attest.MaxArtifactSize || f.SHA256.IsZero() {
		return fmt.Errorf("size %d or digest is missing", f.Size)
	}
	return nil
}

func (p Package) check(l List, f format) error {
	if err := errors.Join(checkWord(p.Name), checkWord(p.Version), checkWord(p.Architecture), checkPath(p.Path), p.File.check()); err != nil {
		return err
	}
	if p.Index < 0 || p.Index >= len(l.Indexes) {
		return fmt.Errorf("index %d, there are %d", p.Index, len(l.Indexes))
	}
	// A package must have a signature exactly if its format signs packages. The signature
	// has the same size limit as a keyring.
	if f.signedPackages != (len(p.Signature) > 0) || len(p.Signature) > openpgp.MaxKeyring {
		return errors.New("a pacman package has a signature, a Debian package none")
	}
	return nil
}

// sortKey returns the string by which packages are sorted and looked up. It is unambiguous,
// because names contain no spaces.
func (p Package) sortKey() string { return p.Name + " " + p.Architecture }

func checkWord(s string) error {
	if s == "" || len(s) > attest.MaxText || strings.ContainsFunc(s, func(c rune) bool { return c <= ' ' || c > '~' }) || strings.Contains(s, "/") {
		return fmt.Errorf("%.80q is not a word of 1 to %d printable ASCII characters without a slash", s, attest.MaxText)
	}
	return nil
}

// checkPath checks that s is a relative path of at most 512 bytes, whose elements are valid
// artifact names.
func checkPath(s string) error {
	if len(s) > 512 {
		return fmt.Errorf("path of %d bytes", len(s))
	}
	for name := range strings.SplitSeq(s, "/") {
		if err := attest.CheckArtifactName(name); err != nil {
			return fmt.Errorf("path %.80q: %w", s, err)
		}
	}
	return nil
}

// format holds the checks of a build environment's [List] that differ between apt and
// pacman archives. An archive is the distribution's repository from which the packages
// come.
type format struct {
	// signedPackages is true if every package must have a signature, and false if none may
	// have one.
	signedPackages bool
	// check validates the fields of an index that depend on the format.
	check func(Index) error
	// vouch checks that the archive has signed the given packages, directly or through the
	// index x. It implements [List.Vouch] for one index.
	vouch func(x Index, archive policy.Archive, keys openpgp.Keyring, packages map[string]Package, open func(File) (io.ReadCloser, error)) error
}

// formats holds the supported formats of build environments.
var formats = map[policy.IndexFormat]format{
	policy.IndexApt:    {check: Index.checkApt, vouch: Index.vouchApt},
	policy.IndexPacman: {check: Index.checkPacman, vouch: Index.vouchPacman, signedPackages: true},
}

func (l List) format() (format, error) {
	f, known := formats[l.Format]
	if !known {
		return f, malformed("format %.80q, expected one of %v", l.Format, slices.Sorted(maps.Keys(formats)))
	}
	return f, nil
}

func (x Index) checkApt() error {
	if n := len(x.Lists); n < 1 || n > maxLists {
		return fmt.Errorf("%d lists, 1 to %d allowed", n, maxLists)
	}
	for _, l := range x.Lists {
		if err := errors.Join(checkPath(l.Name), l.check()); err != nil {
			return fmt.Errorf("list: %w", err)
		}
	}
	if x.Release.Size > maxInRelease {
		return fmt.Errorf("InRelease of %d bytes, at most %d allowed", x.Release.Size, maxInRelease)
	}
	return x.Release.check()
}

func (x Index) checkPacman() error {
	if x.Release != (File{}) || x.Lists != nil {
		return errors.New("pacman has no Release file and no lists")
	}
	return nil
}
