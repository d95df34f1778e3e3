//go:build e2e

package repositories_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var (
	lifeSeed  = flag.Uint64("life.seed", 1, "seed of the steps in the life of a repository")
	lifeSteps = flag.Int("life.steps", 0, "steps in the life of each repository; 0 leaves it to the test")
)

func TestE2ELifeOfARepository(t *testing.T) { liveWithEachTool(t, 5) }

// liveWithEachTool runs random steps on one repository per tool. After each step, a real
// client must install exactly the packages that the model predicts. No step may block the
// repository: the operator can always publish a state that the policy allows. At the end,
// the repository must have all the evidence that reprosign-verify requires.
func liveWithEachTool(t *testing.T, steps int) {
	t.Helper()
	if *lifeSteps != 0 {
		steps = *lifeSteps
	}
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	// Not t.Parallel, which runs as many tests as there are cores. These mostly wait.
	var all sync.WaitGroup
	for i, tool := range repoTools {
		all.Go(func() {
			t.Run(tool.name, func(t *testing.T) {
				l := newRepoFixture(t, tool, programs)
				l.random = rand.New(rand.NewPCG(*lifeSeed, uint64(i)))
				l.runRandomSteps(steps)
				l.installChecked(programs)
			})
		})
	}
	all.Wait()
}

// packageFile is one version of a package, together with its state in the log.
type packageFile struct {
	name    string
	number  int    // its version is 1.number, so that text and versions sort differently
	label   string // if not empty, overrides the version
	path    string
	fields  string        // more lines of its control file or .PKGINFO
	release attest.Digest // zero if nobody rebuilt it

	exempt, exemptionEnded, withdrawn bool
}

func (f *packageFile) version() string {
	if f.label != "" {
		return f.label
	}
	return fmt.Sprintf("1.%d-1", f.number)
}

func (f *packageFile) String() string { return f.name + " " + f.version() }

// listing maps package names to the files that an index lists.
type listing map[string]*packageFile

// model predicts which indexes the signer signs.
type model struct {
	rule   attest.IndexRule
	listed listing // contents of the last signed index
	last   listing // each package's file in the last signed index that had it
	// unknownFloor holds the packages whose floor may be a version that the log does not
	// know. The model cannot predict which versions may follow, so the operator adds no
	// other file of these packages.
	unknownFloor map[string]bool
}

// allows reports whether the next index may list f.
func (m *model) allows(f *packageFile) bool {
	switch last := m.last[f.name]; {
	case f.withdrawn:
		return false
	case f.exempt:
		return true
	case last != nil && f.number < last.number:
		return false
	case !f.release.IsZero() || m.rule == attest.IndexReport:
		return true
	default:
		return m.rule == attest.IndexNew && m.listed[f.name] == f && !f.exemptionEnded
	}
}

// forbidden returns the files in l that prevent it from being signed.
func (m *model) forbidden(l listing) []*packageFile {
	return slices.DeleteFunc(l.sorted(), m.allows)
}

// recordSigned updates the model after an index with listing l was signed.
func (m *model) recordSigned(l listing) {
	for name, before := range m.listed {
		now := l[name]
		isRemoved := now == nil && before.release.IsZero()
		isLowered := now != nil && now.number < before.number && now.release.IsZero()
		m.unknownFloor[name] = m.unknownFloor[name] || isRemoved || isLowered
	}
	m.listed = l
	maps.Copy(m.last, l)
}

func (l listing) sorted() (files []*packageFile) {
	for _, name := range slices.Sorted(maps.Keys(l)) {
		files = append(files, l[name])
	}
	return files
}

// edit is one command of the operator. The zero edit publishes the same packages again.
type edit struct {
	add    *packageFile
	remove []*packageFile
}

// after returns a copy of l with e applied.
func (l listing) after(e edit) listing {
	l = maps.Clone(l)
	for _, f := range e.remove {
		delete(l, f.name)
	}
	if e.add != nil {
		l[e.add.name] = e.add
	}
	return l
}

func pick[T any](l *repoFixture, from ...T) T { return from[l.random.IntN(len(from))] }

func (l *repoFixture) runRandomSteps(length int) {
	steps := []func(){
		l.addRebuilt, l.addRebuilt, l.addRebuilt, l.addUnknown, l.addUnknown, l.addEarlier, l.addEarlier, l.addEarlier,
		l.remove, l.remove, l.addAndTakeBack, l.addExempt, l.addAfterExemption, l.withdraw, l.withdraw,
		l.changePolicy, l.changePolicy, l.interrupt, l.interrupt, l.misdate,
	}
	l.addRebuilt()
	for step := range length {
		l.t.Logf("step %d of seed %d", step, *lifeSeed)
		pick(l, steps...)()
		l.repair()
	}
}

// applyEdit runs the tool's command for e, and compares its exit status and the packages
// that a client then installs with the model. If the model forbids the result, it expects a
// refusal and undoes e.
func (l *repoFixture) applyEdit(e edit) {
	next := l.listed.after(e)
	forbidden := l.forbidden(next)
	l.t.Logf("  add %v, remove %v; rule %s forbids %v", e.add, e.remove, l.rule, forbidden)
	if command := l.tool.command(l, e); len(forbidden) == 0 {
		l.Run(l.t, 0, command...)
		l.recordSigned(next)
	} else {
		l.Run(l.t, l.tool.refused, command...)
		l.tool.undo(l, e)
	}
	l.wantClientMatchesModel()
}

