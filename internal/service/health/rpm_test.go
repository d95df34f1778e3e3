package health

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var advisedTime = regexp.MustCompile("`short_rpm_signatures_from = \"(.*)\"`")

func TestTheAdvisedSwitchFollowsAllDecisionsSoFar(t *testing.T) {
	t.Parallel()
	now := time.Date(2031, 5, 6, 8, 0, 0, 0, time.UTC)
	f := OfRPMSignatures(0, now)
	if f.Level != Warning {
		t.Errorf("got %+v", f)
	}
	var advised attest.Time
	testkit.Check(t, advised.UnmarshalText([]byte(advisedTime.FindStringSubmatch(f.Advice)[1])))
	if !advised.Time().After(now) {
		t.Errorf("the advised time is %v", advised)
	}
	if after := OfRPMSignatures(advised, now); after.Level != OK {
		t.Errorf("after the step: %+v", after)
	}
}

func TestSignersWithDifferentSwitchesGetOneWarningWithTheEarliestTime(t *testing.T) {
	t.Parallel()
	const earlier, later attest.Time = 1_900_000_000, 1_900_003_600
	findingsOf := func(settings ...attest.Time) (findings []Finding) {
		for _, s := range settings {
			findings = append(findings, OfRPMSignatures(s, later.Time()))
		}
		return findings
	}
	for _, agreeing := range [][]Finding{nil, findingsOf(0, 0), findingsOf(later, later)} {
		if got := CompareRPMSignatures(agreeing); !slices.Equal(got, agreeing) {
			t.Errorf("signers that agree: %+v", got)
		}
	}
	for _, differing := range [][]Finding{findingsOf(0, earlier), findingsOf(later, earlier)} {
		got := CompareRPMSignatures(differing)
		if len(got) != 1 {
			t.Fatalf("got %+v", got)
		}
		if !strings.Contains(got[0].Text, "the signers differ") {
			t.Errorf("got %+v", got[0])
		}
		if advised := advisedTime.FindStringSubmatch(got[0].Advice)[1]; advised != earlier.String() {
			t.Errorf("the advised time is %s", advised)
		}
	}
}
