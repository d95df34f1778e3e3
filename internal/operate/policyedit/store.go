package policyedit

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// store writes a signed policy to p.Out. Another admin may have signed there since the file was read;
// next then gets that signature too.
func (p Proposal) store(ctx context.Context, next Draft) error {
	unlock, err := userfile.Lock(ctx, p.Out)
	if err != nil {
		return err
	}
	defer unlock()
	if stored, ok := readStored(p.Out); ok && stored.Serial == next.Serial {
		if stored.Envelope.Digest() != next.Envelope.Digest() {
			return failure.Advise(fmt.Errorf("%s has signatures for another policy %d and is not replaced", p.Out, next.Serial),
				"name a new file with --out FILE; only one of the two policies may be submitted")
		}
		copySignatures(next.Envelope, stored.Envelope, slices.Concat(next.Admins.Keys, p.Current.Admins.Keys))
	}
	return next.write(p.Out, true)
}

// readStored returns the signed policy in a regular file, if it has one.
func readStored(file string) (Draft, bool) {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return Draft{}, false
	}
	d, err := Read(file)
	return d, err == nil && d.Envelope != nil
}

// copySignatures adds the valid signatures of those admins who have not signed to.
func copySignatures(to, from *attest.Envelope, admins []attest.VerifierKey) {
	signed := to.PAE()
	for _, admin := range admins {
		i := slices.IndexFunc(from.Signatures, func(s attest.Signature) bool { return admin.Verify(signed, s.Sig) == nil })
		if i >= 0 && !HasSigned(to, admin) {
			to.Signatures = append(to.Signatures, from.Signatures[i])
		}
	}
}

func (d Draft) write(file string, replace bool) error {
	content, err := d.Content()
	if err != nil {
		return err
	}
	return userfile.Write(file, content, replace)
}
