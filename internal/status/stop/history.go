package stop

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// History is the log by which the signer judges the packages of an index. apt checks only the signature
// of the index, so a release that is stopped must not cover a package.
type History struct{ *translog.Follower }

// Stopped returns an error if no decision about a file of a suite covers it any more.
//
// The log does not say who voted. So a file that is not signed loses its cover at any doubt, until the
// signer has judged its votes again. One that is signed loses it only if there is no doubt.
func (h History) Stopped(suite, name string) (err error) {
	if h.InForce().Stolen == nil && h.DecidedAndSigned(suite, name) { // as for nearly every package of a large index
		return nil
	}
	releases, signed := h.Deciding(suite, name)
	for _, r := range releases {
		if err = checkNotSurelyStolen(h.InForce(), r); err == nil && !signed {
			err = cmp.Or(checkNotMaybeStolen(h.InForce(), r), checkNotReserved(h.InForce(), r, name), Tag(h.Follower, r.Decision.Release, nil))
		}
		if err == nil {
			return nil
		}
	}
	return err
}

// checkNotMaybeStolen returns an error if any key was declared stolen after a release's decision, for the time of it.
func checkNotMaybeStolen(newest *policy.Version, r translog.Release) error {
	for _, s := range newest.Stolen {
		if _, known := r.Policy.StolenAt(s.Key, math.MaxInt64); !known && s.Since <= r.Decision.Index {
			return fmt.Errorf("its decision at log entry %d is not signed, and may rest on the stolen key of %s", r.Decision.Index, s.Key.Name())
		}
	}
	return nil
}

// checkNotSurelyStolen returns an error if a release could not have been decided without a stolen key, whoever took part.
func checkNotSurelyStolen(newest *policy.Version, r translog.Release) error {
	suite, err := r.Policy.Suite(r.Suite)
	if err != nil || newest.Stolen == nil || newest.Digest == r.Policy.Digest {
		return err
	}
	publisher, err := r.Policy.PublisherKey(r.Publisher)
	if err != nil {
		return err
	}
	signer, err := r.Policy.SignerKey(r.Decision.Signer)
	if err != nil {
		return err
	}
	d := Decision{Policy: r.Policy, Entry: r.Decision.Index}
	var cause error
	counts := func(role string, key attest.VerifierKey) bool {
		err := d.checkKeyNotStolen(newest, role, key)
		cause = cmp.Or(err, cause)
		return err == nil
	}
	opens := func(p policy.Party) bool { return counts("coordinator", p.Key) }
	operators := map[string]bool{}
	for _, rebuilder := range r.Policy.Rebuilders {
		if slices.Contains(suite.Rebuilders, rebuilder.Key.Name()) && counts("rebuilder", rebuilder.Key) {
			operators[rebuilder.Operator] = true
		}
	}
	if len(operators) >= suite.Threshold && counts("publisher", publisher) && counts("log", r.Policy.Log.Key) &&
		counts("signer", signer) && slices.ContainsFunc(r.Policy.Coordinators, opens) {
		return nil
	}
	if cause == nil {
		return nil
	}
	return fmt.Errorf("%w, so it needs reprosign submit --again", cause)
}
