//go:build e2e

package sequences_test

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// This part of the model follows docs/design/release.md and docs/design/states.md.

// attempt has the votes that count for a release. At most one operator differs in an attempt.
type attempt struct {
	answers        [operators]answer
	quorumKeys     []key // that agreed when the release was signed
	takesLateVotes bool
}

type answer int

const (
	silent answer = iota
	agrees
	differs
)

func (a attempt) count(wanted answer) (n int) {
	for _, given := range a.answers {
		if given == wanted {
			n++
		}
	}
	return n
}

func (a attempt) isHeld() bool { return a.count(agrees) >= quorum && a.count(differs) > 0 }

// withVotes returns the release as it is once the votes of a step are counted.
func (r release) withVotes(s step) release {
	for _, operator := range s.operators {
		r.answers[operator] = s.answer()
	}
	return r
}

// ballot is a vote in any attempt, whether it came in time or late.
type ballot struct {
	operator  int
	request   request
	answer    answer
	isCertain bool // false if the coordinator may not have taken the vote
}

// contradicts reports whether the ballot is about the same source and version as a request, but for other files.
func (b ballot) contradicts(q request) bool {
	if b.request.source != q.source || b.request.version != q.version {
		return false
	}
	return b.answer == differs || b.request.qualified != q.qualified || !slices.Equal(b.request.files, q.files)
}

// unansweredDissent returns the earlier ballots against a release whose operators have not voted in this attempt.
func (m *model) unansweredDissent(r release) (ballots []ballot) {
	for _, b := range m.ballots {
		if b.contradicts(r.request) && r.answers[b.operator] == silent {
			ballots = append(ballots, b)
		}
	}
	return ballots
}

func (m *model) judgeVotes(r release) judgement {
	if r.withdrawn {
		return refusal("the release is withdrawn")
	}
	if r.paused {
		return refusal("a restore has paused the release")
	}
	if m.contradictsClaim(r.request) && r.count(agrees)+r.count(differs) >= quorum {
		return refusal("the builds contradict the claim")
	}
	if r.count(agrees) < quorum {
		return judgement{wait, "too few operators agree"}
	}
	if r.isHeld() {
		return judgement{wait, "dissent holds the release"}
	}
	dissent := m.unansweredDissent(r)
	for _, b := range dissent {
		if b.isCertain {
			return judgement{wait, fmt.Sprintf("operator %d has built other files before", b.operator)}
		}
	}
	if len(dissent) > 0 {
		return notPromised
	}
	return m.judgeAgreedFiles(r.files)
}

// judgeAtDeadline judges r at its deadline, when it no longer waits for an earlier
// dissenter.
func (m *model) judgeAtDeadline(r release) judgement {
	if r.count(agrees) < quorum || r.isHeld() {
		return judgement{wait, "the next attempt begins"}
	}
	return m.judgeAgreedFiles(r.files)
}

func (m *model) judgeAgreedFiles(files []file) judgement {
	for _, f := range files {
		if first, taken := m.names[f.name]; taken && first != f {
			return refusal("the name was signed as %v", first)
		}
	}
	j := m.judgeFiles(files, policy.UseArtifacts)
	if j.verdict == sign && slices.ContainsFunc(files, m.isNamePerhapsTaken) {
		return notPromised
	}
	return j
}

func (m *model) isNamePerhapsTaken(f file) bool {
	for other := range m.perhapsDecided {
		if other.name == f.name && other != f && m.names[f.name] != f {
			return true
		}
	}
	return false
}

func (m *model) vote(s step, result verdict) {
	r := m.releases[s.release]
	m.keepBallots(s, r.takesVotes())
	if !r.takesVotes() {
		return
	}
	r = r.withVotes(s)
	for _, operator := range s.operators {
		r.builtBy[operator] = key{}
		if s.answer() == agrees {
			r.builtBy[operator] = m.rebuilderKeys[operator]
		}
	}
	m.releases[s.release] = m.conclude(r, result)
}

// voteLate records a late vote, which does not affect the signature. In particular, it
// cannot replace a stolen key's vote.
func (m *model) voteLate(s step) {
	m.keepBallots(s, true)
	m.releases[s.release] = m.releases[s.release].withVotes(s)
}

func (m *model) keepBallots(s step, isCertain bool) {
	for _, operator := range s.operators {
		m.ballots = append(m.ballots, ballot{operator, m.releases[s.release].request, s.answer(), isCertain})
	}
}

func (m *model) passDeadline(number int, result verdict) {
	r := m.releases[number]
	if result == wait {
		m.endAttempt(&r)
	}
	m.releases[number] = m.conclude(r, result)
}

// conclude returns r updated for result, and records the signed files in the model.
func (m *model) conclude(r release, result verdict) release {
	if result == refuse {
		r.withdrawn = true // its publisher gives up
		for _, f := range r.files {
			if m.revoked[policy.UseArtifacts] {
				m.perhapsDecided[f] = true
			}
		}
	}
	if result != sign {
		return r
	}
	r.signed = true
	r.takesLateVotes = true
	for operator, given := range r.answers {
		if given == agrees {
			r.quorumKeys = append(r.quorumKeys, m.rebuilderKeys[operator])
		}
	}
	for _, f := range r.files {
		m.names[f.name] = f
		m.signed[policy.UseArtifacts] = append(m.signed[policy.UseArtifacts], f)
	}
	return r
}

// endAttempt is the effect of a deadline, and of every new policy. The next attempt needs votes of its
// own, but the rebuilders keep their results, and the ballots stay.
func (m *model) endAttempt(r *release) {
	r.takesLateVotes = false
	if !r.signed {
		r.attempt = attempt{}
	}
}

// neededStolenKey reports whether a signed release has too few votes without the stolen keys.
func (m *model) neededStolenKey(r release) bool {
	honest := 0
	for _, k := range r.quorumKeys {
		if !m.stolen[k] {
			honest++
		}
	}
	return honest < quorum
}
