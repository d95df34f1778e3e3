// Package theft says whether a decided release rests on a key that the admins have declared stolen.
//
// The log does not say who voted, so the caller must have the votes. Coordinators, dashboards and
// publishers have them, and the signer downloads them for the packages of an index.
package theft

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Decision says who took part in the logged decision about a release.
type Decision struct {
	Policy    *policy.Policy // under which it was made
	Entry     int64          // in the log
	Threshold int
	// Agreeing are the names of the rebuilders whose votes for the decided files the decision names.
	Agreeing                       []string
	Publisher, Coordinator, Signer string
}

// Cause is a stolen key without which a decision would not have been made.
type Cause struct {
	policy.Stolen

	Role string
}

const roleRebuilder = "rebuilder"

// BreaksQuorum reports whether too few operators agree without the stolen keys.
func (c Cause) BreaksQuorum() bool { return c.Role == roleRebuilder }

// String says what the release has to do with the key.
func (c Cause) String() string {
	what := "decision"
	if c.BreaksQuorum() {
		what = "quorum"
	}
	return fmt.Sprintf("its %s needed the key of %s %s, which is declared stolen since log entry %d", what, c.Role, c.Key.Name(), c.Since)
}

// NeededKey returns a key that the decision needed and that the newest policy declares stolen at the
// decision's entry, or nil. Witnesses do not count, because their keys alone obtain no signature.
func (d Decision) NeededKey(newest *policy.Policy) *Cause {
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
			continue
		}
		if stolen, is := newest.StolenAt(key, d.Entry); is {
			return &Cause{stolen, author.role}
		}
	}
	return nil
}

func (d Decision) neededVote(newest *policy.Policy) *Cause {
	var cause *Cause
	others := map[string]bool{}
	for _, r := range d.Policy.Rebuilders {
		if !slices.Contains(d.Agreeing, r.Key.Name()) {
			continue
		}
		if stolen, is := newest.StolenAt(r.Key, d.Entry); is {
			cause = &Cause{stolen, roleRebuilder}
		} else {
			others[r.Operator] = true
		}
	}
	if len(others) >= d.Threshold {
		return nil
	}
	return cause
}

// Affects reports whether a decision under a policy can rest on a key that the newest policy declares stolen.
func Affects(newest, p *policy.Policy) bool {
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

// File is a file whose quorum needed a stolen key, and that other keys have not confirmed in its suite.
type File struct {
	SHA256 attest.Digest
	Cause  Cause
	// ConfirmedIn are the other suites in which a release that needed no stolen key has the same bytes.
	ConfirmedIn []string
}

// Refusal says why no index may list a file, and what helps.
func (c Cause) Refusal() string {
	return c.String() + "; have other keys confirm it with reprosign submit --again, or remove it from the repository"
}
