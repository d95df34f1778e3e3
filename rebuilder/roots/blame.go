package roots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// blame explains layoutErr, which reports an entry of a new root directory that the sandbox
// refuses, such as a symlink at /etc/passwd. It returns an [ErrInstall] that names the
// first package with that entry, or says that no package has it.
//
// It reads the packages again, because the package manager's own file lists are in the root
// directory, where any package can change them.
func (i *installation) blame(ctx context.Context, layoutErr *sandbox.LayoutError) error {
	for _, p := range i.list.Packages {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		found, err := i.contains(p, layoutErr)
		if err != nil { // only logged, so that it does not hide the layout error
			i.store.cfg.Log.WarnContext(ctx, "searching a package for an unsafe entry failed", slog.String("package", p.String()), slog.Any("error", err))
		}
		if found {
			return fmt.Errorf("%w: package %s: %w; report it to the archive", ErrInstall, p, layoutErr)
		}
	}
	return fmt.Errorf("%w: %w; no package lists it, so look for it in the packages' installation scripts, and report it to the archive", ErrInstall, layoutErr)
}

// contains reports whether the package p has an entry with the path and type of entry.
func (i *installation) contains(p buildenv.Package, entry *sandbox.LayoutError) (bool, error) {
	f, err := i.store.files.open(p.File)
	if err != nil {
		return false, err
	}
	defer f.Close()
	files, err := i.format.open(io.NewSectionReader(f, 0, p.Size))
	if err != nil {
		return false, err
	}
	for {
		h, err := files.Next()
		switch {
		case errors.Is(err, io.EOF):
			return false, nil
		case err != nil:
			return false, err
		case path.Clean("/"+h.Name) == entry.Path && h.FileInfo().Mode().Type() == entry.Type:
			return true, nil
		}
	}
}
