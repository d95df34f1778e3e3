//go:build e2e

package sequences_test

import (
	"cmp"
	"maps"
	"slices"

	"pgregory.net/rapid"

	"github.com/reprosign/reprosign/attest/policy"
)

// weights are the relative frequencies with which the planner tries each kind.
var weights = map[kind]int{
	submit: 16, submitAgain: 6, vote: 20, voteAgain: 4, dissent: 3, voteLate: 3, dissentLate: 3, passDeadline: 2,
	index: 24, exempt: 8, endExemption: 4, passTime: 2, approve: 3,
	withdrawRelease: 4, withdrawFile: 2, lift: 8, stealRebuilderKey: 2, stealAdminKey: 1, revoke: 2, rotate: 8,
	editPolicy: 1, replacePublisherKey: 3, switchConfirmedBuilds: 2,
	backUp: 6, restore: 3, restoreWithoutSigners: 2, resume: 10, stopSigner: 2, startSigner: 4, addSigner: 4,
}

// followUps returns the kinds that the planner prefers after the step last. Most bugs need
// several related steps, which the weights alone would hardly ever produce.
func (p *planner) followUps(last step) []kind {
	switch last.kind {
	case submit:
		if slices.ContainsFunc(last.request.files, p.differsFromListed) {
			return []kind{vote}
		}
		return nil
	case vote, voteAgain:
		if p.releases[last.release].isHeld() {
			return []kind{editPolicy, editPolicy, passDeadline}
		}
		if p.releases[last.release].signed {
			return []kind{index, index, submit}
		}
		return []kind{vote, vote, passDeadline, editPolicy}
	case dissent:
		return []kind{vote}
	case editPolicy, passDeadline:
		return []kind{voteAgain}
	case replacePublisherKey:
		return []kind{submitAgain}
	case exempt, stealAdminKey, stealRebuilderKey:
		return []kind{index}
	case endExemption:
		return []kind{passTime}
	case passTime:
		return []kind{stealAdminKey, index}
	case index:
		if slices.ContainsFunc(last.entries, isMisnamed) {
			return []kind{index}
		}
		if p.hasOlderVersion() && !p.isExempt(subject{file: driver.file}) {
			return []kind{exempt, exempt, index, endExemption}
		}
		return []kind{index, index, index, endExemption, submit}
	default:
		return nil
	}
}

// maxShortSteps is how many steps a short exemption lasts at most. So the real time never reaches its end.
const maxShortSteps = 8

// There are only a few files, so that steps often affect the same file.
var (
	packages = []string{"lib", "kern"}
	versions = []int{1, 2, 3}
	variants = []string{"a", "a", "a", "b"}
	license  = file{"LICENSE", "a"}
	images   = []file{{"image-1.iso", "a"}, {"image-2.iso", "a"}}
	uses     = []policy.Use{policy.UseArtifacts, policy.UseIndex, policy.UseApproved}
)

// planner draws steps that are possible in the model's state. No result of the product influences a
// plan, so a seed always gives the same steps.
type planner struct {
	*model

	t          *rapid.T
	steps      []step
	taken      map[kind]bool
	stopped    int // the signer that does not run, or 0
	timePasses int // the number of steps after which time must pass, or 0
}

// plans returns a generator of plans with at least length steps.
func plans(length int) *rapid.Generator[[]step] {
	var kinds []kind
	for _, k := range slices.Sorted(maps.Keys(weights)) {
		kinds = append(kinds, slices.Repeat([]kind{k}, weights[k])...)
	}
	return rapid.Custom(func(t *rapid.T) []step {
		p := &planner{model: newModel(), t: t, taken: map[kind]bool{}}
		for len(p.steps) < length {
			if s, isPossible := p.draw(p.drawKind(kinds)); isPossible {
				p.add(s)
			}
		}
		p.finish()
		return p.steps
	})
}

func (p *planner) drawKind(kinds []kind) kind {
	if p.timePasses > 0 && len(p.steps) >= p.timePasses {
		return passTime
	}
	sequels := p.followUps(p.lastStep())
	if len(sequels) > 0 && !p.onceIn(4) {
		return pick(p, sequels)
	}
	if p.onceIn(3) { // so that every plan has most of the rare kinds
		return prefer(p, kinds, func(k kind) bool { return !p.taken[k] })
	}
	return pick(p, kinds)
}

func (p *planner) lastStep() (last step) {
	if len(p.steps) == 0 {
		return last
	}
	return p.steps[len(p.steps)-1]
}

// pick returns a random element of list, or the zero value if list is empty.
// rapid.SampledFrom would favor the first.
func pick[E any](p *planner, list []E) (chosen E) {
	if len(list) == 0 {
		return chosen
	}
	number := 0
	for range 12 {
		number *= 2
		if p.coin() {
			number++
		}
	}
	return list[number%len(list)]
}

// prefer returns a random element of list, usually one for which isWanted is true if there
// is any.
func prefer[E any](p *planner, list []E, isWanted func(E) bool) E {
	wanted := slices.DeleteFunc(slices.Clone(list), func(e E) bool { return !isWanted(e) })
	if len(wanted) > 0 && !p.onceIn(5) {
		return pick(p, wanted)
	}
	return pick(p, list)
}

func (p *planner) coin() bool { return rapid.Bool().Draw(p.t, "coin") }

