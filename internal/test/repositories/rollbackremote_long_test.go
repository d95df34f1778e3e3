//go:build long

package repositories_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// removeAll returns the flags that remove the files which match a pattern.
func removeAll(pattern string) string {
	return ` $(for f in ` + pattern + `; do echo --remove "$f"; done)`
}

func TestLongARepeatedRollbackThatCannotUploadDoesNotCallTheBadVersionServed(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.[01]")+" && "+rollBackRemote("hello"))
	v.shell(failure.OK, "git clone -q -b pages host.git clone && git -C clone rm -q packages/reprosign/stable/.inventory.json")
	v.shell(failure.OK, "git -C clone -c user.name=vendor -c user.email=vendor@example.org commit -qm tidy && git -C clone push -q")
	v.Write(t, "host.git/refuse", ".\n")
	failed := v.output(failure.Failed, rollBackRemote("hello"), "the served indexes list no bad version")

	v.Write(t, "host.git/refuse", "")
	v.shell(failure.OK, v.hintedCommand(failed, "to repeat what has failed"), "nothing to roll back")
	v.wantServed("1.0")
}

func TestLongOneRollbackUnblocksTheJobsAfterAThiefHasListedAPreRelease(t *testing.T) {
	t.Parallel()
	const list = "reprosign publish private 2.0~rc1/"
	for name, theft := range map[string]string{
		"in both indexes":      list + "*",
		"as an rpm, and alone": list + "*.rpm --keep 1",
		"and removed it again": list + "*.deb && reprosign publish private" + removeAll("1.[01]/* 2.0~rc1/*.deb"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := newBranchVendor(t, "1.0", "1.1", "1.2", "2.0~rc1")
			v.shell(failure.OK, job("1.[01]"))
			v.asThief(theft)
			v.wantPublishRefused(job("1.2"), "reprosign rollback")
			v.shell(failure.Usage, rollBackRemote("hello"), "is the bad version, run `reprosign rollback hello=1.1", "hello=2.0~rc1")

			printed := v.output(failure.OK, rollBackRemote("'hello=2.0~rc1'"))
			if strings.Contains(printed, "downgrade") {
				t.Error("users are told to downgrade from a version that was never served")
			}
			v.wantServed("1.0 1.1")
			v.wantWithdrawn("2.0~rc1")

			v.shell(failure.OK, job("1.2"))
			v.wantServed("1.0 1.1 1.2")
		})
	}
}

func TestLongAThiefsIndexDoesNotChooseTheTargetOfALaterRollback(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1~rc1", "1.1")
	v.shell(failure.OK, job("1.0")+" --keep 1")
	v.asThief("reprosign publish private 1.1~rc1/*")
	v.shell(failure.OK, `reprosign publish --remote "$REMOTE" --prune 0s 1.1/*`)

	v.shell(failure.OK, "cp 1.0/* . && "+rollBackRemote("hello"), "hello 1.1~rc1 is skipped because nothing on the host shows that it was ever served")
	v.wantServed("1.0")
	v.wantWithdrawn("1.1")
}

func TestLongARollbackThatAThiefsVersionOfAnotherPackageBlocksNamesBothVersions(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	for _, version := range []string{"1.0", "2.0~rc1"} {
		r := harness.WriteCatalogue(t, t.TempDir(), version, 21)[1]
		v.AwaitState(t, v.RebuildPackages(t, r), bus.StateSigned)
		v.shell(failure.OK, "mkdir tool"+version+" && cp "+r.Files[0]+" tool"+version)
	}
	v.shell(failure.OK, job("1.[01]")+" tool1.0/*")
	v.asThief("reprosign publish private tool2.0~rc1/*")

	refused := v.wantPublishRefused(rollBackRemote("hello"), "`reprosign rollback hello=1.1 'tool10=2.0~rc1' --remote")
	v.wantWithdrawn()
	v.shell(failure.OK, v.hintedCommand(refused, "must go back in the same index"))
	v.wantServed("1.0")
}

func TestLongOneOfTwoAdminsTakesTheBadVersionOffTheHostAndFinishesLater(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.0")+" --keep 1 && "+job("1.1"))
	begun := v.output(failure.Timeout, `reprosign rollback hello --remote "$REMOTE" --key alice.pem`)
	v.shell(failure.OK, v.hintedCommand(begun, "to take it out at once"))
	v.wantServed("")

	v.shell(failure.OK, "for file in rollback-*.json; do reprosign countersign $file --key bob.pem || exit; done")
	v.shell(failure.OK, v.hintedCommand(begun, "when they have signed"))
	v.wantServed("1.0")
}

func TestLongARollbackWarnsIfAptAndDnfEndOnDifferentReleases(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.2")
	onlyDebs := harness.WriteCatalogue(t, t.TempDir(), "1.1", 2)[0]
	v.AwaitState(t, v.RebuildPackages(t, onlyDebs), bus.StateSigned)
	v.shell(failure.OK, job("1.0")+" "+strings.Join(onlyDebs.Files, " ")+" && "+job("1.2"))

	v.shell(failure.OK, rollBackRemote("hello"), "index apt of suite stable ends on hello 1.1, but index rpm of suite stable on 1.0")
	v.wantWithdrawn("1.2")
}
