//go:build e2e

package sequences_test

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// model predicts what may be signed. It encodes the manual's guarantees, and uses no code
// of the product. It does not model individual signers, because every signer must give the
// same answer.
type model struct {
	ledger

	backup *ledger // nil if the present log has no backup

	// No restore undoes the newest policy.
	rebuilderKeys   [operators]key
	adminKeys       [admins]key
	publisherKey    key
	stolen          map[key]bool
	confirmedBuilds bool

	// No restore undoes these facts either.
	names   map[string]file       // the content that each name was signed with
	revoked map[policy.Use]bool   // the certificates that the policy has now
	signed  map[policy.Use][]file // by those certificates
	// A release whose certificate is revoked may get a decision, but no signature. Its names are then
	// taken, but no evidence carries them over a restore.
	perhapsDecided map[file]bool
}

// ledger models the state of the coordinator's database. A restore resets it to an earlier
// state.
type ledger struct {
	releases   map[int]release // by the number of the step that submitted them
	files      map[file]withdrawalState
	ballots    []ballot
	exemptions []exemption // the oldest comes first
	repository repository

	lostWithdrawals []file // files whose withdrawal may be missing from the log after a restore
}

func (l ledger) clone() ledger {
	return ledger{
		releases:   maps.Clone(l.releases),
		files:      maps.Clone(l.files),
		ballots:    slices.Clone(l.ballots),
		exemptions: slices.Clone(l.exemptions),
		repository: l.repository.clone(),

		lostWithdrawals: slices.Clone(l.lostWithdrawals),
	}
}

// file identifies a file's content. The model treats all spellings of a name as one name.
type file struct {
	name    string
	variant string
}

func (f file) String() string { return f.name + "/" + f.variant }

// withdrawalState records whether a file is withdrawn. In these tests, only admins
// withdraw.
type withdrawalState int

const (
	neverWithdrawn withdrawalState = iota
	withdrawn
	lifted
	// A restore loses lifts. So a lifted file is withdrawn again if some signer has the withdrawal
	// without the lift. The manual promises nothing until the admins withdraw or lift the file again.
	uncertain
)

// The suite requires the votes of two of its three operators, and tolerates no dissent.
// Two of three admins must sign a policy or an exemption, and two of three approvers an approval.
const (
	operators = 3
	admins    = 3
	quorum    = 2
)

// key is one of the keys that a party has had.
type key struct {
	role       string
	party      int
	generation int
}

// verdict is the outcome that the model requires for a request.
type verdict string

const (
	sign   verdict = "is signed"
	refuse verdict = "is refused"
	wait   verdict = "waits"
	// The test takes such a step only if it requests an index. The model then follows the product.
	unknown verdict = "has no promised result"
)

// judgement is a verdict with its reason.
type judgement struct {
	verdict verdict
	why     string
}

var (
	allowed     = judgement{verdict: sign}
	notPromised = judgement{verdict: unknown}
)

func refusal(format string, args ...any) judgement {
	return judgement{refuse, fmt.Sprintf(format, args...)}
}

// strictest combines the judgements on the parts of one request.
func strictest(parts ...judgement) judgement {
	result := allowed
	for _, part := range parts {
		if part.verdict == refuse {
			return part
		}
		if part.verdict == unknown {
			result = part
		}
	}
	return result
}

func newModel() *model {
	m := &model{
		ledger: ledger{releases: map[int]release{}, files: map[file]withdrawalState{}, repository: newRepository()},
		names:  map[string]file{}, stolen: map[key]bool{}, revoked: map[policy.Use]bool{}, signed: map[policy.Use][]file{},
		perhapsDecided: map[file]bool{},
	}
	for operator := range m.rebuilderKeys {
		m.rebuilderKeys[operator] = key{role: "rebuilder", party: operator}
	}
	for admin := range m.adminKeys {
		m.adminKeys[admin] = key{role: "admin", party: admin}
	}
	return m
}

// judge returns the judgement on a step that can be refused or can lead to a signature.
// For other steps the judgement is empty.
func (m *model) judge(s step) judgement {
	switch s.kind {
	case submit:
		return m.judgeRequest(s.request)
	case vote, voteAgain, dissent:
		return m.judgeVotes(m.releases[s.release].withVotes(s))
	case passDeadline:
		return m.judgeAtDeadline(m.releases[s.release])
	case index:
		return m.judgeIndex(s.entries)
	case approve:
		return m.judgeApproval(s.file, s.approvers)
	default:
		return judgement{}
	}
}

