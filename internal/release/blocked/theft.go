package blocked

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// This file determines whether a decided release depends on a key that the admins have
// declared stolen.
//
// The log does not record who voted, so the caller must have the votes. Coordinators,
// dashboards and publishers have them, and the signer downloads them for the packages of an
// index.

// Parties lists the parties that took part in the logged decision about a release.
type Parties struct {
	Policy    *policy.Policy // the policy under which the decision was made
	Entry     int64          // the number of the decision's log entry
	Threshold int
	// Agreeing names the rebuilders whose votes for the decided files are listed in the
	// decision.
	Agreeing                       []string
	Publisher, Coordinator, Signer string
}

// Theft is a stolen key without which a decision would not have been made.
type Theft struct {
	policy.Stolen

	// Role is the role of the key's holder, such as "rebuilder" or "signer".
	Role string
}

const roleRebuilder = "rebuilder"

// BreaksQuorum reports whether too few operators agree without the stolen keys.
func (c Theft) BreaksQuorum() bool { return c.Role == roleRebuilder }

// String explains how the release depends on the stolen key.
func (c Theft) String() string {
	what := "decision"
	if c.BreaksQuorum() {
		what = "quorum"
	}
	return fmt.Sprintf("its %s needed the key of %s %s, which is declared stolen since log entry %d", what, c.Role, c.Key.Name(), c.Since)
}

// NeededKey returns a key that the decision needed and that newest declares stolen at the
// decision's log entry, or nil. It ignores witnesses, because a witness key alone cannot
// obtain a signature.
func (d Parties) NeededKey(newest *policy.Policy) *Theft {
	if cause := d.neededVote(newest); cause != nil {
		return cause
	}
	logKey := func(string) (attest.VerifierKey, error) { return d.Policy.Log.Key, nil }
	for _, author := range []struct {
		role, name string
		keys       attest.Keys
	}{
		{"publisher", d.Publisher, d.Policy.PublisherKey},
		{"coordinator", d.Coordinator, d.Policy.CoordinatorKey},
		{"signer", d.Signer, d.Policy.SignerKey},
		{"log", "", logKey},
	} {
		key, err := author.keys(author.name)
		if err != nil {
			// The party is unknown, or the caller has not named it.
			continue
		}
		if stolen, isStolen := newest.StolenAt(key, d.Entry); isStolen {
			return &Theft{stolen, author.role}
		}
	}
	return nil
}

// neededVote returns the stolen key of an agreeing rebuilder if the operators without
// stolen keys fall short of the threshold, and nil otherwise.
func (d Parties) neededVote(newest *policy.Policy) *Theft {
	var cause *Theft
	unaffectedOperators := map[string]bool{}
	for _, r := range d.Policy.Rebuilders {
		if !slices.Contains(d.Agreeing, r.Key.Name()) {
			continue
		}
		if stolen, isStolen := newest.StolenAt(r.Key, d.Entry); isStolen {
			cause = &Theft{stolen, roleRebuilder}
		} else {
			unaffectedOperators[r.Operator] = true
		}
	}
	if len(unaffectedOperators) >= d.Threshold {
		return nil
	}
	return cause
}

// AffectedByTheft reports whether newest declares stolen any key of p's log, rebuilders,
// publishers, coordinators or signers. If not, no decision under p needs to be examined.
func AffectedByTheft(newest, p *policy.Policy) bool {
	keys := []attest.VerifierKey{p.Log.Key}
	for _, r := range p.Rebuilders {
		keys = append(keys, r.Key)
	}
	for _, publisher := range p.Publishers {
		keys = append(keys, publisher.Key)
	}
	for _, party := range slices.Concat(p.Coordinators, p.Signers) {
		keys = append(keys, party.Key)
	}
	return slices.ContainsFunc(keys, func(key attest.VerifierKey) bool {
		_, stolen := newest.StolenAt(key, math.MaxInt64)
		return stolen
	})
}

// StolenFile is a file whose quorum needed a stolen key, and that other keys have not confirmed in its suite.
type StolenFile struct {
	SHA256 attest.Digest
	Cause  Theft
	// ConfirmedIn are the other suites in which a release that needed no stolen key has the same bytes.
	ConfirmedIn []string
}

// Refusal explains why no index may list the affected file, and how to fix that.
func (c Theft) Refusal() string {
	return c.String() + "; have other keys confirm it with reprosign submit --again, or remove it from the repository"
}
