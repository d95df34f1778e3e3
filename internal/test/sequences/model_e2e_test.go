//go:build e2e

package sequences_test

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// model says what may be signed. It states the manual's promises, and uses no code of the product.
// It knows nothing of signers, because every signer must give the same answer.
type model struct {
	ledger

	backup *ledger // nil if the present log has no backup

	// No restore undoes these facts.
	names   map[string]file       // the content that each name was signed with
	stolen  map[voter]bool        // keys of rebuilders
	keys    [operators]voter      // that the policy has now
	revoked map[policy.Use]bool   // the certificates that the policy has now
	signed  map[policy.Use][]file // by those certificates
	// A release whose certificate is revoked may get a decision, but no signature. Its names are then
	// taken, but no evidence carries them over a restore.
	perhapsDecided map[file]bool
}

// ledger is what the coordinator's database knows. A restore puts it back to an earlier state.
type ledger struct {
	releases map[int]release // by the number of the step that submitted them
	files    map[file]standing
}

func (l ledger) clone() ledger { return ledger{maps.Clone(l.releases), maps.Clone(l.files)} }

// file stands for a content. All spellings of a name are one name to the model.
type file struct {
	name    string
	variant string
}

func (f file) String() string { return f.name + "/" + f.variant }

// standing says whether a file is withdrawn.
type standing int

const (
	neverWithdrawn standing = iota
	withdrawn
	lifted
	// A restore loses lifts. So a lifted file is withdrawn again if some signer has the withdrawal
	// without the lift. The manual promises nothing until the admins withdraw or lift the file again.
	uncertain
)

type release struct {
	version   int
	files     []file
	qualified bool // the names have the spelling of the Git back-end's rules 2

	votes     []voter
	signed    bool
	withdrawn bool
	paused    bool

	// The backup had the release open, and only the signers knew of its withdrawal. The planner has rebuilders vote for it.
	isWithdrawnOnlyInLostLog bool
}

// isOpen reports whether the release may still be signed, at the latest after it is resumed.
func (r release) isOpen() bool { return !r.signed && !r.withdrawn }

// The suite requires the votes of two of its three operators.
const (
	operators = 3
	quorum    = 2
)

// voter is one of the keys that an operator's rebuilder has had.
type voter struct{ operator, generation int }

// verdict is what must follow from a request.
type verdict string

const (
	sign    verdict = "is signed"
	refuse  verdict = "is refused"
	wait    verdict = "waits for more votes"
	unknown verdict = "has no promised result" // no plan has such a step
)

func newModel() *model {
	m := &model{
		ledger: ledger{releases: map[int]release{}, files: map[file]standing{}},
		names:  map[string]file{}, stolen: map[voter]bool{}, revoked: map[policy.Use]bool{}, signed: map[policy.Use][]file{},
		perhapsDecided: map[file]bool{},
	}
	for operator := range m.keys {
		m.keys[operator] = voter{operator: operator}
	}
	return m
}

// judge returns the verdict on a step that requests a signature, with the reason for a refusal.
// For other steps the verdict is empty.
func (m *model) judge(s step) (verdict, string) {
	switch s.kind {
	case vote:
		return m.judgeRelease(m.releases[s.release], len(s.operators))
	case index:
		return m.judgeIndex(s.files)
	case approve:
		return m.judgeApproval(s.files[0], s.approvers)
	default:
		return "", ""
	}
}

func (m *model) judgeRelease(r release, newVotes int) (verdict, string) {
	if r.withdrawn {
		return refuse, "the release is withdrawn"
	}
	if r.paused {
		return refuse, "a restore has paused the release"
	}
	if len(r.votes)+newVotes < quorum {
		return wait, ""
	}
	for _, f := range r.files {
		if first, taken := m.names[f.name]; taken && first != f {
			return refuse, fmt.Sprintf("the name was signed as %v", first)
		}
	}
	v, why := m.judgeFiles(r.files, policy.UseArtifacts)
	if v == sign && slices.ContainsFunc(r.files, m.isNamePerhapsTaken) {
		return unknown, ""
	}
	return v, why
}

func (m *model) isNamePerhapsTaken(f file) bool {
	for other := range m.perhapsDecided {
		if other.name == f.name && other != f && m.names[f.name] != f {
			return true
		}
	}
	return false
}

// judgeIndex applies the rule "all".
func (m *model) judgeIndex(packages []file) (verdict, string) {
	isCertain := true
	for _, f := range packages {
		var decided, confirmed, confirmedByLiveRelease bool
		for _, r := range m.releases {
			if !r.signed || !slices.Contains(r.files, f) {
				continue
			}
			decided = true
			if !slices.ContainsFunc(r.votes, func(v voter) bool { return m.stolen[v] }) {
				confirmed = true
				confirmedByLiveRelease = confirmedByLiveRelease || !r.withdrawn
			}
		}
		if !confirmed && m.perhapsDecided[f] {
			return unknown, ""
		}
		if !decided {
			return refuse, fmt.Sprintf("the log has no decision about %v", f)
		}
		if !confirmed {
			return refuse, fmt.Sprintf("the quorum for %v needed a stolen key", f)
		}
		// The manual does not say whether a withdrawn release confirms a file in place of a stolen key.
		if !confirmedByLiveRelease && len(m.stolen) > 0 {
			isCertain = false
		}
	}
	v, why := m.judgeFiles(packages, policy.UseIndex)
	if v == sign && !isCertain {
		return unknown, ""
	}
	return v, why
}

