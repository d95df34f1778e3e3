package translog

import (
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// DiffFollowers describes the first difference in the state of two followers: tree edge,
// policies or index. It returns "" if there is none.
func DiffFollowers(a, b *Follower) string {
	same := cmp.Comparer(func(v, w *policy.Version) bool { return v.Digest == w.Digest })
	if d := cmp.Diff(a.tree.Edges(), b.tree.Edges()); d != "" {
		return d
	}
	if d := cmp.Diff(a.Policies(), b.Policies(), same); d != "" {
		return d
	}
	sameKey := cmp.Comparer(func(k, l attest.VerifierKey) bool { return k.Fingerprint() == l.Fingerprint() })
	return cmp.Diff(a.state, b.state, sameKey, cmp.AllowUnexported(losses{}, lostKey{}, lostWithdrawal{}, spellings{}, decidedPackages{}, packageState{}),
		cmp.AllowUnexported(approvals{}, loggedApproval{}, suitePackage{}, followerState{}, attemptOrder{}, releaseState{}, nameOwner{}, withdrawal{}, history{}, removal{}, indexDecisionState{}), same)
}

// OpenLeaf and MakeLeaf read and write leaves without looking at signatures.
var (
	OpenLeaf = openLeaf
	MakeLeaf = makeLeaf
)
