package buildenv

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// ErrUnvouched is wrapped by errors about a build environment that no permitted archive (a
// distribution's repository) vouches for. The fault lies with the publisher who wrote the
// [List], not with the rebuilder.
var ErrUnvouched = errors.New("no permitted archive vouches for it")

func unvouched(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrUnvouched, fmt.Errorf(format, args...))
}

// Vouch checks that one of archives vouches for each package of l: for apt through a signed
// index that lists the package, and for pacman through a signature over the package itself.
// If a signature is not accepted or a package is not listed, the error wraps
// [ErrUnvouched].
//
// open must return the file with the given digest. Vouch opens InRelease files and package
// lists for apt, and each package for pacman. It compares package lists with the size and
// digest in their InRelease file, and verifies the other files by their signatures. Errors
// from open are returned wrapped.
func (l List) Vouch(archives []policy.Archive, open func(File) (io.ReadCloser, error)) error {
	if err := l.Check(); err != nil {
		return err
	}
	for i, x := range l.Indexes {
		wanted := map[string]Package{}
		for _, p := range l.Packages {
			if p.Index == i {
				wanted[p.sortKey()] = p
			}
		}
		archiveAt := slices.IndexFunc(archives, func(a policy.Archive) bool { return a.Name == x.Archive && a.Format == l.Format })
		if archiveAt < 0 {
			return unvouched("the policy does not let this suite build with the archive %q", x.Archive)
		}
		// The policy may accept further keys for an index from a snapshot.
		fingerprints, _ := archives[archiveAt].Vouching(x.Snapshot != "")
		keys, err := openpgp.ReadKeyring(l.Keyring, fingerprints)
		if err != nil {
			return unvouched("archive %s: %w", x.Archive, err)
		}
		if err := formats[l.Format].vouch(x, archives[archiveAt], keys, wanted, open); err != nil {
			return fmt.Errorf("archive %s: %w", x.Archive, err)
		}
	}
	return nil
}

// vouchApt verifies the InRelease file of x, and checks that its package lists contain
// every package in wanted. It deletes the packages that it finds from wanted.
func (x Index) vouchApt(archive policy.Archive, keys openpgp.Keyring, wanted map[string]Package, open func(File) (io.ReadCloser, error)) error {
	message, err := readRelease(x.Release, open)
	if err != nil {
		return fmt.Errorf("InRelease: %w", err)
	}
	text, err := keys.VerifyMessage(message)
	if err != nil {
		return unvouched("InRelease: %w", err)
	}
	release, err := repoindex.ParseRelease(text)
	if err != nil {
		return unvouched("InRelease: %w", err)
	}
	// One key signs several releases of a distribution, so the signature alone does not
	// identify the release.
	if _, releases := archive.Vouching(x.Snapshot != ""); !slices.ContainsFunc(releases, release.IsOf) {
		return unvouched("its index belongs to release %s (%s), not to %s", release.Codename, release.Suite, strings.Join(releases, " or "))
	}
	for _, list := range x.Lists {
		if !slices.ContainsFunc(archive.Components, func(c string) bool { return strings.HasPrefix(list.Name, c+"/binary-") }) {
			return unvouched("list %s is not in a component that the policy names: %s", list.Name, strings.Join(archive.Components, ", "))
		}
		fileAt := slices.IndexFunc(release.Files, func(f repoindex.File) bool {
			return f.Name == list.Name && f.SHA256 == list.SHA256 && f.Size == list.Size
		})
		if fileAt < 0 {
			return unvouched("list %s differs from the one that its InRelease names", list.Name)
		}
		file, err := open(list.File)
		if err != nil {
			return fmt.Errorf("list %s: %w", list.Name, err)
		}
		found := map[string]bool{}
		err = repoindex.ReadList(release.Files[fileAt], file, func(e repoindex.Entry) error {
			p, ok := wanted[e.Name+" "+e.Architecture]
			// The entry must have the wanted package's version, and exactly its file. An
			// entry that the reader marks as irregular does not count.
			if ok && e.Irregular == "" && p.Version == e.Version && p.SHA256 == e.SHA256 && p.Size == e.Size && p.Path == e.File {
				found[p.sortKey()] = true
			}
			return nil
		})
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
		// Accept the matches only now, because ReadList verifies the list's digest after
		// it has read the last entry.
		for p := range found {
			delete(wanted, p)
		}
	}
	// Any package that is still wanted is in none of the lists. Report one of them.
	for _, p := range wanted {
		return unvouched("no list names package %s with this file", p)
	}
	return nil
}

// vouchPacman verifies the signature of each package file, and checks that the file
// contains the listed package.
func (Index) vouchPacman(_ policy.Archive, keys openpgp.Keyring, packages map[string]Package, open func(File) (io.ReadCloser, error)) error {
	for _, p := range packages {
		err := keys.VerifyFile(p.Signature, func() (io.Reader, error) {
			file, err := open(p.File)
			if err != nil {
				return nil, err
			}
			return &closeAtEOF{file}, nil
		})
		if errors.Is(err, openpgp.ErrNotVouched) {
			err = unvouched("%w", err)
		}
		if err == nil {
			err = p.checkFileMetadata(open)
		}
		if err != nil {
			return fmt.Errorf("package %s: %w", p, err)
		}
	}
	return nil
}

// checkFileMetadata checks that the name, version and architecture inside p's file match p.
// A valid signature does not prove that, because the archive's key has also signed old
// versions and other packages.
func (p Package) checkFileMetadata(open func(File) (io.ReadCloser, error)) error {
	file, err := open(p.File)
	if err != nil {
		return err
	}
	defer file.Close()
	found, err := packaging.ReadPacmanHead(file)
	if err != nil {
		return unvouched("%w", err)
	}
	if found.Name != p.Name || found.Version != p.Version || found.Architecture != p.Architecture {
		return unvouched("its file is %s %s %s", found.Name, found.Version, found.Architecture)
	}
	return nil
}

// closeAtEOF closes the underlying file when Read returns io.EOF or any other error.
type closeAtEOF struct{ io.ReadCloser }

func (c *closeAtEOF) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	if err != nil {
		_ = c.Close()
	}
	return n, err
}

// maxInRelease bounds a Release file with its signatures, in bytes.
const maxInRelease = 2 * repoindex.MaxRelease

// readRelease reads an InRelease file, up to maxInRelease bytes. It does not check the
// digest, because the caller verifies the file's signature.
func readRelease(f File, open func(File) (io.ReadCloser, error)) ([]byte, error) {
	file, err := open(f)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, maxInRelease))
}