func (m *model) judgeApproval(image file, approvers int) (verdict, string) {
	if approvers < quorum {
		return refuse, "too few approvers agree"
	}
	return m.judgeFiles([]file{image}, policy.UseApproved)
}

// judgeFiles has the rules that hold for every kind of signature.
func (m *model) judgeFiles(files []file, use policy.Use) (verdict, string) {
	// Such a request needs no new signature. It may get the stored signatures, or wait for the next certificate.
	isNew := func(f file) bool { return !slices.Contains(m.signed[use], f) }
	if m.revoked[use] && !slices.ContainsFunc(files, isNew) {
		return unknown, ""
	}
	if m.revoked[use] {
		return refuse, "the certificate is revoked"
	}
	result := sign
	for _, f := range files {
		if m.files[f] == withdrawn {
			return refuse, fmt.Sprintf("%v is withdrawn", f)
		}
		if m.files[f] == uncertain {
			result = unknown
		}
	}
	return result, ""
}

// apply changes the model by a step.
func (m *model) apply(s step) {
	v, _ := m.judge(s)
	switch s.kind {
	case submit:
		m.releases[s.release] = release{version: s.version, files: s.files, qualified: s.qualified}
	case vote:
		m.vote(s, v)
	case approve:
		if v == sign {
			m.signed[policy.UseApproved] = append(m.signed[policy.UseApproved], s.files...)
		}
	case withdrawRelease:
		m.withdrawRelease(s.release)
	case withdrawFile:
		m.files[s.files[0]] = withdrawn
	case lift:
		m.files[s.files[0]] = lifted // and no other file
	case declareStolen:
		operator := s.operators[0]
		m.stolen[m.keys[operator]] = true
		m.keys[operator].generation++
		m.reopen()
	case revoke:
		m.revoked[s.use] = true
	case rotate:
		m.revoked[s.use] = false
		m.signed[s.use] = nil
		m.reopen()
	case editPolicy, addSigner:
		m.reopen()
	case backUp:
		backup := m.clone()
		m.backup = &backup
	case restore, restoreWithoutSigners:
		m.restore(s.kind == restore)
	case resume:
		m.changeReleases(func(r *release) { r.paused = false })
	case index, stopSigner, startSigner:
	}
}

func (m *model) vote(s step, v verdict) {
	r := m.releases[s.release]
	if r.withdrawn || r.paused {
		return
	}
	r.votes = slices.Clone(r.votes) // the backup shares the list
	for _, operator := range s.operators {
		r.votes = append(r.votes, m.keys[operator])
	}
	r.signed = v == sign
	r.withdrawn = v == refuse // its publisher gives up
	m.releases[s.release] = r
	for _, f := range r.files {
		if r.signed {
			m.names[f.name] = f
			m.signed[policy.UseArtifacts] = append(m.signed[policy.UseArtifacts], f)
		}
		if v == refuse && m.revoked[policy.UseArtifacts] {
			m.perhapsDecided[f] = true
		}
	}
}

// withdrawRelease also withdraws the files, if the release has a decision about them.
func (m *model) withdrawRelease(number int) {
	r := m.releases[number]
	r.withdrawn = true
	m.releases[number] = r
	if !r.signed {
		return
	}
	for _, f := range r.files {
		m.files[f] = withdrawn
	}
}

// reopen is the effect of every new policy: unfinished releases are built again.
func (m *model) reopen() {
	m.changeReleases(func(r *release) {
		if !r.signed {
			r.votes = nil
		}
	})
}

func (m *model) changeReleases(change func(*release)) {
	for number, r := range m.releases {
		change(&r)
		m.releases[number] = r
	}
}

// restore puts back the backup. The names stay taken, because the operator gives the evidence or the
// signers know them. A withdrawal after the backup stays only if a signer survives.
func (m *model) restore(signersSurvive bool) {
	lost := m.ledger
	m.ledger = *m.backup
	m.backup = nil
	m.reopen()
	m.changeReleases(func(r *release) { r.paused = r.isOpen() })
	if !signersSurvive {
		return
	}
	for number, r := range m.releases {
		r.isWithdrawnOnlyInLostLog = !r.signed && !r.withdrawn && lost.releases[number].withdrawn
		r.withdrawn = lost.releases[number].withdrawn
		m.releases[number] = r
	}
	for f, last := range lost.files {
		if last == withdrawn {
			m.files[f] = withdrawn
		} else if m.files[f] != withdrawn {
			m.files[f] = uncertain
		}
	}
}
