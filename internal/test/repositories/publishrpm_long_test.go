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
