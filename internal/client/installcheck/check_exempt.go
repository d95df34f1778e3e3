package installcheck

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// RefuseExempt selects the exemptions that a user does not accept. An exemption is the
// admins' temporary permission to install a package that was not rebuilt. It names either
// the digest of a file, or a package name in any version. The zero value accepts all.
type RefuseExempt string

// The exemptions that a user can refuse.
const (
	RefuseNames RefuseExempt = "names" // refuses exemptions by name, so the admins must have signed the digest of each exempt file
	RefuseAll   RefuseExempt = "all"
)

// exemptionOf returns the exemption for the file of an index entry. Failing that, it
// returns the exemption for the entry's name, if the index's rules allow those and the
// entry is well-formed (not Irregular). For an exemption by name, the caller must still
// compare the entry with the package.
func (x *source) exemptionOf(e repoindex.Entry) (evidencelayout.Exemption, error) {
	ofFile, fileErr := x.exemption(e.SHA256)
	if fileErr == nil {
		return ofFile, nil
	}
	if !x.rules.ExemptNames || e.Irregular != "" {
		return ofFile, fileErr
	}
	r := x.owner
	ofName, err := r.seen.Notices.ExemptNames(r.Suite, r.chain).Exemption(e.Name, attest.At(r.machine.Now()))
	if errors.Is(err, evidencelayout.ErrNotExempt) {
		return ofFile, fileErr
	}
	return ofName, err
}

// checkExempt refuses an exempt package if it differs from its entry, or if the user refuses this kind of
// exemption.
func (x *source) checkExempt(listing *listingVerdict, exemption evidencelayout.Exemption) error {
	r := x.owner
	var err error
	if exemption.ByName {
		// The admins have signed only the name. So the package file itself must have that
		// name, whichever package manager is used. Neither branch requires matching
		// relations (dependencies), hence false.
		err = listing.compareWithPackage(x.rules.Format, false)
	} else {
		err = listing.compareEntry(x.rules.Format, false)
	}
	if err != nil {
		return r.adviseOfTheft(err)
	}
	// Accept if the user refuses no exemptions, or refuses only those by name and this one
	// is by digest.
	if r.RefuseExempt == "" || r.RefuseExempt == RefuseNames && !exemption.ByName {
		return nil
	}
	return failure.Advise(fmt.Errorf("it is not rebuilt but exempt (%q), and you have enabled %s with --refuse-exempt %s", exemption.Reason, r.name, r.RefuseExempt),
		"only if you trust this file: %s", r.machine.Command("allow", r.name, listing.Package.SHA256.String()))
}
