//go:build e2e

package guides_test

import (
	"regexp"
	"strings"
	"testing"
)

func TestE2ERunShowsProgressAndNoWarningAtANormalStart(t *testing.T) {
	t.Parallel()
	p := newDoctorFixture(t)
	alarm := regexp.MustCompile(`level=(WARN|ERROR)|warning:|error:`)
	for _, start := range []string{"first", "second"} {
		p.Start(t, "reprosign run /srv/r")
		said := p.awaitRunOutput(t, "all processes are ready")
		if alarm.MatchString(said) {
			t.Errorf("the %s start has an alarm:\n%s", start, said)
		}
		if !strings.Contains(said, "progress: starting coordinator (2 of 5)") {
			t.Errorf("the %s start shows no progress:\n%s", start, said)
		}
		if !strings.Contains(said, `msg="signer ready"`) {
			t.Errorf("without a terminal, the output of the %s start lacks the logs:\n%s", start, said)
		}
		p.Interrupt(t)
	}
}