func (m *model) judgeApproval(image file, approvers int) judgement {
	if approvers < quorum {
		return refusal("too few approvers agree")
	}
	return m.judgeFiles([]file{image}, policy.UseApproved)
}

// judgeFiles applies the rules that hold for every kind of signature.
func (m *model) judgeFiles(files []file, use policy.Use) judgement {
	// Such a request needs no new signature. It may get the stored signatures, or wait for the next certificate.
	isNew := func(f file) bool { return !slices.Contains(m.signed[use], f) }
	if m.revoked[use] && !slices.ContainsFunc(files, isNew) {
		return notPromised
	}
	if m.revoked[use] {
		return refusal("the certificate is revoked")
	}
	result := allowed
	for _, f := range files {
		if m.files[f] == withdrawn {
			return refusal("%v is withdrawn", f)
		}
		if m.files[f] == uncertain {
			result = notPromised
		}
	}
	return result
}

// apply changes the model by a step and its result.
func (m *model) apply(s step, result verdict) {
	switch s.kind {
	case submit:
		m.submit(s, result)
	case submitAgain:
		m.submitAgain(s.release)
	case vote, voteAgain, dissent:
		m.vote(s, result)
	case voteLate, dissentLate:
		m.voteLate(s)
	case passDeadline:
		m.passDeadline(s.release, result)
	case index:
		if result == sign {
			m.publish(s.entries)
		}
	case exempt, endExemption:
		m.exempt(s)
	case passTime:
		m.endShortExemptions()
	case approve:
		if result == sign {
			m.signed[policy.UseApproved] = append(m.signed[policy.UseApproved], s.file)
		}
	case withdrawRelease:
		m.withdrawRelease(s.release)
	case withdrawFile:
		m.files[s.file] = withdrawn
	case lift:
		m.files[s.file] = lifted // and no other file
	case revoke:
		m.revoked[s.use] = true
	case editPolicy, addSigner, rotate, stealRebuilderKey, stealAdminKey, replacePublisherKey, switchConfirmedBuilds:
		m.changePolicy(s)
	case backUp:
		backup := m.clone()
		m.backup = &backup
	case restore, restoreWithoutSigners:
		m.restore(s.kind == restore)
	case resume:
		m.changeReleases(func(r *release) { r.paused = false })
	case stopSigner, startSigner:
	}
	m.admitReleases()
}

func (m *model) changePolicy(s step) {
	switch s.kind {
	case rotate:
		m.revoked[s.use] = false
		m.signed[s.use] = nil
	case stealAdminKey:
		m.declareStolen(&m.adminKeys[s.admin])
	case stealRebuilderKey:
		m.declareStolen(&m.rebuilderKeys[s.operators[0]])
	case replacePublisherKey:
		m.publisherKey.generation++
	case switchConfirmedBuilds:
		m.confirmedBuilds = !m.confirmedBuilds
	default:
	}
	m.changeReleases(m.endAttempt)
}

// declareStolen marks the key k as stolen from the start, and replaces it with the party's
// next key.
func (m *model) declareStolen(k *key) {
	m.stolen[*k] = true
	k.generation++
}

// restore puts back the backup. The names stay taken, because the operator gives the evidence or the
// signers know them. A withdrawal after the backup stays only if a signer survives.
func (m *model) restore(signersSurvive bool) {
	lost := m.ledger
	m.ledger = *m.backup
	m.backup = nil
	m.keepExemptionsEnded(lost.exemptions)
	m.changeReleases(m.endAttempt)
	m.changeReleases(func(r *release) { r.paused = r.isOpen() })
	if !signersSurvive {
		return
	}
	for number, r := range m.releases {
		r.isWithdrawnOnlyInLostLog = r.isOpen() && lost.releases[number].withdrawn
		r.withdrawn = lost.releases[number].withdrawn
		m.releases[number] = r
	}
	for f, last := range lost.files {
		m.lostWithdrawals = append(m.lostWithdrawals, f)
		if last == withdrawn {
			m.files[f] = withdrawn
		} else if m.files[f] != withdrawn {
			m.files[f] = uncertain
		}
	}
}
