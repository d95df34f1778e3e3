package hook

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/publisher"
)

// versions is the path of a directory that holds versions of one index, each in a
// subdirectory with a random name. The symlink "current" points to the version that clients
// get, so replacing it publishes a version atomically. The symlink "pending" points to a
// version that was requested, and is neither published nor refused yet.
type versions string

const (
	current           = "current"
	pending           = "pending"
	versionNameLength = 8 // characters
)

func (v versions) path(names ...string) string {
	return filepath.Join(string(v), filepath.Join(names...))
}

// has reports whether path resolves to an entry of the directory v, such as a version.
func (v versions) has(path string) bool {
	own, statErr := os.Stat(string(v))
	parent, err := os.Stat(path + "/..") // filepath.Join would not follow the link
	return statErr == nil && err == nil && os.SameFile(own, parent)
}

// create makes the directory of a new version.
func (v versions) create() (string, error) {
	dir := v.path(rand.Text()[:versionNameLength])
	if err := webfile.MakeDirectory(dir); err != nil {
		return "", err
	}
	return dir, durable.SyncDirectory(filepath.Dir(string(v))) // the directory of versions may be new too
}

// restoreLinks repairs a copy from an object store, which has directories in place of the
// two symlinks. Each such directory becomes a version. It fails if anything else is in
// their place, so that this is detected before an index is signed.
func (v versions) restoreLinks() error {
	for _, link := range []string{current, pending} {
		info, err := os.Lstat(v.path(link))
		if osfile.IgnoreMissing(err) != nil {
			return err
		}
		if err != nil || info.Mode().Type() == fs.ModeSymlink {
			continue
		}
		if !info.IsDir() {
			return failure.Advise(fmt.Errorf("%s is neither a symbolic link nor a directory", v.path(link)), "delete it, and run the hook again")
		}
		name := rand.Text()[:versionNameLength]
		if err := os.Rename(v.path(link), v.path(name)); err != nil {
			return err
		}
		if err := durable.ReplaceLink(v.path(link), name); err != nil {
			return err
		}
	}
	return nil
}

// anyHas reports whether any version contains the named file.
func (v versions) anyHas(file string) bool {
	entries, _ := os.ReadDir(string(v)) // a new repository has none
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return osfile.Exists(v.path(e.Name(), file)) })
}

// discard deletes the unpublished version in dir, and the symlink "pending".
func (v versions) discard(dir string) error {
	if err := osfile.IgnoreMissing(os.Remove(v.path(pending))); err != nil {
		return err
	}
	err := os.RemoveAll(dir)
	_ = os.Remove(string(v)) // fails unless it is empty
	return err
}

// promote makes the pending version current, calls serve, and only then removes the link
// "pending", so that the next call finishes an interrupted promotion. It deletes the other
// versions, except for the previous one, which clients may still be reading.
func (v versions) promote(serve func() error) error {
	before, _ := os.Readlink(v.path(current)) // there may be none
	next, err := os.Readlink(v.path(pending))
	if err != nil {
		return err
	}
	if err := durable.ReplaceLink(v.path(current), next); err != nil {
		return err
	}
	if err := serve(); err != nil {
		return err
	}
	if err := os.Remove(v.path(pending)); err != nil {
		return err
	}
	entries, err := os.ReadDir(string(v))
	for _, e := range entries {
		if name := e.Name(); e.IsDir() && len(name) == versionNameLength && name != next && name != before {
			err = errors.Join(err, os.RemoveAll(v.path(name)))
		}
	}
	return err
}

// publication writes an index as a new version, and publishes that version once it is
// signed.
type publication struct {
	*Hook

	root     string // the directory that is served to clients
	versions versions
	index    string                 // name of the file that is signed
	served   string                 // path of the index that clients get
	publish  func(dir string) error // serves the signed version in dir; may be repeated after a crash
}

// resume publishes or discards the pending version of an interrupted call, if there is one.
// That version cannot just be ignored: the signer may have signed it, and would then
// compare the next index with it instead of with the served index.
func (p publication) resume(ctx context.Context) error {
	name, err := os.Readlink(p.versions.path(pending))
	if err != nil {
		return osfile.IgnoreMissing(err)
	}
	dir := p.versions.path(name)
	// Without its index file, the pending version cannot be signed.
	if !osfile.Exists(filepath.Join(dir, p.index)) {
		return p.versions.discard(dir)
	}
	p.Warn("an earlier call was interrupted; finishing it first")
	// Look the index up in the policy first. A mistake in the hook's settings then fails
	// here, and is not taken for a refusal, which would cancel the interrupted call.
	if _, err := p.Signer.Find(ctx, filepath.Join(dir, p.index)); err != nil {
		return failure.Advise(err, "to cancel the interrupted call instead, delete %s", p.versions.path(pending))
	}
	err = p.signAndPublish(ctx, dir, p.Signer.Resume)
	if errors.Is(err, publisher.ErrRefused) {
		p.Warn("the interrupted call is cancelled: %v", err)
		return nil
	}
	return err
}

// change creates a new version, and calls write to fill its directory. It then gets the
// index signed, and publishes the version.
func (p publication) change(ctx context.Context, write func(dir string) error) error {
	dir, err := p.versions.create()
	if err != nil {
		return fmt.Errorf("copying the index: %w", err)
	}
	err = write(dir)
	if err == nil {
		err = durable.ReplaceLink(p.versions.path(pending), filepath.Base(dir))
	}
	if err != nil {
		return errors.Join(err, p.versions.discard(dir))
	}
	return p.signAndPublish(ctx, dir, p.Signer.Sign)
}

// signAndPublish calls sign for the pending version in dir. It publishes the version if it
// is signed, and deletes it if it is refused. After any other error the version stays
// pending for the next call.
func (p publication) signAndPublish(ctx context.Context, dir string, sign func(ctx context.Context, index, root string) error) error {
	switch err := sign(ctx, filepath.Join(dir, p.index), p.root); {
	case errors.Is(err, publisher.ErrRefused):
		return failure.Advise(errors.Join(err, p.versions.discard(dir)), "clients still get the old index")
	case err != nil:
		return failure.Advise(err, "clients still get the old index; the next call of this hook finishes or cancels this change")
	}
	p.reportUnlisted(p.served, filepath.Join(dir, p.index))
	if err := p.publish(dir); err != nil {
		return failure.Advise(fmt.Errorf("publishing the signed index: %w", err), "fix this and run the hook again")
	}
	return nil
}
