package attest_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func TestOnlyAReportSaysThatItsAgentTriesAgain(t *testing.T) {
	report := attest.Rebuild{Outcome: attest.InfraError, Environment: map[string]string{
		attest.EnvironmentCause: string(attest.CauseDisk), attest.EnvironmentAgain: "2026-12-18T12:00:00Z",
	}}
	if at := report.Again().String(); at != "2026-12-18T12:00:00Z" || report.Cause() != attest.CauseDisk {
		t.Errorf("report says %s, again at %s", report.Cause(), at)
	}
	vote := report
	vote.Outcome = attest.Built
	silent := attest.Rebuild{Outcome: attest.InfraError}
	unreadable := attest.Rebuild{Outcome: attest.InfraError, Environment: map[string]string{attest.EnvironmentAgain: "soon"}}
	for what, r := range map[string]attest.Rebuild{"vote": vote, "report without a time": silent, "report without a usable time": unreadable} {
		if !r.Again().IsZero() {
			t.Errorf("%s: the agent tries again at %v", what, r.Again())
		}
	}
}
