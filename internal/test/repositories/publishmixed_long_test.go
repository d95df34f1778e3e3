//go:build long

package repositories_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func (v *mixedVendor) wantWarnings(printed string, want int) {
	v.t.Helper()
	if got := strings.Count(printed, "warning:"); got != want {
		v.t.Errorf("the command has printed %d warnings, want %d", got, want)
	}
}

func TestLongRemovingAFileNamesItsCounterpartInTheOtherIndex(t *testing.T) {
	t.Parallel()
	for _, publish := range []string{"reprosign publish www", "reprosign publish --remote www"} {
		t.Run(publish, func(t *testing.T) {
			t.Parallel()
			v := newVendorWith(t, "1.0", "1.1", "1.2")
			v.shell(failure.OK, "mkdir www && "+publish+" --keep all 1.*/*")

			printed := v.output(failure.OK, publish+" --remove hello_1.0_amd64.deb", "index rpm of suite stable still lists 1 file of the same release")
			v.shell(failure.OK, "find www/Packages -name hello-1.0-1.x86_64.rpm | grep .")
			v.wantWarnings(v.output(failure.OK, v.hintedCommand(printed, "to remove that too")), 0)
			v.wantHello("1.1 1.2")

			printed = v.output(failure.OK, "cp 1.0/hello-data-1.0-1.noarch.rpm data.rpm && "+publish+" --index rpm --remove data.rpm")
			v.shell(failure.OK, v.hintedCommand(printed, "index apt of suite stable still lists"), "unlisted: pool/stable/hello-data_1.0_all.deb")

			v.wantWarnings(v.output(failure.Refused, publish+" --remove hello_1.2_amd64.deb"), 0)
			v.wantWarnings(v.output(failure.OK, publish+" --remove hello_1.1_amd64.deb --remove hello-1.1-1.x86_64.rpm"), 0)
			v.wantHello("1.2")
		})
	}
}

func TestLongARefusedFirstIndexLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	v := newVendorWith(t, "1.0")
	v.writeOldRPM("unbuilt", "other", "1")
	harness.WriteCatalogue(t, v.in("unbuilt"), "9.0", 2)
	for _, files := range []string{"unbuilt/*.deb", "unbuilt/*.rpm"} {
		v.shell(failure.Refused, "reprosign publish new/www "+files, "no decision in the log names it")
		v.shell(failure.OK, "! test -e new")
	}

	v.shell(failure.OK, "reprosign publish www 1.0/*.deb")
	before := filesBelow(t, v.in("www"))
	v.shell(failure.Refused, "reprosign publish www unbuilt/*.rpm", "no decision in the log names it")
	if diff := cmp.Diff(before, filesBelow(t, v.in("www"))); diff != "" {
		t.Errorf("the repository has changed (-before +after):\n%s", diff)
	}
}

func TestLongBringingAlongOldRPMsCausesAtMostOneWarning(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexReport)
	v.release("1.0")
	v.shell(failure.OK, "reprosign publish www 1.0/*.rpm --keep all")

	for i := range 3 {
		v.writeOldRPM("history", "hello-data", fmt.Sprint("0.", i))
	}
	v.wantWarnings(v.output(failure.OK, "reprosign publish www history/*.rpm", "another program has signed"), 0)

	// One lower release may be a new release with a wrong version.
	v.writeOldRPM("single", "hello-data", "0.8")
	v.writeOldRPM("single", "other", "0.8")
	v.writeOldRPM("higher", "other", "2")
	v.shell(failure.OK, "reprosign publish www higher/*.rpm")
	for range 2 { // The second run finds them listed.
		v.wantWarnings(v.output(failure.OK, "reprosign publish www single/*.rpm", "clients stay on hello-data 1.0-1, other 2-1"), 1)
	}
}
