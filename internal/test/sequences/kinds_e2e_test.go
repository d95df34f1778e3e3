//go:build e2e

package sequences_test

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
)

// kind is the type of a step.
type kind string

const (
	submit       kind = "submit"
	submitAgain  kind = "submit an expired request again"
	vote         kind = "vote"
	voteAgain    kind = "vote with the results of an earlier attempt"
	dissent      kind = "dissent"
	voteLate     kind = "vote late"
	dissentLate  kind = "dissent late"
	passDeadline kind = "pass the deadline"

	index        kind = "index"
	exempt       kind = "exempt"
	endExemption kind = "end an exemption early"
	passTime     kind = "let the short exemptions run out"
	approve      kind = "approve"

	withdrawRelease kind = "withdraw a release"
	withdrawFile    kind = "withdraw a file"
	lift            kind = "lift"
	revoke          kind = "revoke"

	editPolicy            kind = "edit the policy"
	rotate                kind = "rotate"
	stealRebuilderKey     kind = "declare a rebuilder's key stolen"
	stealAdminKey         kind = "declare an admin's key stolen"
	replacePublisherKey   kind = "replace the publisher's key"
	switchConfirmedBuilds kind = "switch confirmed builds"

	backUp                kind = "back up"
	restore               kind = "restore"
	restoreWithoutSigners kind = "restore with evidence, and without the signers' state"
	resume                kind = "resume"
	stopSigner            kind = "stop a signer"
	startSigner           kind = "start the stopped signer"
	addSigner             kind = "add a signer in place of the stopped signer"
)

// step is one action of a test sequence. Only the fields that its kind needs are set.
type step struct {
	kind      kind
	release   int
	request   request
	operators []int
	file      file
	entries   []entry
	subject   subject
	isShort   bool
	admin     int // 1 or 2; the admin 0 signs everything
	approvers int
	use       policy.Use
	signer    int // 1 or 2
}

// answer returns how the operators of s vote.
func (s step) answer() answer {
	if s.kind == dissent || s.kind == dissentLate {
		return differs
	}
	return agrees
}

func (s step) String() string {
	words := []string{string(s.kind)}
	add := func(isSet bool, format string, value any) {
		if isSet {
			words = append(words, fmt.Sprintf(format, value))
		}
	}
	add(s.release > 0, "release %d", s.release)
	add(s.request.files != nil, "%v", s.request.files)
	add(s.request.qualified, "%s", "under its qualified name")
	add(s.request.claim != noClaim, "%s", s.request.claim)
	add(s.request.urgent, "%s", "urgently")
	add(s.operators != nil, "operators %v", s.operators)
	add(s.file != file{}, "%v", s.file)
	add(s.entries != nil, "%v", s.entries)
	add(s.subject != subject{}, "%v", s.subject)
	add(s.isShort, "%s", "for a short time")
	add(s.admin > 0, "admin %d", s.admin)
	add(s.approvers > 0, "%d approvers", s.approvers)
	add(s.use != "", "certificate for %s", s.use)
	add(s.signer > 0, "signer %d", s.signer)
	return strings.Join(words, ", ")
}
