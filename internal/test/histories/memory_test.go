package histories_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	repohistory "github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMachinesGetWhatIsPromisedInNamedHistories(t *testing.T) {
	t.Parallel()
	playInMemory(t, namedHistories)
}

func TestMachinesGetWhatIsPromisedInRandomHistories(t *testing.T) {
	t.Parallel()
	playInMemory(t, randomHistories(10, 20))
}

func playInMemory(t *testing.T, histories map[string]history) {
	t.Helper()
	for name, h := range histories {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, h, memoryDriver{newMemoryServer(t, h.settings)})
		})
	}
}

// memoryDriver stands in for the commands. The product's code chooses what an index lists and what a
// rollback does.
type memoryDriver struct{ *memoryServer }

func (d memoryDriver) take(s step) outcome {
	d.now = d.now.Add(12 * time.Hour) // So some permissions last, and others have ended.
	x := d.indexes[s.index]
	switch s.verb {
	case "publish":
		return d.publish(x, s)
	case "rollback":
		return d.rollBack(x, s)
	case "sign":
		return d.sign(x, s.entries)
	case "submit":
		d.decide(s.files)
	case "exempt":
		d.exempt(s.files)
	case "withdraw":
		d.withdraw(s.files)
	case "lift":
		d.lift(s.files)
	case "require-rebuilds":
		d.changePolicy(func(p *policy.Policy) { d.rulesOf(p, s.index).Rule = attest.IndexAll })
	case "replace-admin":
		d.replaceAdmin()
	case "replace-publisher":
		d.replacePublisher()
	case "declare-theft":
		d.log.theft = errors.New("the rebuilder's key is stolen")
	case "back-up", "restore-server": // Only the real server loses entries.
		d.resetFollower()
	default:
		d.t.Fatalf("unknown step %q", s.verb)
	}
	return outcome{}
}

func (d memoryDriver) offers(index string) offers {
	return plainRepository{machines: d.format.machines, listed: d.indexes[index].served}.offers()
}

func (d memoryDriver) publish(x *memoryIndex, s step) outcome {
	if s.has("--restore") {
		s.remove = filter(x.served, func(f file) bool { return d.withdrawals[f] != nil })
	}
	keep := cmp.Or(s.keep, x.keep)
	var fields []deb822.Field
	if keep > 0 {
		fields = append(fields, testkit.Must(repodir.ParseKeep(strconv.Itoa(keep))))
	}
	before := d.entriesOf(without(x.served, s.remove))
	var staying []file
	var added []repodir.Package
	for _, path := range d.store(s.files...) {
		added = append(added, testkit.Must(repodir.ReadPackage(d.format.name, "any", path)))
	}
	for _, e := range testkit.Must(repodir.NotReplacedBy(d.format.name, before, fields, added)) {
		staying = append(staying, d.byDigest[e.SHA256])
	}
	return d.serve(x, union(staying, s.files), keep)
}

func (d memoryDriver) rollBack(x *memoryIndex, s step) outcome {
	plan, err := d.historyOf(x).Choose(d.requestsOf(s)...)
	if err != nil {
		return outcome{failure.Failed, err.Error()}
	}
	d.withdraw(d.filesOf(plan.Bad))
	if len(plan.Permitted) > 0 && plan.ChangesIndex() {
		d.permit(x, d.historyOf(x).Permission(plan, plan.Permitted))
	}
	// In these cases, a second run of the command publishes what the first run has had signed.
	if slices.ContainsFunc([]string{"--countersign", "--elsewhere", "--interrupted"}, s.has) {
		plan, err = d.historyOf(x).Choose(d.requestsOf(s)...)
		testkit.Check(d.t, err)
	}
	if !plan.ChangesIndex() {
		return outcome{}
	}
	result := d.serve(x, union(without(x.served, d.filesOf(plan.Leaving)), d.filesOf(plan.Returning)), x.keep)
	result.output += fmt.Sprintf("\nreturning: %v, permitted: %v", d.filesOf(plan.Returning), d.filesOf(plan.Permitted))
	return result
}

func (d memoryDriver) historyOf(x *memoryIndex) *repohistory.History {
	withdrawn := map[attest.Digest]repohistory.Withdrawal{}
	for f := range d.withdrawals {
		withdrawn[d.digest(f)] = repohistory.WithdrawnByAdmin
	}
	return &repohistory.History{Format: testkit.Must(indexformat.Lookup(d.format.name)), Spans: x.spans, Releases: d.releases, Withdrawn: withdrawn}
}

func (d memoryDriver) requestsOf(s step) []repohistory.Request {
	if s.release.version != (version{}) {
		return []repohistory.Request{{Name: s.release.source, Version: d.format.spell(s.release.version)}}
	}
	if len(s.files) == 0 {
		return []repohistory.Request{{Name: s.release.source}}
	}
	var requests []repohistory.Request
	for _, e := range d.entriesOf(s.files) {
		requests = append(requests, repohistory.Request{Name: e.Name, File: new(indexrecord.FileOf(e))})
	}
	return requests
}

func (d memoryDriver) filesOf(planned []repohistory.File) []file {
	var files []file
	for _, f := range planned {
		files = append(files, d.byDigest[f.SHA256])
	}
	return files
}
