package verdict_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

const deb = "pool/main/hello_1.0_amd64.deb"

var rpm = pkgname.RPMPath{Built: attest.Digest{1}, Header: attest.Digest{2}, FileName: "hello-1.0-1.x86_64.rpm"}.String()

// sentences has reasons as released signers word them.
var sentences = map[string]verdict.Kind{
	"no decision in the log names it; have its release signed first, or ask the admins to exempt this file":          verdict.Undecided,
	"its relations in the index differ from those in the package; write its entry from the package":                  verdict.OtherRelations,
	"it was withdrawn by alice (log entry 7); remove it from the repository":                                         verdict.Withdrawn,
	"its version 1.0 is lower than 1:0.9, which was listed before; publish it with a higher version":                 verdict.Older,
	"it was listed before and another version replaced it, so it cannot return; publish the old content as a new...": verdict.Older,
	"its content differs from what was decided in suite stable":                                                      verdict.Other,
	"its release is stopped: no decision in the log names it":                                                        verdict.Other,
}

func TestAProblemKeepsItsKindAndItsPackageAcrossTheBus(t *testing.T) {
	t.Parallel()
	for sentence, kind := range sentences {
		for _, path := range []string{deb, rpm} {
			found := []coverage.Problem{{File: "pool/other.deb", Why: "it is damaged"}, {File: path, Why: sentence}}
			sent := verdict.Of(attest.IndexNew, coverage.Result{Refused: 2, Problems: found, Uncovered: found})
			message := sent.Message()
			received := verdict.Parse(&message)
			if !reflect.DeepEqual(received, sent) {
				t.Errorf("sent %+v, received %+v", sent, received)
			}
			if got, want := message.Problems[1], pkgname.AbbreviateRPMPath(path)+": "+sentence; got != want {
				t.Errorf("the line on the bus is %q, want %q", got, want)
			}
			if got := received.Problems.Index(path); got != 1 {
				t.Fatalf("the problem of %s is at %d, want 1", path, got)
			}
			if got := received.Problems[1].Kind; got != kind {
				t.Errorf("%q has the kind %d, want %d", sentence, got, kind)
			}
		}
	}
}

func TestAProblemIsFoundIfItsLineHasTheWholePathOfAnRPM(t *testing.T) {
	t.Parallel()
	v := verdict.Parse(&bus.IndexVerdict{Problems: []string{rpm + ": its quorum needed a stolen key"}})
	if got := v.Problems.Index(rpm); got != 0 {
		t.Errorf("the problem is at %d, want 0", got)
	}
	if got := v.Problems.Index(deb); got != -1 {
		t.Errorf("another package has the problem at %d", got)
	}
}

func TestAMessageKeepsEveryCount(t *testing.T) {
	t.Parallel()
	want := bus.IndexVerdict{
		Rule: attest.IndexAll, Packages: 21, Covered: 2, Exempt: 3, Kept: 4, Refused: 5, Uncompared: 1, UncomparedFiles: []string{deb},
	}
	if got := verdict.Parse(&want).Message(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// A coordinator parses a verdict and passes it on, so parsing must lose no word of it.
func FuzzALineIsPassedOnAsItCame(f *testing.F) {
	for sentence := range sentences {
		f.Add(deb + ": " + sentence)
	}
	f.Add(strings.Repeat("long/", 200))
	f.Fuzz(func(t *testing.T, line string) {
		line = attest.CleanReason(line)
		got := verdict.Parse(&bus.IndexVerdict{Problems: []string{line}}).Message().Problems[0]
		// Only a separator beside an empty part may go.
		if words := strings.Trim(line, ":; "); !strings.Contains(got, words) {
			t.Errorf("%q became %q", line, got)
		}
	})
}
