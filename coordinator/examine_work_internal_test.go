package coordinator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/about"
	"github.com/reprosign/reprosign/internal/service/health"
)

func TestAllStuckReleasesAreNamedOrCounted(t *testing.T) {
	t.Parallel()
	s := Stuck{Count: 5, Releases: []StuckRelease{{Listed: Listed{Source: "a"}, Why: "why"}, {Listed: Listed{Source: "b", Version: "2"}, Why: "other"}}}
	if text := ofStuck(s).Text; !strings.HasSuffix(text, ": why; also b 2 (release 000000000000) and 3 more") {
		t.Error(text)
	}
}

func TestAnAgentWithAWrongKeyIsNotOnlineAndEverybodyIsTold(t *testing.T) {
	t.Parallel()
	const now = 1000
	a := AgentView{Name: "a", Seen: now, WrongKey: true}
	work := map[string]WorkView{"alpha": {Agents: []AgentView{a}}}
	if f := ofAgent("alpha", a, a.Status(now), false, now); work["alpha"].Online(now) || !f.ForEverybody() || !strings.Contains(f.Text, "its key is not") {
		t.Errorf("it is online, or the finding is %+v", f)
	}
	if said := Absence([]string{"alpha"}, work, now); said != "alpha is running with the policy's key" {
		t.Error(said)
	}
}

func TestOnlyAStoppedRebuilderOfAnotherVersionMayBeTooOld(t *testing.T) {
	t.Parallel()
	const now = evidencetest.Opened
	p := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt}).Version.Policy
	p.Suites[0].Indexes[0].KeepExempted = true // This requires a later format.
	for version, want := range map[string]bool{about.Version(): false, "v0.0.1": true} {
		work := map[string]WorkView{}
		for _, r := range p.Rebuilders {
			work[r.Key.Name()] = WorkView{Agents: []AgentView{{Seen: now, Stopped: true, Version: version}}}
		}
		told := fmt.Sprint(ofRebuilders(&p, health.Reports{}, work, now))
		if got := strings.Contains(told, "too old"); got != want {
			t.Errorf("version %s is suspected: got %t, want %t in %s", version, got, want, told)
		}
	}
}

func TestALoggedReleaseWaitsOnlyIfItIsToBeSigned(t *testing.T) {
	t.Parallel()
	counts := map[string]map[bus.State]int{"observed": {bus.StateLogged: 3}, "stable": {bus.StateLogged: 1}}
	if f := waitingReleases(counts, 1); f.Level != health.Note || !strings.Contains(f.Text, "1 wait for the signer") {
		t.Errorf("got %+v, expected one waiting release", f)
	}
	if f := waitingReleases(counts, 0); f.Level != health.OK {
		t.Errorf("got %+v, expected no waiting release", f)
	}
}