func (l *repoFixture) wantClientMatchesModel() {
	want := map[string]string{}
	for name, f := range l.listed {
		want[name] = f.version()
	}
	if diff := cmp.Diff(want, l.install()); diff != "" {
		l.t.Fatalf("a client installs (-model +client):\n%s", diff)
	}
}

// repair removes the listed files that a withdrawal or a new policy forbids. While they are
// listed, no index can be published.
func (l *repoFixture) repair() {
	forbidden := l.forbidden(l.listed)
	if len(forbidden) == 0 {
		return
	}
	if l.random.IntN(2) == 0 {
		l.addRebuilt()
	}
	forbidden = l.forbidden(l.listed)
	if len(forbidden) > 0 {
		l.applyEdit(edit{remove: forbidden})
	}
}

// newFile builds a package whose version is higher than that of all earlier files.
func (l *repoFixture) newFile() *packageFile {
	f := &packageFile{name: pick(l, "alpha", "beta", "libgamma", "delta+x"), number: len(l.files) + 1}
	for l.unknownFloor[f.name] {
		f.name += "x"
	}
	l.pack(f)
	l.files = append(l.files, f)
	return f
}

func (l *repoFixture) newRebuilt() *packageFile {
	f := l.newFile()
	l.rebuild(f)
	return f
}

// pickUnlisted returns a random recent file that is not listed because it was replaced,
// removed or refused, or a new file if there is none. It skips two cases that the model
// cannot predict: other files of a package in unknownFloor, and files whose exemption has
// ended.
func (l *repoFixture) pickUnlisted() *packageFile {
	files := slices.DeleteFunc(slices.Clone(l.files), func(f *packageFile) bool {
		hasUnknownFloor := l.unknownFloor[f.name] && l.last[f.name] != f
		return l.listed[f.name] == f || hasUnknownFloor || f.exemptionEnded
	})
	if len(files) == 0 {
		return l.newFile()
	}
	return pick(l, files[max(0, len(files)-8):]...)
}

func (l *repoFixture) addRebuilt() { l.applyEdit(edit{add: l.newRebuilt()}) }

func (l *repoFixture) addUnknown() { l.applyEdit(edit{add: l.newFile()}) }

func (l *repoFixture) addEarlier() { l.applyEdit(edit{add: l.pickUnlisted()}) }

func (l *repoFixture) remove() {
	if len(l.listed) > 0 {
		l.applyEdit(edit{remove: []*packageFile{pick(l, l.listed.sorted()...)}})
	}
}

// addAndTakeBack returns to a state that was signed before, as fast as the tool can.
func (l *repoFixture) addAndTakeBack() {
	f := l.newRebuilt()
	for _, e := range []edit{{add: f}, {remove: []*packageFile{f}}, {add: f}} {
		l.Run(l.t, 0, l.tool.command(l, e)...)
		l.recordSigned(l.listed.after(e))
	}
	l.wantClientMatchesModel()
}

func (l *repoFixture) addExempt() {
	f := pick(l, l.pickUnlisted, l.pickUnlisted, l.newFile)()
	if !f.exempt && !f.withdrawn {
		l.exemptFor(f, 24*time.Hour)
		f.exempt = true
	}
	l.applyEdit(edit{add: f})
}

func (l *repoFixture) addAfterExemption() {
	f := l.newFile()
	until := l.exemptFor(f, 2*time.Second)
	testkit.Eventually(l.t, "the end of the exemption", func() bool { return time.Now().After(until) })
	f.exemptionEnded = true
	l.applyEdit(edit{add: f})
}

func (l *repoFixture) withdraw() {
	f := pick(l, append(l.listed.sorted(), l.pickUnlisted())...)
	if !f.withdrawn {
		l.t.Logf("  withdraw %v", f)
		l.withdrawFile(f)
		f.withdrawn = true
	}
}

func (l *repoFixture) changePolicy() {
	l.rule = pick(l, attest.IndexReport, attest.IndexNew, attest.IndexAll)
	validity := pick[policy.Seconds](l, 0, 24*3600, 7*24*3600)
	l.t.Logf("  rule %s, validity %v", l.rule, validity)
	l.nextPolicy(func(x *policy.Index) {
		x.Rule = l.rule
		if x.Format == policy.IndexApt {
			x.Validity = validity
		}
	})
	if len(l.forbidden(l.listed)) == 0 {
		l.applyEdit(edit{})
	}
}

// interrupt ends a command while the device is signing its index. The index is signed later,
// and the next command must publish it or one that follows from it.
func (l *repoFixture) interrupt() {
	e := edit{add: l.newRebuilt()}
	signal := pick(l, syscall.SIGKILL, syscall.SIGKILL, syscall.SIGTERM, noSignal)
	l.t.Logf("  add %v, ended by %v", e.add, signal)
	requested := l.runInterrupted(e, signal)
	l.wantClientMatchesModel()
	if !requested { // the command timed out before it reached the device
		l.tool.undo(l, e)
		l.applyEdit(e)
		return
	}
	l.recordSigned(l.listed.after(e))
	if next := l.newRebuilt(); l.random.IntN(2) == 0 {
		l.applyEdit(edit{add: next})
	} else {
		l.applyEdit(edit{})
	}
}

// misdate acts as a machine whose clock is wrong. That must not keep the next index from
// being signed.
func (l *repoFixture) misdate() {
	if l.tool.format == policy.IndexApt {
		offset := pick(l, 24*time.Hour, 400*24*time.Hour, -24*time.Hour)
		l.t.Logf("  a Date that is %v off", offset)
		l.requestDated(time.Now().Add(offset))
	}
	l.applyEdit(edit{})
}
