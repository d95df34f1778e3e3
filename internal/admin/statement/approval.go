package statement

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
)

// Approval is a statement that several admins sign, together with the signatures collected
// so far. The statement is one of these:
//   - A lift, which cancels withdrawals. It is in the embedded Approval.
//   - An exemption of files, which lets indexes list them without a rebuild. It is in the
//     embedded Approval too.
//   - An exemption by name, which does the same for all versions of some packages. It is
//     in Names.
//   - A rollback permission, which lets an index return to older versions. It is in
//     Rollback.
type Approval struct {
	attest.Approval

	// Names is the statement if this is an exemption by name. The embedded Approval then
	// has only Kind, Reason and Until set.
	Names *attest.NameExemption
	// Rollback is the statement if this is a rollback permission. The embedded Approval is
	// then set as for Names.
	Rollback *attest.Rollback

	Envelope *attest.Envelope // nil until the first admin has signed
	Tally    policyedit.Tally // which admins have signed, and how many signatures are missing
	// Effect is the word that describes the effect on the files in messages: "lifted",
	// "permitted", "exempt", or "changed" if one of them is exempt already.
	Effect string
}

// readApproval reads an approval that other admins have signed, and returns an error if its
// kind is not among kinds. It returns nil and no error if path is not an approval, because
// the argument may also be a package file or a digest.
func readApproval(path string, kinds ...attest.ApprovalKind) (*Approval, error) {
	a := ParseApproval(path)
	if a == nil {
		return nil, nil
	}
	if !slices.Contains(kinds, a.Kind) {
		return nil, failure.Usagef("%s approves something else: %s", path, a.Kind)
	}
	return a, nil
}

// ParseApproval reads an [Approval] of any kind from path, without verifying its
// signatures. It returns nil if path is a pipe, or cannot be read as an approval.
func ParseApproval(path string) *Approval {
	if userfile.IsPiped(path) { // a pipe can be read only once
		return nil
	}
	data, err := userfile.ReadJSON(path, attest.MaxEnvelope)
	if err != nil {
		return nil
	}
	e, err := attest.ParseEnvelope(data)
	if err != nil {
		return nil
	}
	if x, err := attest.ParseNameExemption(e.Payload); err == nil {
		a := approvalOfNames(x)
		a.Envelope = e
		return a
	}
	if r, err := attest.ParseRollback(e.Payload); err == nil {
		return wrapRollback(r, e)
	}
	approval, err := attest.ParseApproval(e.Payload)
	if err != nil {
		return nil
	}
	return &Approval{Approval: approval, Envelope: e}
}

// newApproval returns an approval that nobody has signed yet.
func newApproval(a attest.Approval) (*Approval, error) {
	if err := checkReason(a.Reason); err != nil {
		return nil, err
	}
	attest.SortDigests(a.Digests)
	if err := a.Check(); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	return &Approval{Approval: a}, nil
}

// checkReason rejects an empty reason. Unlike the statement's own check, its error names
// the flag.
func checkReason(reason string) error {
	if reason == "" {
		return failure.Usagef("no reason; the first admin passes --reason TEXT, which becomes public")
	}
	return nil
}

// seal signs the statement of a with key, and returns it in a new envelope.
func (a *Approval) seal(key attest.SigningKey) (*attest.Envelope, error) {
	if a.Names != nil {
		return a.Names.Seal(key)
	}
	if a.Rollback != nil {
		return a.Rollback.Seal(key)
	}
	return a.Seal(key)
}

// Approve signs a with the admins' keys in the files keys, and submits it if it then has
// enough signatures. Missing signatures are not an error; the caller finds their number in
// a.Tally.Missing.
func (a *Approval) Approve(ctx context.Context, conn *bus.Conn, newest *policy.Version, keys []string) error {
	if err := a.sign(newest, keys); err != nil {
		return err
	}
	if a.Tally.Missing > 0 {
		return nil
	}
	return failure.Advise(conn.SubmitApproval(ctx, a.Envelope), "nothing is %s", a.Effect)
}

// sign signs a with the keys in the files keys, which must belong to admins of p, and
// updates a.Tally.
func (a *Approval) sign(p *policy.Version, keys []string) error {
	for _, file := range keys {
		key, err := LoadKey(file, p, attest.RoleAdmin)
		if err != nil {
			return err
		}
		if err := a.addSignature(key); err != nil {
			return err
		}
	}
	a.Tally = policyedit.Count(p.Admins, a.Envelope)
	return nil
}

// addSignature signs a with key, unless that key has signed already. The first signature
// creates a.Envelope.
func (a *Approval) addSignature(key attest.SigningKey) (err error) {
	switch {
	case a.Envelope == nil:
		a.Envelope, err = a.seal(key)
	case !policyedit.HasSigned(a.Envelope, key.VerifierKey):
		err = a.Envelope.AddSignature(key)
	}
	return err
}
