package coverage_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// permissionTime is how long the permissions of these tests last.
const permissionTime = 100

const cannotReturn = "cannot return"

func permittedEntry(p evidencetest.Package, architecture string) attest.RollbackEntry {
	sha256 := attest.SHA256([]byte(p.Content))
	relations := fmt.Appendf(nil, "deb: %v\npackage: %s\nversion: %s\narchitecture: %s\n", sha256, p.Name, p.Version, architecture)
	return attest.RollbackEntry{SHA256: sha256, Name: p.Name, Version: p.Version, Architecture: architecture, Relations: attest.SHA256(relations)}
}

// permit has two admins let the index go back from one file to another.
func (r *repository) permit(t *testing.T, from, to evidencetest.Package) {
	t.Helper()
	r.logPermission(t, attest.Rollback{
		Entries:  []attest.RollbackEntry{permittedEntry(to, "amd64")},
		Replaces: []attest.Digest{attest.SHA256([]byte(from.Content))},
	})
}

func (r *repository) logPermission(t *testing.T, permission attest.Rollback) {
	t.Helper()
	permission.Period = attest.Period{At: r.now, Until: r.now + permissionTime}
	permission.Log = r.Policy.Log.Origin
	permission.Suite = evidencetest.Suite
	permission.Index = r.rules.Name
	permission.Reason = "loses data"
	slices.SortFunc(permission.Entries, func(a, b attest.RollbackEntry) int { return bytes.Compare(a.SHA256[:], b.SHA256[:]) })
	e, err := permission.Seal(r.Admins[0])
	testkit.Check(t, err)
	testkit.Check(t, e.AddSignature(r.Admins[1]))
	r.Log.Record(t, attest.RecordApproval, r.Coordinator, e)
	r.follow(t)
}

// newPermittedRepository returns an index that has listed the versions 1, 2 and 4, and may go back to 2.
func newPermittedRepository(t *testing.T) *repository {
	t.Helper()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"), hello("2"), hello("3"), hello("4"), hello("5"))
	for _, version := range []string{"1", "2", "4"} {
		r.wantSigned(t, hello(version))
	}
	r.wantRefused(t, cannotReturn, hello("2"))
	r.permit(t, hello("4"), hello("2"))
	return r
}

func TestAPermittedFileReturnsAndStaysWithoutKeepExempted(t *testing.T) {
	t.Parallel()
	r := newPermittedRepository(t)
	r.wantCounts(t, attest.Counts{Packages: 1, Covered: 1}, hello("2"))
	r.now += permissionTime
	r.wantSigned(t, hello("2"))
}

func TestAPermissionLowersTheFloorToItsEntry(t *testing.T) {
	t.Parallel()
	r := newPermittedRepository(t)
	r.decide(t, hello("1.5"))
	r.wantSigned(t, hello("2"))
	r.wantSigned(t)
	r.wantRefused(t, "1.5 is lower than 2", hello("1.5"))
	r.wantSigned(t, hello("3"))
}

func TestAPermissionAllowsNoOtherEntry(t *testing.T) {
	t.Parallel()
	r := newPermittedRepository(t)
	r.wantRefused(t, cannotReturn, hello("1"))
	r.wantRefused(t, "3 is lower than 4", hello("3"))
	r.wantRefused(t, cannotReturn, essential(hello("2")))
}

func TestAPermissionEnds(t *testing.T) {
	t.Parallel()
	r := newPermittedRepository(t)
	r.now += permissionTime
	r.wantRefused(t, cannotReturn, hello("2"))
}

func TestAPermissionHoldsForOneIndex(t *testing.T) {
	t.Parallel()
	r := newPermittedRepository(t)
	other := *r.rules
	other.Name = "other"
	_, now := buildListing(t, hello("2"))
	q := coverage.Question{Suite: evidencetest.Suite, Index: &other, At: r.now}
	if got := coverage.Judge(nothingStopped{r.follower}, q, now, r.lastDecided); got.Refused != 1 {
		t.Errorf("got %+v, want a refusal", got)
	}
}

func TestAPermissionUndoesNoLaterRelease(t *testing.T) {
	t.Parallel()
	for _, later := range []string{"3", "5"} {
		r := newPermittedRepository(t)
		r.wantSigned(t, hello("2"))
		r.wantSigned(t, hello(later))
		r.wantRefused(t, cannotReturn, hello("2"))
		r.wantSigned(t)
		r.wantRefused(t, cannotReturn, hello("2"))
	}
}

