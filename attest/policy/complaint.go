package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// ErrUnjustified is wrapped by the errors of [Dispute.Judge].
var ErrUnjustified = errors.New("complaint is not justified")

func unjustified(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrUnjustified, fmt.Errorf(format, args...))
}

// Dispute is a complaint together with the envelopes needed to judge it. In a complaint, a
// rebuilder asserts that a decision left out its statement, although the coordinator had
// signed a receipt for that statement. The caller need not verify the envelopes;
// [Dispute.Judge] does.
type Dispute struct {
	// Policy is the policy under which the release was opened. Newest is the newest known
	// policy, or nil. It is needed if the rebuilder or the coordinator has changed its key
	// since the opening.
	Policy, Newest *Version
	// Opening, Request and Decision are the release's envelopes from the log. The opening
	// is the statement with which the coordinator started the release.
	Opening, Request, Decision *attest.Envelope
	// Complaint, Receipt and Statement are the envelopes that the rebuilder presents.
	Complaint, Receipt, Statement *attest.Envelope
	// Listed holds the statements that the decision lists, as far as the caller has them. A
	// decision lists at most [MaxListed] statements per rebuilder. If Listed has that many
	// from the complaining rebuilder, the complaint is rejected, even if the omitted
	// statement should have taken precedence over them.
	Listed []*attest.Envelope
}

// Judge verifies the complaint, and returns it if it is justified. That requires all of
// the following:
//
//   - A coordinator signed a receipt that it counted the rebuilder's statement (a vote or
//     a failure report) about the release.
//   - The release's decision does not list that statement.
//   - The policy does not exclude the statement.
//   - d.Listed does not show that the decision lists [MaxListed] statements of that
//     rebuilder.
//
// Otherwise the error wraps [ErrUnjustified] and gives the reason.
//
// If d.Listed is complete, a justified complaint proves that a counted statement was
// missing when the decision was made. It does not show whether the coordinator or the
// signer lost the statement, whether that was deliberate, or whether the statement would
// have changed the decision.
func (d Dispute) Judge() (attest.Complaint, error) {
	c, err := openWithEitherPolicy(d, d.Complaint, attest.OpenComplaint, (*Policy).RebuilderKey)
	if err != nil {
		return attest.Complaint{}, unjustified("%w", err)
	}
	releaseCase, err := d.verifiedCase()
	if err != nil {
		return attest.Complaint{}, unjustified("%w", err)
	}
	statement, err := d.countedStatement(c)
	if err != nil {
		return attest.Complaint{}, unjustified("%w", err)
	}
	decision, err := attest.OpenDecision(d.Decision, d.Policy.SignerKey)
	if err != nil {
		return attest.Complaint{}, unjustified("%w", err)
	}
	for _, named := range []struct {
		by      string
		release attest.Digest
	}{{"complaint", c.Release}, {"statement", statement.Release}, {"decision", decision.Release}} {
		if named.release != releaseCase.Release {
			return attest.Complaint{}, unjustified("the %s is about release %s, not about %s", named.by, named.release.Short(), releaseCase.Release.Short())
		}
	}
	if digest := d.Decision.Digest(); c.Decision != digest {
		return attest.Complaint{}, unjustified("it is about decision %s, the release's is %s", c.Decision.Short(), digest.Short())
	}
	if slices.Contains(decision.Votes, c.Statement) {
		return attest.Complaint{}, unjustified("the decision lists the statement")
	}
	if reason := releaseCase.reasonToOmit(statement, decision); reason != "" {
		return attest.Complaint{}, unjustified("the signer had to leave the statement out: %s", reason)
	}
	if d.isListFull(c.Rebuilder, decision) {
		return attest.Complaint{}, unjustified("the decision lists %d statements of this rebuilder, as many as it may", MaxListed)
	}
	return c, nil
}

// openWithEitherPolicy verifies and parses e by calling open. The function key returns a
// party's signing key from a policy. The release's policy is tried first, and then the
// newest policy. If both fail, the result has the last error.
func openWithEitherPolicy[S any](d Dispute, e *attest.Envelope, open func(*attest.Envelope, attest.Keys) (S, error),
	key func(*Policy, string) (attest.VerifierKey, error),
) (S, error) {
	var opened S
	err := errors.New("the policy of the release is not known")
	for _, v := range []*Version{d.Policy, d.Newest} {
		if v == nil {
			continue
		}
		opened, err = open(e, func(name string) (attest.VerifierKey, error) { return key(&v.Policy, name) })
		if err == nil {
			return opened, nil
		}
	}
	return opened, err
}

