//go:build e2e

package sequences_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"pgregory.net/rapid"

	"github.com/reprosign/reprosign/attest/policy"
)

// kind is what happens in a step.
type kind string

const (
	submit                kind = "submit"
	vote                  kind = "vote"
	index                 kind = "index"
	approve               kind = "approve"
	withdrawRelease       kind = "withdraw a release"
	withdrawFile          kind = "withdraw a file"
	lift                  kind = "lift"
	declareStolen         kind = "declare stolen"
	revoke                kind = "revoke"
	rotate                kind = "rotate"
	editPolicy            kind = "edit the policy"
	backUp                kind = "back up"
	restore               kind = "restore"
	restoreWithoutSigners kind = "restore with evidence, and without the signers' state"
	resume                kind = "resume"
	stopSigner            kind = "stop a signer"
	startSigner           kind = "start the stopped signer"
	addSigner             kind = "add a signer in place of the stopped signer"
)

// weights say how often a kind is tried.
var weights = map[kind]int{
	submit: 16, vote: 24, index: 12, approve: 4, withdrawRelease: 6, withdrawFile: 2, lift: 8, declareStolen: 2, revoke: 2, rotate: 4,
	editPolicy: 1, backUp: 6, restore: 3, restoreWithoutSigners: 2, resume: 6, stopSigner: 2, startSigner: 2, addSigner: 2,
}

// step has the members that its kind needs.
type step struct {
	kind      kind
	release   int
	version   int
	files     []file
	qualified bool
	operators []int
	approvers int
	use       policy.Use
	signer    int // 1 or 2
}

func (s step) String() string {
	words := []string{string(s.kind)}
	add := func(isSet bool, format string, value any) {
		if isSet {
			words = append(words, fmt.Sprintf(format, value))
		}
	}
	add(s.release > 0, "release %d", s.release)
	add(s.files != nil, "%v", s.files)
	add(s.qualified, "%s", "under its qualified name")
	add(s.operators != nil, "operators %v", s.operators)
	add(s.approvers > 0, "%d approvers", s.approvers)
	add(s.use != "", "certificate for %s", s.use)
	add(s.signer > 0, "signer %d", s.signer)
	return strings.Join(words, ", ")
}

// toolName is the name that a release from Git has in two spellings.
const toolName = "tool.bin"

// There are few files, so that the steps often meet at one of them.
var (
	license  = file{"LICENSE", "a"}
	versions = []int{1, 2, 3}
	variants = []string{"a", "a", "b"}
	images   = []file{{"image-1.iso", "a"}, {"image-2.iso", "a"}}
	uses     = []policy.Use{policy.UseArtifacts, policy.UseIndex, policy.UseApproved}
)

func packageFile(version int, variant string) file {
	return file{fmt.Sprintf("package%[1]d_%[1]d.0_amd64.deb", version), variant}
}

// planner draws steps that are possible in the model's state. No result of the product influences a
// plan, so a seed always gives the same steps.
type planner struct {
	*model

	t       *rapid.T
	steps   []step
	stopped int // the signer that does not run, or 0
}

// plans generates at least so many steps.
func plans(length int) *rapid.Generator[[]step] {
	var kinds []kind
	for _, k := range slices.Sorted(maps.Keys(weights)) {
		kinds = append(kinds, slices.Repeat([]kind{k}, weights[k])...)
	}
	return rapid.Custom(func(t *rapid.T) []step {
		p := &planner{model: newModel(), t: t}
		for len(p.steps) < length {
			if s, isPossible := p.draw(pick(p, kinds)); isPossible {
				p.add(s)
			}
		}
		p.finish()
		return p.steps
	})
}

// pick returns any element, or the zero value if there is none. rapid.SampledFrom would prefer the first.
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

func (p *planner) coin() bool { return rapid.Bool().Draw(p.t, "coin") }

func (p *planner) onceIn(times int) bool { return pick(p, append(make([]bool, times-1), true)) }

// add leaves out a step whose result the manual does not promise.
func (p *planner) add(s step) {
	if v, _ := p.judge(s); v == unknown {
		return
	}
	p.apply(s)
	p.steps = append(p.steps, s)
	switch s.kind {
	case stopSigner:
		p.stopped = s.signer
	case startSigner, addSigner, restore, restoreWithoutSigners:
		p.stopped = 0
	default:
	}
}

