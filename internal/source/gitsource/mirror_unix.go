//go:build unix

package gitsource

// Archive has a file of its own because reprosign-verify uses this package on Windows,
// where package durable does not compile.

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/durable"
)

// Archive writes all files of [Mirror.Commit] to w as a tar file, with git archive. Unlike
// [Mirror.Export], it ignores the attributes export-ignore and export-subst, which would
// leave out or change files.
func (m *Mirror) Archive(ctx context.Context, w io.Writer) error {
	info := filepath.Join(m.repository.dir, "info")
	if err := os.MkdirAll(info, 0o750); err != nil {
		return err
	}
	// info/attributes takes precedence over the .gitattributes files of the commit.
	if err := durable.Replace(filepath.Join(info, "attributes"), []byte("* -export-subst -export-ignore\n"), 0o600); err != nil {
		return err
	}
	return errors.Join(m.Export(ctx, w), os.RemoveAll(info))
}