// verifiedCase verifies the release's opening and request, and returns them as a case
// without votes.
func (d Dispute) verifiedCase() (*Case, error) {
	if d.Policy == nil {
		return nil, errors.New("the policy of the release is not known")
	}
	opening, err := attest.OpenOpening(d.Opening, d.Policy.CoordinatorKey)
	if err != nil {
		return nil, err
	}
	c := &Case{Policy: d.Policy, Opening: opening, Release: d.Opening.Digest(), RequestDigest: opening.Request}
	if opening.Policy != d.Policy.Digest {
		return nil, fmt.Errorf("the release was opened under another policy than %d", d.Policy.Serial)
	}
	if d.Request == nil || d.Request.Digest() != opening.Request {
		return nil, errors.New("the request is not the one that the opening names")
	}
	c.Request, err = attest.ParseRequest(d.Request.Payload) // authenticated by its digest in the opening
	return c, err
}

// countedStatement verifies the statement and the receipt that complaint c names. It
// returns the statement, and an error unless the receipt lists it as counted.
func (d Dispute) countedStatement(c attest.Complaint) (Vote, error) {
	statement, err := attest.OpenRebuild(d.Statement, d.Policy.RebuilderKey)
	if err != nil {
		return Vote{}, err
	}
	receipt, err := openWithEitherPolicy(d, d.Receipt, attest.OpenReceipt, (*Policy).CoordinatorKey)
	if err != nil {
		return Vote{}, err
	}
	v := Vote{Rebuild: statement, Statement: d.Statement.Digest()}
	switch {
	case v.Statement != c.Statement:
		return v, fmt.Errorf("it is about statement %s, but statement %s is attached", c.Statement.Short(), v.Statement.Short())
	case d.Receipt.Digest() != c.Receipt:
		return v, fmt.Errorf("it names receipt %s, but receipt %s is attached", c.Receipt.Short(), d.Receipt.Digest().Short())
	case statement.Rebuilder != c.Rebuilder:
		return v, fmt.Errorf("the statement is of rebuilder %q, the complaint of %q", statement.Rebuilder, c.Rebuilder)
	case receipt.Rebuilder != c.Rebuilder:
		return v, fmt.Errorf("the receipt is for rebuilder %q, the complaint of %q", receipt.Rebuilder, c.Rebuilder)
	case slices.Contains(receipt.Late, c.Statement):
		return v, errors.New("the receipt says that the statement came late, after the votes were closed")
	case !slices.Contains(receipt.Counted, c.Statement):
		return v, errors.New("the receipt does not name the statement")
	}
	return v, nil
}

// reasonToOmit returns the reason why the policy excludes statement v from decision d, or
// "" if it does not.
func (c *Case) reasonToOmit(v Vote, d attest.Decision) string {
	suite, err := c.Policy.Suite(c.Request.Suite)
	if err != nil {
		return err.Error()
	}
	// Run a tally of v alone, as of the decision's time. addStatement and listAccepted
	// record in t.ignored why they leave a statement out. listAccepted needs the set of
	// files that was decided, because it omits a vote for that set under an expired key.
	t := newTally(c, suite, d.Decided, c.Opening.Opened)
	t.addStatement(&v)
	t.candidate = d.Set
	t.listAccepted()
	return t.ignored[v.Statement]
}

// isListFull reports whether d.Listed proves that decision already lists [MaxListed]
// statements of rebuilder.
func (d Dispute) isListFull(rebuilder string, decision attest.Decision) bool {
	listed := map[attest.Digest]bool{}
	for _, e := range d.Listed {
		s, err := attest.OpenRebuild(e, d.Policy.RebuilderKey)
		if err == nil && s.Rebuilder == rebuilder && slices.Contains(decision.Votes, e.Digest()) {
			listed[e.Digest()] = true
		}
	}
	return len(listed) >= MaxListed
}
