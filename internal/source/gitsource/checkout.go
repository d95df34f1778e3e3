package gitsource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"
)

// Checkout writes the files of the tree into dir, which must be empty or not exist. They
// get the mode 0644 or 0755 regardless of the umask, and the time [Tree.Time]. Files are
// written as they are stored: .gitattributes has no effect.
//
// The top directory and each loaded submodule get a .git directory with their commit, and
// with its history if that was loaded. The top .git directory also has the tag. Its index
// is written so that git sees no modified files, even after `cp -a` by another user.
func (t *Tree) Checkout(ctx context.Context, dir string) error {
	return t.CheckoutWatched(ctx, dir, "")
}

// CheckoutWatched is like [Tree.Checkout], but lets the caller detect that a build needed a
// missing Git object. By default, a loaded history has the earlier commits but not their
// files. Git fails if it needs such a file, and scripts often ignore that failure. So the
// checkout makes git create a file at the path marker in that case.
//
// marker is an absolute path as the build sees it. An empty marker disables the detection.
func (t *Tree) CheckoutWatched(ctx context.Context, dir, marker string) error {
	if err := t.checkout(ctx, dir, marker); err != nil {
		return fmt.Errorf("checking out commit %s: %w", t.Commit, err)
	}
	return nil
}

func (t *Tree) checkout(ctx context.Context, dir, marker string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if entries, err := fs.ReadDir(root.FS(), "."); err != nil {
		return err
	} else if len(entries) > 0 {
		return fmt.Errorf("%s is not empty", dir)
	}
	w := writer{tree: t, marker: marker, buffer: make([]byte, 64<<10)}
	return w.writeDirectory(ctx, root, t.top)
}

// writer writes a checkout.
type writer struct {
	tree     *Tree
	marker   string // file that git creates if it lacks an object, or empty
	inflater inflater
	buffer   []byte
}

func (w *writer) writeDirectory(ctx context.Context, root *os.Root, dir *node) error {
	for _, n := range dir.children {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := w.writeEntry(ctx, root, n); err != nil {
			return err
		}
	}
	if dir.repository != nil {
		if err := w.writeGitDirectory(root, dir); err != nil {
			return err
		}
	}
	return setModeAndTime(root, ".", modeDir, w.tree.Time)
}

func (w *writer) writeEntry(ctx context.Context, root *os.Root, n *node) error {
	switch n.mode {
	case modeDir:
		if err := root.Mkdir(n.name, 0o700); err != nil {
			return err
		}
		below, err := root.OpenRoot(n.name)
		if err != nil {
			return err
		}
		defer below.Close()
		return w.writeDirectory(ctx, below, n)
	case modeLink:
		return w.writeSymlink(root, n)
	default:
		content, err := n.blob.open(&w.inflater)
		if err != nil {
			return err
		}
		return w.writeFile(root, n.name, n.mode, content)
	}
}

func (w *writer) writeFile(root *os.Root, name string, mode fs.FileMode, content io.Reader) error {
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	// Given the file itself, CopyBuffer would allocate another buffer for each file.
	_, err = io.CopyBuffer(struct{ io.Writer }{f}, content, w.buffer)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return setModeAndTime(root, name, mode, w.tree.Time)
}

func (w *writer) writeSymlink(root *os.Root, n *node) error {
	if err := root.Symlink(string(n.blob.data), n.name); err != nil {
		return err
	}
	return setLinkTime(root, n.name, w.tree.Time)
}

// setModeAndTime gives a finished file or directory its mode and its time.
func setModeAndTime(root *os.Root, name string, mode fs.FileMode, at time.Time) error {
	if err := root.Chmod(name, mode.Perm()); err != nil {
		return err
	}
	return root.Chtimes(name, at, at)
}