func (p *planner) onceIn(times int) bool { return pick(p, append(make([]bool, times-1), true)) }

// add appends s to the plan and applies it to the model. It skips a step whose result the
// manual does not guarantee, unless the step requests an index. The planner assumes that
// such an index is signed. If it is not, only the verdicts on later indexes change.
func (p *planner) add(s step) {
	result := p.judge(s).verdict
	if result == unknown && s.kind != index {
		return
	}
	if result == unknown {
		result = sign
	}
	p.apply(s, result)
	p.steps = append(p.steps, s)
	p.taken[s.kind] = true
	if s.isShort && p.timePasses == 0 {
		p.timePasses = len(p.steps) + maxShortSteps
	}
	switch s.kind {
	case passTime:
		p.timePasses = 0
	case stopSigner:
		p.stopped = s.signer
	case startSigner, addSigner, restore, restoreWithoutSigners:
		p.stopped = 0
	default:
	}
}

// finish appends steps that unblock waiting releases, so that every allowed release must be
// signed in the end.
func (p *planner) finish() {
	p.add(step{kind: resume})
	if p.revoked[policy.UseArtifacts] {
		p.add(step{kind: rotate, use: policy.UseArtifacts})
	}
	if p.anyRelease(func(r release) bool { return r.isOpen() && r.count(differs) > 0 }) {
		p.add(step{kind: editPolicy})
	}
	for _, number := range p.releasesThat(release.isOpen) {
		if p.releases[number].takesVotes() {
			p.add(p.withEnoughVotes(vote, number, p.silentOperators(number)))
		}
	}
}

// draw returns a step of a kind, and whether the step is possible now.
func (p *planner) draw(k kind) (step, bool) {
	s := step{kind: k}
	switch k {
	case submit:
		return p.drawSubmit(), true
	case submitAgain:
		return p.drawSubmitAgain()
	case vote:
		return p.drawVote()
	case voteAgain:
		return p.drawVoteAgain()
	case dissent:
		return p.drawDissent()
	case voteLate, dissentLate:
		return p.drawLateVote(k)
	case passDeadline:
		s.release = p.drawRelease(release.takesVotes)
		return s, s.release > 0
	case index:
		s.entries = p.drawEntries()
		return s, len(s.entries) > 0
	case exempt:
		return p.drawExemption(), true
	case endExemption:
		return p.drawEnd()
	case passTime:
		return s, p.timePasses > 0
	case approve:
		s.file = pick(p, images)
		s.approvers = pick(p, []int{1, 2, 2, 2, 2})
		return s, true
	case withdrawRelease:
		s.release = pick(p, p.releasesThat(func(r release) bool { return r.signed && !r.withdrawn || r.isOpen() && p.admits(r) }))
		return s, s.release > 0
	case withdrawFile:
		s.file = pick(p, append([]file{license, p.drawPackage().file, pick(p, p.repository.entries()).file}, images...))
		return s, s.file != file{}
	case lift:
		candidates := p.liftable()
		s.file = pick(p, candidates)
		return s, len(candidates) > 0
	case stealRebuilderKey:
		s.operators = []int{pick(p, p.rebuilderKeys[:]).party}
		return s, true
	case stealAdminKey:
		s.admin = prefer(p, p.adminKeys[1:], p.hasLetInListedFile).party
		return s, len(p.exemptions) > 0
	case replacePublisherKey:
		return s, p.anyRelease(release.isQueued) || p.onceIn(6)
	case switchConfirmedBuilds:
		// This policy ends some releases and begins others anew. The manual does not say which the queue sees first.
		return s, !p.anyRelease(release.isQueued) && !p.anyRelease(release.isPaused)
	case revoke:
		s.use = pick(p, slices.Concat(uses, []policy.Use{policy.UseArtifacts}))
		s.signer = p.drawRunningSigner()
		return s, !p.revoked[s.use]
	case rotate:
		s.use = prefer(p, uses, func(use policy.Use) bool { return p.revoked[use] })
		return s, p.revoked[s.use] || p.onceIn(8)
	case backUp:
		return s, p.backup == nil
	case restore, restoreWithoutSigners:
		return s, p.backup != nil
	case resume:
		return s, p.anyRelease(release.isPaused)
	case stopSigner:
		s.signer = p.drawRunningSigner()
		return s, p.stopped == 0
	case startSigner, addSigner:
		s.signer = p.stopped
		return s, p.stopped != 0
	default:
		return s, true
	}
}

func (p *planner) drawPackage() entry {
	return packageEntry(pick(p, packages), pick(p, versions), pick(p, variants))
}

func (p *planner) drawRunningSigner() int {
	return pick(p, slices.DeleteFunc([]int{1, 2}, func(signer int) bool { return signer == p.stopped }))
}

func (p *planner) liftable() []file {
	isFree := func(f file) bool { return p.files[f] == lifted }
	return slices.DeleteFunc(sortedKeys(p.files), isFree)
}

// sortedKeys returns the keys of m in sorted order, so that map iteration cannot change a
// plan.
func sortedKeys[K interface {
	comparable
	String() string
}, V any](m map[K]V) []K {
	return slices.SortedFunc(maps.Keys(m), func(a, b K) int { return cmp.Compare(a.String(), b.String()) })
}
