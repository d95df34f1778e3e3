package blocked

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// History is the view of the log against which the signer checks the packages of an index.
// A release is stopped if it may no longer be used although the signer has decided to sign
// it, for example because it depends on a stolen key. apt checks only the signature of the
// index, so the index must not list a package whose releases are all stopped.
type History struct{ *translog.Follower }

var _ coverage.Stops = History{}

// Stopped returns an error if the named file is in the valid decisions of one or more
// releases in suite, and all of these releases are stopped. It does not check whether the
// file or the releases are withdrawn.
//
// The log does not record who voted for a release. So an unsigned file is stopped if it
// might depend on a stolen key, or if the rules for Git tags no longer admit it. A signed
// file is stopped here only if it certainly depends on a stolen key. [History.StolenVote]
// checks the remaining files by their votes.
func (h History) Stopped(suite, name string) (err error) {
	// Nearly every package of a large index takes this fast path.
	if h.InForce().Stolen == nil && h.DecidedAndSigned(suite, name) {
		return nil
	}
	releases, signed := h.Deciding(suite, name)
	// One release that is not stopped is enough. Otherwise the last release's error is
	// returned.
	for _, r := range releases {
		err = h.checkRelease(r, name, signed)
		if err == nil {
			return nil
		}
	}
	return err
}

// checkRelease returns an error if r is stopped for its file with the given name. signed is
// whether the log has signatures over the file's bytes.
func (h History) checkRelease(r translog.Release, name string, signed bool) error {
	newest := h.InForce()
	if err := checkNotSurelyStolen(newest, r); err != nil {
		return err
	}
	if signed {
		return nil
	}
	if err := checkNotMaybeStolen(newest, r); err != nil {
		return err
	}
	if err := checkNotReserved(newest, r, name); err != nil {
		return err
	}
	return CheckTag(h.Follower, r.Decision.Release, nil)
}

// checkNotMaybeStolen returns an error if any key was already stolen at r's decision, and
// r's own policy did not yet declare it stolen.
func checkNotMaybeStolen(newest *policy.Version, r translog.Release) error {
	for _, s := range newest.Stolen {
		_, knownThen := r.Policy.StolenAt(s.Key, math.MaxInt64)
		if !knownThen && s.Since <= r.Decision.Index {
			return fmt.Errorf("its decision at log entry %d is not signed, and may depend on the stolen key of %s", r.Decision.Index, s.Key.Name())
		}
	}
	return nil
}

// checkNotSurelyStolen refuses a release that could not have been decided without a stolen key,
// whichever rebuilders and coordinator took part.
func checkNotSurelyStolen(newest *policy.Version, r translog.Release) error {
	suite, err := r.Policy.Suite(r.Suite)
	if err != nil {
		return err
	}
	if newest.Stolen == nil || newest.Digest == r.Policy.Digest {
		return nil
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
	if err := d.checkQuorumPossible(newest, suite); err != nil {
		return adviseAgain(err)
	}
	if err := d.checkKeyNotStolen(newest, "publisher", publisher); err != nil {
		return adviseAgain(err)
	}
	if err := d.checkKeyNotStolen(newest, "log", r.Policy.Log.Key); err != nil {
		return adviseAgain(err)
	}
	if err := d.checkKeyNotStolen(newest, "signer", signer); err != nil {
		return adviseAgain(err)
	}
	if err := d.checkSomeCoordinatorNotStolen(newest); err != nil {
		return adviseAgain(err)
	}
	return nil
}

func adviseAgain(cause error) error {
	return fmt.Errorf("%w, so it needs reprosign submit --again", cause)
}

// checkQuorumPossible refuses a decision if stolen keys leave its suite with too few operators for a quorum.
func (d Decision) checkQuorumPossible(newest *policy.Version, suite *policy.Suite) error {
	var cause error // names the last stolen key
	operators := map[string]bool{}
	for _, rebuilder := range d.Policy.Rebuilders {
		if !slices.Contains(suite.Rebuilders, rebuilder.Key.Name()) {
			continue
		}
		if err := d.checkKeyNotStolen(newest, "rebuilder", rebuilder.Key); err != nil {
			cause = err
			continue
		}
		operators[rebuilder.Operator] = true
	}
	if len(operators) >= suite.Threshold {
		return nil
	}
	return cause
}

// checkSomeCoordinatorNotStolen refuses a decision if the keys of all coordinators were stolen. Any
// coordinator of the policy may have opened the release, so one safe key is enough.
func (d Decision) checkSomeCoordinatorNotStolen(newest *policy.Version) error {
	var cause error
	for _, coordinator := range d.Policy.Coordinators {
		cause = d.checkKeyNotStolen(newest, "coordinator", coordinator.Key)
		if cause == nil {
			return nil
		}
	}
	return cause
}
