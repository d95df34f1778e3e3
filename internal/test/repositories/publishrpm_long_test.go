//go:build long

package repositories_test

import (
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongAHistoryOfRPMsArrivesInRoundsAndDoesNotStayInTheDatabase(t *testing.T) {
	t.Parallel()
	const packages = 1001 // One more than a round takes.
	v := newMixedVendor(t, attest.IndexReport)
	var last []byte
	for version := range packages {
		p := rpmtest.Package{Name: "old", Version: fmt.Sprint(version)}
		last = repotest.SignAsOther(t, rpmtest.Pack(p))
		v.Write(t, "old/"+p.FileName(), string(last))
	}
	v.shell(failure.OK, "reprosign publish www old/* --keep all", "old: nothing -> 1000-1", "round 2 of 2 adds 1 package", "0 of 1001 packages covered")
	piece := bus.PieceOf{File: harness.RepositoryFile(string(last))}
	testkit.Eventually(t, "the deletion of the uploaded packages", func() bool {
		testkit.Check(t, v.Writer.DropFiles(t.Context()))
		_, err := v.Writer.Piece(t.Context(), piece)
		return err != nil
	})
	v.shell(failure.OK, "reprosign publish www --remove old-5-1.noarch.rpm", "0 of 1000 packages covered")
}

func TestLongARollbackTakesTheSameReleaseFromBothIndexesEvenIfTheyDiffer(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	for _, version := range []string{"1.0", "2.0", "3.0"} {
		v.release(version)
		v.shell(failure.OK, "reprosign publish www "+version+"/*")
	}
	v.release("4.0")
	v.shell(failure.OK, "reprosign publish www 4.0/*.rpm")
	v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins, "www now offers hello 3.0-1")
	v.shell(failure.OK, "reprosign rollback hello=4.0 --dir www"+bothAdmins, "index rpm of suite stable offers hello 3.0-1")
	// No index lists this version any more, but neither may go back to it.
	v.shell(failure.OK, "reprosign rollback hello=2.0 --dir www"+bothAdmins)
	v.shell(failure.OK, "reprosign withdraw 3.0/hello_3.0_amd64.deb --as admin --key alice.pem --reason malware --yes")
	v.shell(failure.Refused, "reprosign publish www", "hello_3.0_amd64.deb: it was withdrawn", "hello-3.0-1.x86_64.rpm: it was withdrawn")
	v.shell(failure.OK, "reprosign rollback hello=3.0 --dir www"+bothAdmins, "www now offers hello 1.0\n")
	v.shell(failure.Refused, "reprosign publish www 3.0/*.rpm", "it was withdrawn", "leave out the files")
	v.release("5.0")
	v.shell(failure.OK, "reprosign publish www 5.0/*.deb")
	v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins, "takes hello from 5.0 to 1.0")
	v.wantFromDnf("1.0")
}
