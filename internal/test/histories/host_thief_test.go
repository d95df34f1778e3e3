package histories_test

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// publishAsThief simulates a thief with CI's secret, who gets indexes signed in a private
// copy of the repository that is never uploaded. In a random history, the signer may refuse
// them.
func (p *player) publishAsThief(s step) {
	dir := p.path("thief")
	if continues := len(p.taken) > 1 && strings.HasPrefix(p.taken[len(p.taken)-2], "thief "); !continues {
		p.copyRepository(dir)
	}
	var added []string
	if s.release.source != "" {
		added = p.build(s.release)
	}
	// A new version raises the signer's floor. The floor also stays raised if the thief
	// supersedes the index of a job that died.
	p.mayBlock = p.mayBlock || added != nil || p.hasStopped
	for _, index := range []string{aptIndex, rpmIndex} {
		if only := s.value("--index"); only != "" && only != index {
			continue
		}
		args := []string{"publish", dir, "--supersede", "--yes", "--index", index}
		args = append(args, filter(added, func(path string) bool { return strings.HasSuffix(path, "."+p.formats[index].format.kind) })...)
		for _, r := range p.viewOf(dir)[index].listed {
			if s.has("--empty") || slices.Contains(s.remove, fileOf(r)) {
				args = append(args, "--remove="+p.formats[index].format.fileName(fileOf(r)))
				p.oracle.hidden = append(p.oracle.hidden, r)
			}
		}
		if s.keep > 0 {
			args = append(args, fmt.Sprint("--keep=", s.keep))
		}
		if s.has("--label") && index == aptIndex {
			args = append(args, "--field=Label="+thiefsLabel)
		}
		testkit.Check(p.t, os.MkdirAll(dir, 0o755))
		before := p.lastSigned(index).Request
		thief := p.start(args, step{})
		thief.wait()
		p.t.Logf("status %d:\n%s", thief.result.status, thief.result.output)
		if last := p.lastSigned(index); last.Request != before {
			p.thiefs = append(p.thiefs, last.Request)
		}
		if thief.result.status != failure.OK && !p.isRandom {
			p.t.Fatal("the thief has failed")
		}
	}
}

func (p *player) withdrawAsThief(r release) {
	p.build(r)
	if !p.oracle.isWithdrawn(r) {
		p.withdrawAsPublisher(r)
		p.oracle.stolen = append(p.oracle.stolen, r)
		p.mayBlock = true
	}
}