// finish removes what makes releases wait, so that all which are allowed must be signed in the end.
func (p *planner) finish() {
	p.add(step{kind: resume})
	if p.revoked[policy.UseArtifacts] {
		p.add(step{kind: rotate, use: policy.UseArtifacts})
	}
	for _, number := range p.releasesThat(release.isOpen) {
		p.add(step{kind: vote, release: number, operators: p.missingVotes(number)})
	}
}

// draw returns a step of a kind, and whether the step is possible now.
func (p *planner) draw(k kind) (step, bool) {
	s := step{kind: k}
	switch k {
	case submit:
		return p.drawSubmit(), true
	case vote:
		return p.drawVote()
	case index:
		s.files = p.drawPackages()
		return s, len(s.files) > 0
	case approve:
		s.files = []file{pick(p, images)}
		s.approvers = pick(p, []int{1, 2, 2, 2, 2})
		return s, true
	case withdrawRelease:
		s.release = pick(p, p.releasesThat(func(r release) bool { return !r.withdrawn }))
		return s, s.release > 0
	case withdrawFile:
		s.files = []file{pick(p, append([]file{license, packageFile(pick(p, versions), "a")}, images...))}
		return s, true
	case lift:
		candidates := p.liftable()
		s.files = []file{pick(p, candidates)}
		return s, len(candidates) > 0
	case declareStolen:
		s.operators = []int{pick(p, p.keys[:]).operator}
		return s, true
	case revoke:
		s.use = pick(p, slices.Concat(uses, []policy.Use{policy.UseArtifacts}))
		s.signer = p.drawRunningSigner()
		return s, !p.revoked[s.use]
	case rotate:
		s.use = pick(p, uses)
		return s, p.revoked[s.use] || p.onceIn(4)
	case backUp:
		return s, p.backup == nil
	case restore, restoreWithoutSigners:
		return s, p.backup != nil
	case resume:
		return s, len(p.releasesThat(func(r release) bool { return r.paused })) > 0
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

// drawSubmit returns a package, with or without a file that all versions share, or a tool.
func (p *planner) drawSubmit() step {
	s := step{kind: submit, release: len(p.steps) + 1, version: pick(p, versions)}
	variant := pick(p, variants)
	switch pick(p, []string{"package", "package with license", "tool"}) {
	case "package":
		s.files = []file{packageFile(s.version, variant)}
	case "package with license":
		s.files = []file{license, packageFile(s.version, variant)}
	default:
		s.version = versions[0]
		s.files = []file{{toolName, variant}}
		s.qualified = p.coin()
	}
	return s
}

// drawVote also chooses releases that a restore has paused, or whose withdrawal it has lost: rebuilders build
// whatever the coordinator opens.
func (p *planner) drawVote() (step, bool) {
	s := step{kind: vote, release: pick(p, p.releasesThat(func(r release) bool { return r.isOpen() && !r.paused }))}
	if p.onceIn(3) {
		s.release = pick(p, p.releasesThat(func(r release) bool { return r.paused || r.isWithdrawnOnlyInLostLog }))
	}
	if s.release == 0 {
		return s, false
	}
	s.operators = p.missingVotes(s.release)
	if r := p.releases[s.release]; r.isOpen() && !r.paused && p.onceIn(4) {
		s.operators = s.operators[:1]
	}
	return s, true
}

// missingVotes returns operators whose votes complete the quorum of a release.
func (p *planner) missingVotes(number int) []int {
	r := p.releases[number]
	if r.withdrawn {
		r.votes = nil
	}
	var missing []int
	for len(r.votes)+len(missing) < quorum {
		key := pick(p, p.keys[:])
		if !slices.Contains(r.votes, key) && !slices.Contains(missing, key.operator) {
			missing = append(missing, key.operator)
		}
	}
	return missing
}

// drawPackages mostly returns packages that were signed at some time.
func (p *planner) drawPackages() (packages []file) {
	for _, version := range versions {
		f := packageFile(version, pick(p, variants))
		signed, isSigned := p.names[f.name]
		if isSigned && p.coin() {
			packages = append(packages, signed)
		} else if p.onceIn(30) {
			packages = append(packages, f)
		}
	}
	return packages
}

func (p *planner) drawRunningSigner() int {
	return pick(p, slices.DeleteFunc([]int{1, 2}, func(signer int) bool { return signer == p.stopped }))
}

func (p *planner) liftable() []file {
	byName := func(a, b file) int { return cmp.Compare(a.String(), b.String()) }
	isFree := func(f file) bool { return p.files[f] == lifted }
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(p.files), byName), isFree)
}

func (p *planner) releasesThat(holds func(release) bool) []int {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.releases)), func(number int) bool { return !holds(p.releases[number]) })
}
