package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/derive"
)

// destination is where the signed file goes.
type destination struct {
	given string
	path  string      // what given leads to, if it is a symbolic link
	mode  fs.FileMode // of a new file, before the umask
}

func (o AttachOptions) destination() (destination, error) {
	to := destination{given: cmp.Or(o.Out, o.File), mode: userfile.Mode}
	info, err := os.Stat(to.given)
	switch {
	case to.given == "-" || err == nil && !info.Mode().IsRegular():
		return to, failure.Advise(failure.Usagef("%s is not a regular file, so it cannot be replaced", to.given), "name the signed file with --out FILE")
	case errors.Is(err, fs.ErrNotExist):
		if from, err := os.Stat(o.File); err == nil && from.Mode().IsRegular() {
			to.mode = from.Mode().Perm()
		}
		to.path = to.given
		return to, nil
	case err != nil:
		return to, err
	case o.Out != "" && !o.Force:
		return to, failure.Advise(fmt.Errorf("%s exists already and is not replaced", o.Out), "choose another place, or give --force")
	}
	to.path, err = filepath.EvalSymlinks(to.given)
	return to, err
}

// write gives the signed file its name only after it has read it back and verified it.
func (to destination) write(ctx context.Context, file *derive.SignedFile, chosen *evidence.Embedded, report *evidence.Report) error {
	content, err := file.Signed(chosen.Signatures)
	if err != nil {
		return err
	}
	_ = durable.RemovePartial(filepath.Dir(to.path)) // in a shared directory they may be another user's
	fill := func(f *os.File) error {
		if _, err := io.Copy(f, content); err != nil {
			return err
		}
		written, err := derive.ReadSigned(f)
		if err == nil {
			_, err = written.Check(report, chosen.File.Name)
		}
		if err != nil {
			return fmt.Errorf("checking the result: %w", err)
		}
		return ctx.Err()
	}
	err = durable.File{Path: to.path, Fill: fill, Mode: to.mode, Preserve: true}.Write()
	if err != nil {
		return fmt.Errorf("writing %s: %w", to.given, err)
	}
	return nil
}

// removeDetached removes the signatures of the unsigned file from beside the signed one, where gpg
// would call them bad. Nothing is lost: they are in the evidence.
func (r *AttachResult) removeDetached(path string, bundle *evidence.Bundle) {
	for _, stale := range verify.DetachedBeside(path, r.Artifact.Name, bundle) {
		if err := os.Remove(stale); err != nil {
			r.Caveats = append(r.Caveats, fmt.Sprintf("the signature of the unsigned file is still there: %v", err))
			continue
		}
		r.Removed = append(r.Removed, stale)
	}
}

// noteRefusals says what verify --dir would refuse. That is no error: firmware prescribes names, and
// other people's signatures are not ours to remove.
func (r *AttachResult) noteRefusals(path string) {
	if filepath.Base(path) != r.Artifact.Name {
		r.Caveats = append(r.Caveats, fmt.Sprintf("verify --dir accepts this file only under the name %s; check it with reprosign verify --name", r.Artifact.Name))
	}
	for _, ending := range []string{verify.ArmoredEnding, verify.BinaryEnding} {
		if _, err := os.Lstat(path + ending); err == nil {
			r.Caveats = append(r.Caveats, fmt.Sprintf("verify --dir refuses %s beside the signed file; remove it", words.Plain(path+ending)))
		}
	}
}
