package approve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// checkOut returns an error if the approval must not be written to p.Out, for example
// because that would overwrite a file without p.Force. approvedPath is the file that is
// being approved, which is never overwritten. It may be empty.
func (p Approver) checkOut(approvedPath string) error {
	existing, err := os.Stat(p.Out)
	if errors.Is(err, os.ErrNotExist) {
		// The file is new, so only its directory must exist. The result is nil if it does.
		_, err = os.Stat(filepath.Dir(p.Out))
		return failure.New(failure.Usage, err)
	}
	if err != nil {
		return failure.New(failure.Usage, err)
	}
	// If approvedPath is empty or cannot be read, approvedInfo is nil and matches no file.
	switch approvedInfo, _ := os.Stat(approvedPath); {
	case os.SameFile(existing, approvedInfo):
		return failure.Usagef("--out names %s, the file that is approved", approvedPath)
	case !existing.Mode().IsRegular():
		return failure.Usagef("--out names %s, which is not a regular file", p.Out)
	case !p.Force:
		return failure.Advise(failure.Usagef("%s exists already and is not replaced", p.Out), "choose another place, or pass --force")
	}
	return nil
}

// checkReplaced is like checkOut for an approver who adds a signature to the existing
// approval at path. Unless p.Out names another file, the result replaces that approval.
func (p Approver) checkReplaced(path, approvedPath string) error {
	if p.Out != "" && p.Out != path {
		return p.checkOut(approvedPath)
	}
	if userfile.IsPiped(path) {
		return failure.Usagef("%s cannot be replaced; pass --out", path)
	}
	if data, err := userfile.ReadJSON(path, evidence.MaxBundle); err == nil && evidence.IsApproved(data) {
		return failure.Usagef("%s is evidence: what it approves is signed already", path)
	}
	return nil
}

// store signs a with keys, and writes it atomically under a file lock. originalPath is the
// file that a was read from. It is empty for a new approval.
//
// If p.Out is empty or equal to originalPath, store replaces that file, and keeps the
// signatures that others have added to it meanwhile. Otherwise it writes to p.Out.
func (p Approver) store(ctx context.Context, a *Approval, originalPath string, keys []attest.SigningKey) error {
	path := p.Out
	inPlace := p.Out == "" || p.Out == originalPath
	if inPlace {
		path = originalPath
	}
	unlock, err := userfile.Lock(ctx, path)
	if err != nil {
		return err
	}
	defer unlock()
	if inPlace { // somebody else may have signed in the meantime
		switch current, err := Read(path); {
		case err != nil:
			return err
		case current.SigningApproval != a.SigningApproval:
			return failure.Advise(fmt.Errorf("%s was replaced by another approval while the command ran; nothing was signed", originalPath), "run the command again")
		default:
			a.Envelope = current.Envelope
		}
	} else if err := p.checkOut(""); err != nil { // check again, now under the lock
		return err
	}
	if err := a.sign(keys); err != nil {
		return err
	}
	data, err := a.Envelope.Encode()
	if err == nil {
		err = durable.File{Path: path, Data: append(data, '\n'), Mode: userfile.Mode, Preserve: true}.Write()
	}
	if err != nil {
		return failure.Advise(fmt.Errorf("writing the approval: %w", err), "pass --out to write the approval to another file")
	}
	return nil
}

func (a *Approval) sign(keys []attest.SigningKey) (err error) {
	for _, key := range keys {
		switch {
		case a.Envelope == nil:
			a.Envelope, err = a.Seal(key)
		case !policyedit.HasSigned(a.Envelope, key.VerifierKey):
			err = a.Envelope.AddSignature(key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