func TestAPermissionUndoesNoLaterReleaseThatWasNeverRebuilt(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexReport)
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("2"))
	r.permit(t, hello("2"), hello("1"))
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("3"))
	r.wantSigned(t)
	r.wantRefused(t, cannotReturn, hello("1"))
}

func TestAPermissionHoldsAfterTheBadVersionWasRemoved(t *testing.T) {
	t.Parallel()
	r := newPermittedRepository(t)
	r.wantSigned(t)
	r.wantSigned(t, hello("2"))
}

func TestAPermissionReplacesNoVote(t *testing.T) {
	t.Parallel()
	for _, rule := range []attest.IndexRule{attest.IndexNew, attest.IndexAll} {
		r := newRepository(t, rule)
		r.decide(t, hello("2"))
		r.wantSigned(t, hello("2"))
		r.permit(t, hello("2"), hello("1"))
		r.wantRefused(t, "no decision in the log names it", hello("1"))
	}
}

func TestAReturnedFileKeepsItsVotedRelations(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.compareRelations(t, attest.IndexAll)
	for _, version := range []string{"1", "2"} {
		r.vote(t, evidencetest.Suite, hello(version))
		r.wantSigned(t, hello(version))
	}
	r.permit(t, hello("2"), hello("1"))
	r.wantSigned(t, hello("1"))
	r.wantRefused(t, coverage.OtherRelations, essential(hello("1")))
}

func TestAFileWithoutVotedRelationsReturnsWithThePermittedRelations(t *testing.T) {
	t.Parallel()
	r := newPermittedRepository(t)
	r.compareRelations(t, attest.IndexAll)
	r.wantCounts(t, attest.Counts{Packages: 1, Covered: 1, Uncompared: 1}, hello("2"))
}

func TestAStolenAdminKeyVoidsAPermission(t *testing.T) {
	t.Parallel()
	for _, wasUsed := range []bool{false, true} {
		r := newPermittedRepository(t)
		if wasUsed {
			r.wantSigned(t, hello("2"))
		}
		r.stealFirstAdmin(t)
		r.wantRefused(t, cannotReturn, hello("2"))
		r.wantRefused(t, "3 is lower than 4", hello("3"))
		r.wantSigned(t, hello("5"))
	}
}

func TestAPermissionKeepsAFileThatHasReturnedByAnExemption(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"), hello("2"))
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("2"))
	r.exempt(t, hello("1"))
	r.wantSigned(t, hello("1"))
	r.now += permissionTime
	r.wantRefused(t, cannotReturn, hello("1"))
	r.permit(t, hello("2"), hello("1"))
	r.now += permissionTime
	r.wantSigned(t, hello("1"))
}

func TestAPermittedFileForAllTakesNoArchitectureFurtherBackThanPlanned(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	lib := func(version int, architecture string) entry {
		file := label{"lib", version, architecture}
		r.decide(t, aptFormat.asPackage(file))
		return entry{label: file, file: file, list: "main/binary-" + architecture}
	}
	first, second, bad, ahead := lib(1, "all"), lib(2, "amd64"), lib(3, "all"), lib(4, "arm64")
	r.wantLists(t, "", first, second)
	r.wantLists(t, "", bad, ahead)
	r.logPermission(t, attest.Rollback{
		Entries: []attest.RollbackEntry{
			permittedEntry(aptFormat.asPackage(first.file), "all"),
			permittedEntry(aptFormat.asPackage(second.file), "amd64"),
		},
		Replaces: []attest.Digest{bad.file.sha256()},
		Beside:   []attest.Digest{ahead.file.sha256()},
	})
	r.wantLists(t, cannotReturn, first, ahead)
	r.wantLists(t, cannotReturn, first, second)
	for _, unread := range []string{"hidden/binary-amd64", "main/binary-arm64"} {
		r.wantLists(t, cannotReturn, first, entry{label: second.label, file: second.file, list: unread}, ahead)
	}
	r.wantLists(t, "", first, second, ahead)
	r.wantLists(t, "1-1 is lower than 2-1", first, ahead)
	r.wantLists(t, "1-1 is lower than 4-1", first, second)
}
