// Package pacmantest makes small signed repositories for pacman in tests.
package pacmantest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Repository is a directory with signed packages and a database.
type Repository struct {
	Dir     string
	Archive policy.Archive // as a policy names it
	Keyring []byte
	Base    string   // pkgbase of the next packages; empty means the package's name
	Depends []string // dependencies of the next packages

	t    testing.TB
	key  ed25519.PrivateKey
	cert *openpgp.Certificate
}

// New makes an empty repository in a directory, with a file URL.
func New(t testing.TB, dir string) *Repository {
	t.Helper()
	r := &Repository{Dir: dir, t: t, key: ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, ed25519.SeedSize))}
	var err error
	r.cert, err = openpgp.Certify(openpgp.NewCertificate{UserID: "Packager <packager@example.org>", Created: time.Unix(1_600_000_000, 0)}, r.key)
	r.must(err)
	r.Keyring = r.cert.Binary()
	r.Archive = policy.Archive{
		Name: "core", Format: policy.IndexPacman, Release: "core", Keys: []string{r.cert.PrimaryFingerprint()}, URLs: []string{"file://" + dir},
	}
	return r
}

// KeyringFile returns the path of a file with the Keyring.
func (r *Repository) KeyringFile() string {
	r.t.Helper()
	file := filepath.Join(r.t.TempDir(), "keyring.gpg")
	r.must(os.WriteFile(file, r.Keyring, 0o600))
	return file
}

func (r *Repository) must(err error) {
	r.t.Helper()
	testkit.Check(r.t, err)
}

// File is a file in a package. A zero Typeflag means a regular file.
type File struct {
	tar.Header

	Content string
	From    string // path of a file that has the content; the caller must then set Size
}

// Text returns a regular file with the given content.
func Text(name, content string) File {
	return File{Header: tar.Header{Name: name, Mode: 0o644}, Content: content}
}

// Link returns a symbolic link.
func Link(name, target string) File {
	return File{Header: tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target, Mode: 0o777}}
}

// Pack writes a signed package into the repository's directory, and returns its path. It
// does not add the package to the database; see [Repository.List].
func (r *Repository) Pack(name, version, architecture string, files ...File) string {
	r.t.Helper()
	path := filepath.Join(r.Dir, name+"-"+version+"-"+architecture+".pkg.tar.zst")
	info := fmt.Sprintf("pkgname = %[1]s\npkgbase = %[4]s\npkgver = %[2]s\npkgdesc = %[1]s\nbuilddate = 1700000000\nsize = 1\narch = %[3]s\n",
		name, version, architecture, cmp.Or(r.Base, name))
	if r.Depends != nil {
		info += "depend = " + strings.Join(r.Depends, "\ndepend = ") + "\n"
	}
	f, err := os.Create(path)
	r.must(err)
	z, err := zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedFastest))
	r.must(err)
	archive := tar.NewWriter(z)
	for _, file := range append([]File{Text(".PKGINFO", info)}, files...) {
		r.must(file.write(archive))
	}
	r.must(errors.Join(archive.Close(), z.Close(), f.Close()))
	r.Sign(path)
	return path
}

func (f File) write(archive *tar.Writer) error {
	var content io.Reader = bytes.NewReader([]byte(f.Content))
	if f.Typeflag == 0 {
		f.Typeflag = tar.TypeReg
	}
	if f.From == "" {
		f.Size = int64(len(f.Content))
	} else {
		opened, err := os.Open(f.From)
		if err != nil {
			return err
		}
		defer opened.Close()
		content = opened
	}
	if err := archive.WriteHeader(&f.Header); err != nil {
		return fmt.Errorf("%s: %w", f.Name, err)
	}
	_, err := io.Copy(archive, content)
	return err
}

// Sign writes the signature of a file beside it.
func (r *Repository) Sign(path string) {
	r.t.Helper()
	data, err := os.ReadFile(path)
	r.must(err)
	signature, err := openpgp.SignBytes(r.cert, r.key, data, openpgp.Options{Created: time.Unix(1_700_000_000, 0)})
	r.must(err)
	r.must(os.WriteFile(path+".sig", signature, 0o644))
}

// List adds packages to the database. It replaces other versions of them.
func (r *Repository) List(packages ...string) {
	r.t.Helper()
	index, err := repodir.Open(r.Dir, policy.IndexPacman, r.Archive.Release)
	r.must(err)
	for _, file := range packages {
		r.must(index.Add(file))
	}
	_, err = index.Write(time.Time{}, 0)
	r.must(err)
	r.must(errors.Join(index.Publish(), index.Close()))
}

// ArchiveDir is the directory below Dir that has the layout of the Arch Linux Archive.
const ArchiveDir = "archive"

// Retire moves a package with its signature into the snapshot of a day, and links it from the
// directory of all its versions, as the Arch Linux Archive does. It returns the new path.
func (r *Repository) Retire(file string, day time.Time) string {
	r.t.Helper()
	name, _ := packaging.ParseFileName(filepath.Base(file))
	snapshot := filepath.Join(r.Dir, ArchiveDir, "repos", day.UTC().Format("2006/01/02"), r.Archive.Release, "os", "x86_64")
	versions := filepath.Join(r.Dir, ArchiveDir, "packages", strings.ToLower(name.Name[:1]), name.Name)
	r.must(errors.Join(os.MkdirAll(snapshot, 0o755), os.MkdirAll(versions, 0o755)))
	for _, from := range []string{file, file + ".sig"} {
		to := filepath.Join(snapshot, filepath.Base(from))
		r.must(errors.Join(os.Rename(from, to), os.Link(to, filepath.Join(versions, filepath.Base(from)))))
	}
	return filepath.Join(snapshot, filepath.Base(file))
}

// Devtools packs a devtools package and returns its path. settings is its makepkg.conf for
// x86_64, and rust is a drop-in file behind a symlink, as in the real package. more are
// additional files.
func (r *Repository) Devtools(version, settings, rust string, more ...File) string {
	r.t.Helper()
	const dir = "usr/share/devtools/makepkg.conf.d/"
	return r.Pack("devtools", version, "any", append([]File{
		Link(dir+"x86_64.conf.d/rust.conf", "../conf.d/rust.conf"), Text(dir+"conf.d/rust.conf", rust), Text(dir+"x86_64.conf", settings),
	}, more...)...)
}
