package monitor

import (
	"cmp"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// subject identifies a decision about a release, a repository index, or a file or tag that
// people approved. Exactly one field is set.
type subject struct {
	Release  attest.Digest `json:"release"`           // the release id
	Index    attest.Digest `json:"index,omitzero"`    // digest of the decision
	Approved attest.Digest `json:"approved,omitzero"` // digest of the decision
}

// cause returns the [Alarm.Cause] for alarms about the decision's evidence.
func (s subject) cause() string { return cmp.Or(s.Approved, s.Index, s.Release).String() }

// decision is the common view of a logged decision about a release, an index or an
// approval.
type decision struct {
	subject

	name string // description for messages
	// statement is the digest of the decision, entry is its index in the log, and at is
	// when it was made.
	statement attest.Digest
	entry     int64
	at        attest.Time
	approval  attest.Digest // digest of the approval; zero for a release or index
	policy    *policy.Version
	evidence  string // path of its evidence in the log's source
	// maySign returns an error unless the decision allows signatures by a certificate.
	maySign func(certificate string) error
}

// decision looks up a decision that the follower has accepted.
func (a *auditor) decision(s subject) (*decision, error) {
	// Only one field of s is set, and a lookup with a zero digest finds nothing.
	if x, known := a.follower.IndexDecision(s.Index); known {
		return a.indexDecision(x)
	}
	if x, known := a.follower.ApprovedDecision(s.Approved); known {
		return a.approvedDecision(x)
	}
	r, known := a.follower.Release(s.Release)
	if !known || r.Decision == nil {
		return nil, fmt.Errorf("the log has no decision about %s", s.cause())
	}
	suite, err := r.Policy.Suite(r.Suite)
	if err != nil {
		return nil, err
	}
	return &decision{
		subject:   s,
		name:      a.describeRelease(s.Release),
		statement: r.Decision.Statement,
		entry:     r.Decision.Index,
		at:        r.Decision.At,
		policy:    r.Policy,
		evidence:  evidencePath("releases", s.Release),
		maySign:   suite.MaySign,
	}, nil
}

// suite returns a policy of the log, and one of its suites.
func (a *auditor) suite(digest attest.Digest, name string) (*policy.Version, *policy.Suite, error) {
	version, known := a.follower.Chain().ByDigest(digest)
	if !known {
		return nil, nil, fmt.Errorf("policy %s is not in the log", digest.Short())
	}
	suite, err := version.Suite(name)
	return version, suite, err
}

// alarm returns an alarm about the decision.
func (d *decision) alarm(kind Kind, format string, args ...any) Alarm {
	a := alarm(kind, d.cause(), format, args...).withEntry(d.entry, d.Release)
	a.Approval = d.approval
	return a
}
