package export

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// approvedParts begins the names of the parts of an approval's evidence. So a script that checks the
// parts of a release with gpg finds no signature and no certificate.
const approvedParts = "approved/"

// Approved is [Evidence] for the evidence of an approval.
func Approved(b *evidence.ApprovedBundle) ([]File, error) {
	var c collection
	if err := c.addApprovedBundle(b); err != nil {
		return nil, failure.Newf(failure.Unverified, "evidence bundle: %w", err)
	}
	return c.files, nil
}

func (c *collection) addApprovedBundle(b *evidence.ApprovedBundle) error {
	// It checks the name, which becomes that of a file.
	d, err := attest.ParseApprovedDecision(b.Decision.Envelope.Payload)
	if err != nil {
		return err
	}
	if a := d.Approved(); a.Kind == attest.ApprovedTag {
		c.add(approvedParts+"tag", append([]byte(a.Text), openpgp.Armor(b.Signature)...))
	} else {
		c.add(approvedParts+a.Name+".sig", b.Signature)
		c.add(approvedParts+a.Name+".asc", openpgp.Armor(b.Signature))
	}
	c.add(approvedParts+"certificate.pgp", b.Certificate)
	c.encode(approvedParts+"approval.json", d.Approval.Encode)
	c.addDecision(approvedParts, b.Decision, b.SigstoreBundle)
	if _, err := c.addPolicies(b.Policies); err != nil {
		return err
	}
	return c.err
}
