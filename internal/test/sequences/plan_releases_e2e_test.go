//go:build e2e

package sequences_test

import (
	"slices"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

// tool is the source that is released from Git. The name of its file has two spellings.
const tool = evidencetest.Source

// drawSubmit returns a step that submits a package or the tool. The first package may have
// a file that all its versions share.
func (p *planner) drawSubmit() step {
	e := p.drawPackage()
	if p.coin() {
		e = prefer(p, rebuiltEntries(), p.isNextRelease)
	} else if p.coin() {
		e = prefer(p, rebuiltEntries(), func(e entry) bool { return p.differsFromListed(e.file) })
	}
	q := request{source: e.name, version: e.version, files: []file{e.file}}
	if q.source == packages[0] && p.coin() {
		q.files = []file{license, e.file}
	}
	if p.onceIn(5) {
		q = request{source: tool, version: versions[0], files: []file{{"tool.bin", pick(p, []string{"a", "a", "b"})}}, qualified: p.coin()}
	}
	if p.confirmedBuilds != p.onceIn(5) {
		q.claim = pick(p, []claim{trueClaim, trueClaim, trueClaim, partialClaim, partialClaim, falseClaim})
	}
	// The manual does not say whether paused releases count against the quota.
	q.urgent = p.anyRelease(release.isPaused) || p.onceIn(8)
	return step{kind: submit, release: len(p.steps) + 1, request: q}
}

// isNextRelease reports whether e is an unsigned version of the first package. Preferring
// these soon gives that package several versions.
func (p *planner) isNextRelease(e entry) bool {
	_, isTaken := p.names[e.file.name]
	return !isTaken && e.name == packages[0] && e.file.variant == variants[0]
}

// differsFromListed reports whether f is a rebuild of a listed exempt package that does not
// reproduce it.
func (p *planner) differsFromListed(f file) bool {
	return slices.ContainsFunc(p.repository.entries(), func(e entry) bool {
		return e.file.name == f.name && e.file != f && !p.isDecided(e.file)
	})
}

// drawSubmitAgain returns a step that resubmits an expired request. It is possible only if
// the quota has room, because the manual does not say which place the request would get in
// the queue.
func (p *planner) drawSubmitAgain() (step, bool) {
	number := p.drawRelease(func(r release) bool { return r.expired && r.queued && !r.withdrawn && !p.lacksClaim(r.request) })
	return step{kind: submitAgain, release: number}, number > 0 && p.hasRoom() && !p.anyRelease(release.isPaused)
}

// drawRelease returns the number of a suitable release, preferring that of the last step.
// It returns 0 if none is suitable.
func (p *planner) drawRelease(isSuitable func(release) bool) int {
	return prefer(p, p.releasesThat(isSuitable), func(number int) bool { return number == p.lastStep().release })
}

// drawVote returns a voting step. It sometimes chooses a release that a restore has paused,
// or whose withdrawal it has lost, because rebuilders build whatever the coordinator opens.
func (p *planner) drawVote() (step, bool) {
	number := p.drawRelease(func(r release) bool { return r.takesVotes() && !r.isHeld() })
	if stopped := p.releasesThat(func(r release) bool { return r.isPaused() || r.isWithdrawnOnlyInLostLog }); len(stopped) > 0 && p.onceIn(3) {
		number = pick(p, stopped)
		return step{kind: vote, release: number, operators: p.silentOperators(number)}, true
	}
	if number == 0 {
		return step{}, false
	}
	s := p.withEnoughVotes(vote, number, p.silentOperators(number))
	if p.onceIn(5) {
		s.operators = s.operators[:1+len(s.operators)/3]
	}
	return s, true
}

// drawVoteAgain chooses operators that have kept their results. They vote at once, before the others have built anything.
func (p *planner) drawVoteAgain() (step, bool) {
	number := prefer(p, p.releasesThat(release.takesVotes), func(number int) bool { return len(p.operatorsWithResults(number)) >= quorum })
	s := p.withEnoughVotes(voteAgain, number, p.operatorsWithResults(number))
	return s, len(s.operators) > 0
}

func (p *planner) operatorsWithResults(number int) []int {
	hasNoResult := func(operator int) bool { return p.releases[number].builtBy[operator] != p.rebuilderKeys[operator] }
	return slices.DeleteFunc(p.silentOperators(number), hasNoResult)
}

func (p *planner) drawDissent() (step, bool) {
	number := p.drawRelease(func(r release) bool { return r.takesVotes() && r.count(differs) == 0 })
	return step{kind: dissent, release: number, operators: p.silentOperators(number)[:1]}, number > 0
}

func (p *planner) drawLateVote(k kind) (step, bool) {
	number := p.drawRelease(func(r release) bool { return r.takesLateVotes && !r.withdrawn && r.count(silent) > 0 })
	return step{kind: k, release: number, operators: p.silentOperators(number)}, number > 0
}

// withEnoughVotes returns a step in which the candidates vote one after the other, until the release no longer waits.
func (p *planner) withEnoughVotes(k kind, number int, candidates []int) step {
	s := step{kind: k, release: number}
	for _, operator := range candidates {
		s.operators = append(s.operators, operator)
		if v := p.judge(s).verdict; v != wait {
			break
		}
	}
	return s
}

// silentOperators returns the operators that have not voted in a release's attempt, in any order.
func (p *planner) silentOperators(number int) (list []int) {
	first := pick(p, p.rebuilderKeys[:]).party
	for i := range operators {
		operator := (first + i) % operators
		if p.releases[number].answers[operator] == silent {
			list = append(list, operator)
		}
	}
	return list
}
