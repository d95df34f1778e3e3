package coordinator

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/service/health"
)

func TestDoctorShowsTheMachinesOfAnOperatorAndWarnsIfTheyBuildTwice(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.Options{}).Policy
	p.Rebuilders[1].Operator = p.Rebuilders[0].Operator
	online := map[string]int{"rebuilder-1": 2, "rebuilder-3": 1}
	if got := ofOperators(&p, online)[0]; got.Level != health.Warning {
		t.Errorf("two rebuilders for one architecture: %+v", got)
	}

	p.Rebuilders[1].Architectures = []string{"s390x"}
	findings := ofOperators(&p, online)
	if len(findings) != 1 {
		t.Fatalf("got %+v, want a finding only for the operator with several machines", findings)
	}
	if findings[0].Level != health.Note {
		t.Errorf("got level %s, want a note", findings[0].Level)
	}
	if want := "0 of rebuilder-2 (s390x)"; !strings.Contains(findings[0].Text, want) {
		t.Errorf("got %q, want %q in it", findings[0].Text, want)
	}
}
