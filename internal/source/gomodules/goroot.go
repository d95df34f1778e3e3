package gomodules

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
	modzip "golang.org/x/mod/zip"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/disk"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// hiddenGoMod is the name of go.mod files in a toolchain's zip file. Go publishes its
// toolchains as modules, and a module's zip file cannot contain go.mod files in
// subdirectories.
const hiddenGoMod = "_go.mod"

// KeepToolchain moves goroot, which [Downloader.Download] made for the toolchain name, into the cache.
// That saves the next build from unpacking more than ten thousand files. Nothing may use goroot any more.
//
// The directory is moved and not shared, because each build sets its own owner and times on the files.
// If it cannot be moved, it stays in place, and the next build unpacks the toolchain again.
func (d Downloader) KeepToolchain(name, goroot string) {
	_ = d.store().PutDir(gorootKey(toolchainModule(name)), goroot)
}

func toolchainModule(name string) module.Version {
	return module.Version{Path: "golang.org/toolchain", Version: "v0.0.1-" + name + ".linux-" + runtime.GOARCH}
}

// gorootKey is the cache key of an unpacked toolchain.
func gorootKey(m module.Version) string { return "unpacked " + m.String() }

// zipDigestKey is the cache key of the SHA-256 and size of the verified zip file f.
func zipDigestKey(f File) string { return "digest " + f.Name() + " " + f.Sum }

// installToolchain creates goroot with the verified files of the toolchain name. If it
// needs the zip file, it saves that temporarily below proxyDir.
func (d Downloader) installToolchain(ctx context.Context, name, goroot, proxyDir string) (stored Stored, err error) {
	f := File{Module: toolchainModule(name), Zip: true}
	f.Sum, err = d.sumOf(ctx, f.Module)
	if err == nil {
		stored, err = d.reuseOrUnpack(ctx, f, goroot, filepath.Join(proxyDir, f.Name()))
	}
	if fetch.All(err, fetch.ErrNotFound) {
		return Stored{}, &MissingError{fmt.Sprintf("there is no toolchain %s for linux/%s: name a release of Go in go.mod", name, runtime.GOARCH), err}
	}
	return stored, err
}

// reuseOrUnpack creates goroot from the cache, or else from f, which it saves temporarily as zipPath.
func (d Downloader) reuseOrUnpack(ctx context.Context, f File, goroot, zipPath string) (Stored, error) {
	// A build sees the directory of zipPath, so it must exist in both cases.
	if err := errors.Join(os.MkdirAll(filepath.Dir(zipPath), 0o700), os.MkdirAll(filepath.Dir(goroot), 0o700)); err != nil {
		return Stored{}, err
	}
	if stored, ok := d.reuse(f, goroot); ok {
		return stored, nil
	}
	if err := disk.RemoveWorkDir(goroot); err != nil {
		return Stored{}, fmt.Errorf("removing a damaged Go toolchain: %w", err)
	}
	stored, err := d.save(ctx, f, zipPath)
	if err != nil {
		return Stored{}, err
	}
	if err := modzip.Unzip(goroot, f.Module, zipPath); err != nil {
		return Stored{}, fmt.Errorf("unpacking the Go toolchain: %w", err)
	}
	if err := errors.Join(os.Remove(zipPath), fixUpToolchain(goroot)); err != nil {
		return Stored{}, err
	}
	return stored, d.store().Record(zipDigestKey(f), fmt.Sprintf("%s %d", stored.SHA256, stored.Size))
}

// reuse moves the cached toolchain f to goroot, verifies it, and reports whether it is
// ready for use. If not, goroot may have any content.
func (d Downloader) reuse(f File, goroot string) (_ Stored, ok bool) {
	// The check follows the move, so no other user of the cache can change the files after it.
	if !d.store().TakeDir(gorootKey(f.Module), goroot) || verifyUnpacked(goroot, f) != nil {
		return Stored{}, false
	}
	stored, ok := d.recallZip(f)
	return stored, ok && resetOwnerAndTimes(goroot) == nil
}

// recallZip returns the cached SHA-256 and size of the zip file f. A rebuilder reports them
// among a build's inputs, even if it has reused the unpacked toolchain and never opened the
// zip file.
func (d Downloader) recallZip(f File) (_ Stored, ok bool) {
	text, ok := d.store().Recall(zipDigestKey(f))
	if !ok {
		return Stored{}, false
	}
	var hex string
	var size int64
	if _, err := fmt.Sscan(text, &hex, &size); err != nil {
		return Stored{}, false
	}
	digest, err := attest.ParseDigest(hex)
	return Stored{f, digest, size}, err == nil
}

// fixUpToolchain restores what a module's zip file cannot represent: executable bits, and
// go.mod files in subdirectories. The go command does the same.
func fixUpToolchain(goroot string) error {
	root, err := os.OpenRoot(goroot)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || d.IsDir():
			return err
		case d.Name() == hiddenGoMod:
			return root.Rename(name, filepath.Join(filepath.Dir(name), "go.mod"))
		case isToolchainProgram(name):
			return root.Chmod(name, 0o555)
		}
		return nil
	})
}

func isToolchainProgram(name string) bool {
	return strings.HasPrefix(name, "bin/") || strings.HasPrefix(name, "pkg/tool/")
}

// verifyUnpacked returns an error unless goroot has exactly the files that unpacking f and [fixUpToolchain] create.
func verifyUnpacked(goroot string, f File) error {
	names, err := listUnpacked(goroot, ".")
	if err != nil {
		return err
	}
	// Compute the module's sum as if the files were still in the zip file, under their
	// original names.
	members := make([]string, len(names))
	paths := map[string]string{} // by member of the zip file
	for i, name := range names {
		members[i] = path.Join(f.Module.String(), name)
		if path.Base(name) == "go.mod" {
			members[i] = path.Join(path.Dir(members[i]), hiddenGoMod)
		}
		paths[members[i]] = filepath.Join(goroot, name)
	}
	sum, err := dirhash.Hash1(members, func(member string) (io.ReadCloser, error) { return os.Open(paths[member]) })
	if err == nil && sum != f.Sum {
		return fetch.ErrMismatch
	}
	return err
}

// listUnpacked returns the files at and below name in goroot. It fails for differences that a module's
// sum does not cover, such as a symlink, an empty directory or a wrong executable bit.
func listUnpacked(goroot, name string) (names []string, _ error) {
	info, err := os.Lstat(filepath.Join(goroot, name))
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		executable := info.Mode()&0o100 != 0
		if !info.Mode().IsRegular() || executable != isToolchainProgram(name) || info.Name() == hiddenGoMod {
			return nil, fetch.ErrMismatch
		}
		return []string{name}, nil
	}
	entries, err := os.ReadDir(filepath.Join(goroot, name))
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		return nil, fetch.ErrMismatch
	}
	for _, e := range entries {
		below, err := listUnpacked(goroot, path.Join(name, e.Name()))
		if err != nil {
			return nil, err
		}
		names = append(names, below...)
	}
	return names, nil
}

// resetOwnerAndTimes gives everything in goroot the current user and time, as if it had just been
// unpacked. The previous build has set its own owner and times.
func resetOwnerAndTimes(goroot string) error {
	root, err := os.OpenRoot(goroot)
	if err != nil {
		return err
	}
	defer root.Close()
	now := time.Now()
	uid, gid := os.Geteuid(), os.Getegid()
	return fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if err := root.Lchown(name, uid, gid); err != nil {
			return err
		}
		return root.Chtimes(name, now, now)
	})
}
