package evidencedir

import (
	"errors"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

var errNameNotExempt = errors.New("it was not rebuilt, and the exemption of its name has ended")

// addExemptNames adds to exemptions, the result of [update.exemptions], the files of index
// that have no decision and depend on an exemption by name. Such an exemption is the
// admins' temporary permission to list new versions of a package without a rebuild. The
// value for a file is nil if clients accept the exemption, and otherwise the reason why
// they do not. The iterator entries supplies the package names; if it is nil, nothing is
// added.
func (u *update) addExemptNames(exemptions map[attest.Digest]error, index string, entries Entries) {
	rules := u.rulesOf(index)
	undecided := u.inventory.Indexes[index].Undecided
	if rules == nil || !rules.ExemptNames || entries == nil || len(undecided) == 0 {
		return
	}
	known := evidencelayout.Known{Exemptions: u.notices.Approvals}
	names := known.ExemptNames(u.dir.suite, u.chain)
	now := attest.At(time.Now())
	// If the index cannot be read, only these warnings are missing.
	_ = entries(func(e repoindex.Entry) error {
		ownErr, hasOwn := exemptions[e.SHA256]
		// Skip a file that has a decision, or a valid exemption for its own digest.
		if !undecided.has(e.SHA256) || hasOwn && ownErr == nil {
			return nil
		}
		_, err := names.Exemption(e.Name, now)
		switch {
		// The name has an exemption. err is nil if clients accept it.
		case !errors.Is(err, evidencelayout.ErrNotExempt):
			exemptions[e.SHA256] = err
		case !hasOwn && rules.Rule == attest.IndexAll:
			// This index must cover all packages, so only an exemption by name can explain
			// why the file is listed. The coordinator does not return such exemptions once
			// they have expired.
			exemptions[e.SHA256] = errNameNotExempt
		}
		return nil
	})
}

// rulesOf returns the rules of an index in the newest policy, or nil.
func (u *update) rulesOf(index string) *policy.Index {
	suite, err := u.chain.Newest().Suite(u.dir.suite)
	if err != nil {
		return nil
	}
	rules, err := suite.Index(index)
	if err != nil {
		return nil
	}
	return rules
}
