//go:build long

package repositories_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/harness"
)

const (
	releaseInfoWarning = "apt update will fail"
	aptFails           = 100
)

// aptComplaint finds what apt says about a change that its user must confirm.
var aptComplaint = regexp.MustCompile(`(?m)^E: Repository '.*InRelease' (changed its .*?)\.?$`)

func TestLongPublishRefusesExactlyTheFieldsAtWhichAptStops(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	hello := l.rebuilt("hello", 1)
	if first := l.shell(failure.OK, publishLine(hello)+" --field Label=Tools"); strings.Contains(first, releaseInfoWarning) {
		t.Error("the first index has no clients to warn about")
	}
	l.wantInstalled(hello)
	for _, change := range []struct {
		command string
		stops   bool
	}{
		{"reprosign publish www --field Origin=Example", true},
		{"reprosign publish www --field Version=2 --field Description=Tools --field ButAutomaticUpgrades=yes --keep 2", false},
		{"reprosign publish www --field NotAutomatic=yes --field Label=", true},
		{"reprosign publish www --field ButAutomaticUpgrades=no", true},
		{"reprosign publish www --field NotAutomatic=true", false},
		{"rm -r www; " + publishLine(hello), false},
		{"rm -rf www; " + publishLine(hello) + " --field Origin=Other", true},
	} {
		if change.stops {
			l.shell(failure.Failed, change.command, releaseInfoWarning, "pass --yes")
			change.command += " --yes"
		}
		printed := l.shell(failure.OK, change.command)
		if strings.Contains(printed, releaseInfoWarning) != change.stops {
			t.Errorf("%s stops apt: %v, but publish says:\n%s", change.command, change.stops, printed)
		}
		if change.stops {
			for _, complaint := range aptComplaint.FindAllStringSubmatch(l.shell(aptFails, "apt-get update", "E: Repository"), -1) {
				harness.Expect(t, printed, complaint[1])
			}
			l.shell(failure.OK, l.quotedCommand(printed, "apt-get update"))
		}
		l.wantInstalled(hello)
	}
}
