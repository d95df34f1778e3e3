package statement

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/approve"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Document is the kind of a file that passes from admin to admin for their signatures.
type Document int

// The kinds of documents.
const (
	PolicyDocument    Document = iota // a policy, including the one that a restore from a backup needs
	ExemptionDocument                 // lets an index list files, or packages by name, that were not rebuilt
	// LiftDocument lifts withdrawals, so that the withdrawn files may be signed again.
	LiftDocument
	ApprovalDocument // permits signing a file or a tag that nobody rebuilds
	// RollbackDocument lets an index return to older versions.
	RollbackDocument
)

// Recognize returns the kind of the document in a file.
func Recognize(file string) (Document, error) {
	if userfile.IsPiped(file) {
		return 0, failure.Usagef("%s cannot get a signature; save it, and name the file", file)
	}
	a := ParseApproval(file)
	switch {
	case a != nil && a.Kind == attest.ApprovalLift:
		return LiftDocument, nil
	case a != nil && a.Rollback != nil:
		return RollbackDocument, nil
	case a != nil:
		return ExemptionDocument, nil
	case approve.Find(file) != nil:
		return ApprovalDocument, nil
	}
	if _, err := userfile.ReadText(file, evidence.MaxTrust); err != nil {
		return 0, failure.New(failure.Usage, err)
	}
	_, err := policyedit.Read(file)
	if errors.Is(err, userfile.ErrDamaged) {
		return 0, failure.New(failure.Usage, err)
	}
	if err != nil && hasDamagedContent(file) {
		return 0, failure.Usagef("%s: characters are missing or added in the signed content or in a signature; %s", file, userfile.AttachmentAdvice)
	}
	if err != nil {
		return 0, failure.Advise(failure.Usagef("%s is not a policy, an exemption, a lift or an approval", file),
			"name the file that the first admin has sent you; if it is a policy, `reprosign policy check %s` says what is wrong with it", words.Shell(file))
	}
	return PolicyDocument, nil
}

// hasDamagedContent reports whether a file has the outer form of a signed statement, but cannot be decoded.
func hasDamagedContent(file string) bool {
	data, err := userfile.ReadJSON(file, attest.MaxEnvelope)
	if err != nil || !bytes.HasPrefix(data, []byte(`{"payload":`)) {
		return false
	}
	e, err := attest.ParseEnvelope(data)
	return err != nil || !jsontext.Value(e.Payload).IsValid()
}

// CountersignExemption is like [Client.Exempt] for an admin who adds a signature to the
// exemption in file. copies are the paths of the admin's own copies of some of the exempted
// files; they are read to show package names and versions. keys are the files with the
// admins' private keys.
func (c Client) CountersignExemption(ctx context.Context, file string, copies, keys []string) (a *Approval, listable []string, err error) {
	a, names, err := readExemption(file, copies)
	if err != nil {
		return nil, nil, err
	}
	return c.exempt(ctx, a, names, keys)
}

// SignExemptionOffline is like [Client.CountersignExemption], but does not connect, and
// submits nothing. trusted is the newest policy that the admin has. If it is nil, the
// signatures are not counted, and the result's Tally is zero.
func (c Client) SignExemptionOffline(ctx context.Context, file string, copies, keys []string, trusted *policy.Version) (*Approval, error) {
	a, names, err := readExemption(file, copies)
	if err != nil {
		return nil, err
	}
	a.Effect = "exempt"
	for _, d := range a.Digests {
		c.showExempted(d, names[d], "its name cannot be looked up without the server")
	}
	if x := a.Names; x != nil {
		c.showExemptedNames(x.Suite, x.Packages)
		c.warnOfExemptedNames(x)
	}
	c.showTerms(a)
	if err := c.Ask(ctx, "Sign this exemption?"); err != nil {
		return nil, err
	}
	return a, a.signOffline(trusted, keys)
}

// signOffline is like [Approval.sign], but trusted may be nil. The keys are then not
// checked, and a.Tally is not updated.
func (a *Approval) signOffline(trusted *policy.Version, keys []string) error {
	if trusted != nil {
		return a.sign(trusted, keys)
	}
	for _, file := range keys {
		// The name is only a label. The coordinator takes the admins' names from its policy.
		key, err := config.LoadKey(file, string(attest.RoleAdmin))
		if err != nil {
			return err
		}
		if err := a.addSignature(key); err != nil {
			return err
		}
	}
	return nil
}

// readExemption returns the exemption in a file, and the names of the admin's copies of the exempted files.
func readExemption(file string, copies []string) (*Approval, map[attest.Digest]string, error) {
	a, err := readApproval(file, attest.ApprovalListing, kindNames)
	if err != nil {
		return nil, nil, err
	}
	if a == nil {
		return nil, nil, fmt.Errorf("%s is not an exemption", file)
	}
	names, err := nameCopies("exemption", a.Digests, copies)
	return a, names, err
}

// Save writes the approval with its signatures into a file, which it replaces.
func (a *Approval) Save(file string) error {
	data, err := a.Envelope.Encode()
	if err != nil {
		return err
	}
	return userfile.Write(file, append(data, '\n'), true)
}
