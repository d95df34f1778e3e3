package approve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// outputs are the paths of the files that [Sign] writes for a file or tag that people have
// approved instead of rebuilding it. Sign replaces the signature and evidence of an earlier
// approval, since a disk image may have the same name every month. It does not replace
// those of a file that rebuilders have reproduced, unless force is set.
type outputs struct {
	signature string // empty for a tag
	evidence  string
	force     bool
}

// check returns an error if an output file exists and does not come from an approval,
// unless o.force is set.
func (o outputs) check() error {
	if o.force {
		return nil
	}
	if o.signature != "" {
		if err := checkReplaceable(o.signature, "a signature", isByApproval); err != nil {
			return err
		}
	}
	return checkReplaceable(o.evidence, "evidence", func(data []byte) bool {
		data, err := userfile.CanonicalJSON(data)
		return err == nil && evidence.IsApproved(data)
	})
}

func checkReplaceable(path, what string, byApproval func([]byte) bool) error {
	data, err := userfile.ReadFile(path, evidence.MaxBundle)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case byApproval(data):
		return nil
	}
	return failure.Advise(failure.Usagef("%s exists and is not %s by approval: it may belong to a reproduced file, so it is not replaced", path, what),
		"a file that was reproduced needs no approval; otherwise move %s away, or pass --force", path)
}

// isByApproval reports whether an armored signature has the notation of a signature by
// approval. It verifies nothing.
func isByApproval(armored []byte) bool {
	packet, err := openpgp.Dearmor(armored)
	if err != nil {
		return false
	}
	s, err := openpgp.ParseSignature(packet)
	return err == nil && slices.ContainsFunc(s.Notations, func(n openpgp.Notation) bool { return n.Name == evidence.NotationApproval })
}

// write replaces the output files. It writes the signature last, so that a new signature
// never exists without its evidence.
func (o outputs) write(ctx context.Context, evidence, signature []byte) error {
	unlock, err := userfile.Lock(ctx, o.evidence)
	if err != nil {
		return err
	}
	defer unlock()
	if err := o.check(); err != nil { // check again, now under the lock
		return err
	}
	files := []durable.File{{Path: o.evidence, Data: evidence, Mode: userfile.Mode}}
	if o.signature != "" {
		files = append(files, durable.File{Path: o.signature, Data: signature, Mode: userfile.Mode})
	}
	if err := durable.ReplaceAll(files...); err != nil {
		return failure.Advise(fmt.Errorf("writing the result: %w", err), "it is signed; fix this, and run the command again")
	}
	return nil
}
