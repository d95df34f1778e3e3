package blocked

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// Agreement records whose votes formed the quorum of a logged decision.
type Agreement struct {
	// Threshold is the number of operators who had to agree.
	Threshold  int
	Rebuilders []string // the rebuilders whose votes for the decided files counted
}

// ReadAgreement determines which rebuilders agreed on the decided release r. decision and
// votes are statement payloads, and may come from an attacker.
//
// The log has the digest of the decision, and the decision has the digest of each vote. So
// comparing digests is enough to detect a forged, added or withheld vote. The signer
// verified the signatures when it decided.
func ReadAgreement(r translog.Release, decision []byte, votes [][]byte) (Agreement, error) {
	if attest.SHA256(decision) != r.Decision.Statement {
		return Agreement{}, errors.New("the decision differs from the one in the log")
	}
	d, err := attest.ParseDecision(decision)
	if err != nil {
		return Agreement{}, err
	}
	digests := make([]attest.Digest, len(votes))
	for i, vote := range votes {
		digests[i] = attest.SHA256(vote)
	}
	attest.SortDigests(digests)
	if !slices.Equal(digests, d.Votes) {
		return Agreement{}, fmt.Errorf("the %d votes differ from the %d votes that the decision names", len(votes), len(d.Votes))
	}

	var agreeing []*policy.Rebuilder
	dissenting := map[string]bool{} // by operator
	for _, payload := range votes {
		vote, err := attest.ParseRebuild(payload)
		if err != nil {
			return Agreement{}, err
		}
		rebuilder, err := r.Policy.Rebuilder(vote.Rebuilder)
		if err != nil {
			return Agreement{}, err
		}
		switch {
		case vote.Outcome != attest.Built:
			// A report of a failed build is not a vote.
		case vote.Set != d.Set:
			dissenting[rebuilder.Operator] = true
		// A vote counts only if the rebuilder's key had not expired by the decision.
		case d.Decided < rebuilder.ValidUntil:
			agreeing = append(agreeing, rebuilder)
		}
	}
	a := Agreement{Threshold: d.Threshold}
	for _, rebuilder := range agreeing {
		// The votes of an operator who also voted for other artifacts did not count.
		if !dissenting[rebuilder.Operator] {
			a.Rebuilders = append(a.Rebuilders, rebuilder.Key.Name())
		}
	}
	return a, nil
}

// StolenVote returns the stolen rebuilder key without whose vote the given file would have
// lacked a quorum in suites. It returns nil if no release of the file needed such a key, or
// if another release has confirmed the file, needed no stolen key, and is not withdrawn.
//
// agreements holds the results of [ReadAgreement], by the digest of the decision. If the
// result depends on releases that are missing from it, StolenVote returns those releases as
// unread, and no key.
func (h History) StolenVote(suites []string, name string, sha256 attest.Digest, agreements map[attest.Digest]Agreement) (stolen *Theft, unread []translog.Release) {
	newest := h.InForce()
	for _, r := range h.decidingIn(suites, name, sha256) {
		agreement, known := agreements[r.Decision.Statement]
		if !known && hasStolenRebuilder(newest, r) {
			unread = append(unread, r)
			continue
		}
		// If the agreement is unknown here, no rebuilder of the suite has a stolen key, and
		// the zero Agreement makes NeededKey check only the other parties.
		cause := Parties{
			Policy: &r.Policy.Policy, Entry: r.Decision.Index, Publisher: r.Publisher, Signer: r.Decision.Signer,
			Threshold: agreement.Threshold, Agreeing: agreement.Rebuilders,
		}.NeededKey(&newest.Policy)
		// One sound release is enough to confirm the file.
		if cause == nil && !r.Withdrawn {
			return nil, nil
		}
		// Only a rebuilder's key is reported. A release that needed another stolen key merely
		// fails to confirm the file.
		if cause != nil && cause.BreaksQuorum() {
			stolen = cause
		}
	}
	if len(unread) > 0 {
		return nil, unread
	}
	return stolen, nil
}

// decidingIn returns the releases in suites whose decisions contain the file with this name
// and digest.
func (h History) decidingIn(suites []string, name string, sha256 attest.Digest) []translog.Release {
	var all []translog.Release
	for _, suite := range suites {
		decided, ok := h.DecidedFile(suite, name)
		if ok && decided == sha256 {
			releases, _ := h.Deciding(suite, name)
			all = append(all, releases...)
		}
	}
	return all
}

// hasStolenRebuilder reports whether a rebuilder of a release's suite had a key that was already stolen
// at the release's decision.
func hasStolenRebuilder(newest *policy.Version, r translog.Release) bool {
	suite, err := r.Policy.Suite(r.Suite)
	if err != nil {
		return true // Let the caller check the votes.
	}
	return slices.ContainsFunc(r.Policy.Rebuilders, func(rebuilder policy.Rebuilder) bool {
		_, stolen := newest.StolenAt(rebuilder.Key, r.Decision.Index)
		return stolen && slices.Contains(suite.Rebuilders, rebuilder.Key.Name())
	})
}
