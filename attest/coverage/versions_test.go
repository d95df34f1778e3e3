package coverage_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

func TestALowerVersionNeedsAnExemptionAndTheHigherOneMayReturn(t *testing.T) {
	t.Parallel()
	for _, rule := range attest.IndexRules() {
		r := newRepository(t, rule)
		r.decide(t, hello("1.9"), hello("1.10"))
		r.wantSigned(t, hello("1.10"))
		r.wantRefused(t, "1.9 is lower than 1.10", hello("1.9"))
		r.wantSigned(t, hello("1.9"), hello("1.10")) // the newest one stays
		r.wantRefused(t, "1.9 is lower than 1.10", hello("1.9"))
		r.exempt(t, hello("1.9"))
		r.wantSigned(t, hello("1.9"))
		r.wantSigned(t, hello("1.10"))
		r.wantSigned(t, hello("1.10"))
		r.wantSigned(t)
		r.wantSigned(t, hello("1.10"))
	}
}

func TestRemovingAPackageFirstIsNoWayToALowerVersion(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"), hello("2"))
	r.wantSigned(t, hello("2"))
	r.wantSigned(t)
	r.wantSigned(t)
	r.wantRefused(t, "1 is lower than 2", hello("1"))
}

func TestWhatWasListedBesideAWithdrawnVersionMayStay(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	bad := r.decide(t, hello("1"), hello("2"), hello("3"))
	r.wantSigned(t, hello("2"), hello("3"))
	r.Withdraw(t, bad.ID)
	r.follow(t)
	r.wantRefused(t, "1 is lower than 2", hello("1"))
	r.wantSigned(t, hello("2"))
}

func TestEachArchitectureHasItsOwnNewestVersion(t *testing.T) {
	t.Parallel()
	of := func(architecture, version string) evidencetest.Package {
		return evidencetest.Package{Name: "hello", Version: version, Architecture: architecture, Content: architecture + version}
	}
	r := newRepository(t, attest.IndexReport)
	r.wantSigned(t, of("amd64", "5"), of("arm64", "2"))
	r.wantSigned(t, of("amd64", "5"), of("arm64", "3"))
	r.wantRefused(t, "4 is lower than 5", of("all", "4"))
	r.wantRefused(t, "1 is lower than 3", of("amd64", "6"), of("arm64", "1"))
	r.wantSigned(t, of("all", "6"))
	r.wantRefused(t, "4 is lower than 6", of("amd64", "4"))
}

func TestAnEpochRisesOnlyIfTheDecidedReleaseHasIt(t *testing.T) {
	t.Parallel()
	as := func(p evidencetest.Package, version string) evidencetest.Package {
		p.Source, p.Version = p.Name+" ("+p.Version+")", version
		return p
	}
	for _, rule := range attest.IndexRules() {
		r := newRepository(t, rule)
		r.decide(t, hello("1.0"), hello("2.0"), hello("1:0.5"))
		r.wantSigned(t, hello("2.0"))
		r.wantRefused(t, "lower epoch", as(hello("1.0"), "1:1.0"))
		r.wantRefused(t, "lower epoch", hello("2.0"), as(hello("1.0"), "1:1.0"))
		r.wantSigned(t)
		r.wantRefused(t, "1.0 is lower than 2.0", as(hello("1.0"), "1:1.0"))
		r.wantSigned(t, hello("1:0.5"))
		r.wantRefused(t, "lower epoch", as(hello("1.0"), "1:1.0"))
	}
	// Debian's bsdutils has an epoch that its source does not have.
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1.0"), hello("2.0"))
	r.wantSigned(t, as(hello("1.0"), "1:1.0"))
	r.wantSigned(t, as(hello("2.0"), "1:2.0"))
	r.wantSigned(t)
	r.wantSigned(t, as(hello("2.0"), "1:2.0"))
}

// driverAsHello returns the entry with which a publisher calls an unrelated file a version of hello.
func driverAsHello(version string) evidencetest.Package {
	return evidencetest.Package{Name: "hello", Version: version, Content: firmware.Content}
}

func TestAnExemptFileLowersTheFloorOfNoOtherFile(t *testing.T) {
	t.Parallel()
	for _, rule := range attest.IndexRules() {
		for _, version := range []string{"0", "9"} {
			r := newKeepingRepository(t, rule)
			r.decide(t, hello("1"), hello("1.5"), hello("2"))
			r.wantSigned(t, hello("1"))
			r.wantSigned(t, hello("2"))
			r.exempt(t, firmware)
			r.wantSigned(t, driverAsHello(version))
			r.wantRefused(t, "exempt this file", hello("1"))
			r.wantRefused(t, "1.5 is lower than", hello("1.5"))
			r.wantSigned(t)
			r.wantRefused(t, "cannot return", hello("1"))
			r.wantRefused(t, "1.5 is lower than 2,", hello("1.5"))
		}
	}
}

func TestAnExemptFileWithAnEpochDoesNotMakeAnOldFileTheNewest(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"), hello("2"))
	r.wantSigned(t, hello("2"))
	r.exempt(t, firmware)
	r.wantSigned(t, driverAsHello("1:0"))
	old := hello("1")
	old.Version = "1:1"
	old.Source = "hello (1)"
	r.wantRefused(t, "1 is lower than 2,", old)
}

func TestAFileThatIsKnownAsAnotherPackageMayNotGoBelowTheFloor(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("2"))
	r.exempt(t, firmware)
	r.wantSigned(t, hello("2"), firmware)
	r.wantRefused(t, "it is a file of the package firmware", driverAsHello("0"))
	r.wantRefused(t, "list each file as one package", firmware, driverAsHello("0"))
	r.wantSigned(t, hello("2"))
	r.decide(t, firmware)
	r.wantRefused(t, "it is a file of the package firmware", driverAsHello("0"))
}

func TestARollbackToAFileThatWasNeverRebuiltNeedsOnlyItsExemption(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexNew)
	_, r.lastDecided = buildListing(t, hello("1"))
	r.decide(t, hello("2"), hello("3"))
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("2"))
	r.exempt(t, hello("1"))
	r.wantSigned(t, hello("1"))
	r.now += 10
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("3"))
}

func TestAfterAnUnknownVersionHasLeftTheAdminsMustExemptTheNextFile(t *testing.T) {
	t.Parallel()
	for way, between := range map[string][]evidencetest.Package{"removed": nil, "displaced": {driverAsHello("0")}} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			r := newRepository(t, attest.IndexNew)
			_, r.lastDecided = buildListing(t, hello("2"))
			r.decide(t, hello("1"), hello("3"), hello("4"))
			r.exempt(t, firmware)
			r.wantSigned(t, hello("2"))
			r.wantSigned(t, between...)
			r.wantRefused(t, "exempt this file once", hello("1"))
			r.wantRefused(t, "exempt this file once", hello("3"))
			r.exempt(t, hello("3"))
			r.wantSigned(t, hello("3"))
			r.now += 10
			r.wantSigned(t)
			r.wantSigned(t, hello("4"))
		})
	}
}

func TestUnderTheRuleReportAPackageReturnsAfterAnUnknownVersion(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexReport)
	r.wantSigned(t, hello("2"))
	r.wantSigned(t)
	r.wantSigned(t, hello("3"))
}

func TestADecidedFileMayReturnBesideANewerVersionUnlessItIsWithdrawn(t *testing.T) {
	t.Parallel()
	for _, rule := range attest.IndexRules() {
		r := newRepository(t, rule)
		old := r.decide(t, hello("2"), hello("1"))
		r.wantSigned(t, hello("1"))
		r.wantSigned(t, hello("2"))
		r.wantSigned(t, hello("1"), hello("2"))
		r.wantRefused(t, "1 is lower than 2", hello("1"))
		r.wantSigned(t, hello("2"))
		r.Withdraw(t, old.ID)
		r.follow(t)
		r.wantRefused(t, "withdrawn", hello("1"), hello("2"))
	}
}

func TestAPublishersWithdrawalDoesNotMakeTheVersionBesideItTheNewest(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	newest := r.decide(t, hello("1"), hello("2"))
	r.wantSigned(t, hello("1"), hello("2"))
	r.LogWithdrawal(t, r.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: newest.ID})
	r.follow(t)
	r.wantRefused(t, "only an admin's withdrawal of 2", hello("1"))
	r.LogWithdrawal(t, r.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: attest.SHA256([]byte(hello("2").Content))})
	r.follow(t)
	r.wantSigned(t, hello("1"))
}

func TestAnAdminsWithdrawalGoesBackOnlyToThePrecedingVersion(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	bad := r.listWithdrawable(t)
	r.wantSigned(t, hello("1"), hello("3"))
	r.Withdraw(t, bad)
	r.follow(t)
	r.wantRefused(t, "1 is lower than 2,", hello("1"))
}

func TestWithoutKeepExemptedAVersionThatStayedBesideAWithdrawnOneMayLeaveAndReturn(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	bad := r.decide(t, hello("2"), hello("3"))
	r.wantSigned(t, hello("2"), hello("3"))
	r.Withdraw(t, bad.ID)
	r.follow(t)
	r.wantSigned(t, hello("2"))
	r.wantSigned(t)
	r.wantSigned(t, hello("2"))
}

func TestARollbackLowersNothingOnceTheHigherVersionIsBack(t *testing.T) {
	t.Parallel()
	for way, between := range map[string][]evidencetest.Package{"removed": nil, "displaced": {driverAsHello("0")}} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			r := newKeepingRepository(t, attest.IndexAll)
			r.decide(t, hello("1"), hello("2"), hello("3"))
			r.wantSigned(t, hello("3"))
			r.exempt(t, hello("1"))
			r.wantSigned(t, hello("1"))
			r.wantSigned(t, hello("3"))
			r.now += 10
			r.exempt(t, firmware)
			r.wantSigned(t, between...)
			r.wantSigned(t, between...)
			r.wantRefused(t, "2 is lower than 3", hello("2"))
		})
	}
}

func TestAReplacedFileThatWasNeverDecidedDoesNotReturnBesideANewerVersion(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexReport)
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("2"))
	r.wantRefused(t, "cannot return", hello("1"), hello("2"))
}

func TestTheVersionThatAnExemptFileDisplacedMayReturn(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("2"))
	r.wantSigned(t, hello("2"))
	r.exempt(t, hello("1"))
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("2"))
}

func TestAFileThatIsRenamedLeavesItsFloorBehind(t *testing.T) {
	t.Parallel()
	for _, rule := range attest.IndexRules() {
		r := newRepository(t, rule)
		r.decide(t, hello("1"), hello("2"))
		r.exempt(t, hello("2"))
		r.wantSigned(t, hello("2"))
		r.wantSigned(t, evidencetest.Package{Name: "other", Version: "2", Content: hello("2").Content})
		r.wantRefused(t, "1 is lower than 2", hello("1"))
	}
}

func TestIfARollbackIsWithdrawnTheHigherVersionMayReturn(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	r.decide(t, hello("2"))
	r.wantSigned(t, hello("2"))
	r.exempt(t, hello("1"))
	r.wantSigned(t, hello("1"))
	r.LogWithdrawal(t, r.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: attest.SHA256([]byte(hello("1").Content))})
	r.follow(t)
	r.wantSigned(t, hello("2"))
}
