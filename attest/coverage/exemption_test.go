package coverage_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var firmware = evidencetest.Package{Name: "firmware", Version: "1", Content: "nobody can build this"}

// newKeepingRepository is [newRepository] with an index that has keep_exempted.
func newKeepingRepository(t *testing.T, rule attest.IndexRule) *repository {
	t.Helper()
	r := newRepository(t, rule)
	r.nextPolicy(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = true })
	return r
}

// nextPolicy puts a changed policy into force.
func (r *repository) nextPolicy(t *testing.T, change func(*policy.Policy)) {
	t.Helper()
	p, err := policy.Parse(r.Envelope.Payload)
	if err != nil {
		t.Fatal(err)
	}
	p.Serial++
	p.Issued++
	p.Previous = r.Version.Digest
	change(&p)
	r.Envelope = r.Seal(t, p)
	r.Log.Record(t, attest.RecordPolicy, r.Coordinator, r.Envelope)
	r.follow(t)
	r.Version = r.follower.InForce()
	r.rules = &r.Version.Suites[0].Indexes[0]
}

// stealFirstAdmin declares the key of an admin stolen from the first entry on.
func (r *repository) stealFirstAdmin(t *testing.T) {
	t.Helper()
	next := evidencetest.Ed25519Key(t, "next admin", r.Admins[0].Name())
	r.Admins = append(r.Admins, next)
	r.nextPolicy(t, func(p *policy.Policy) {
		p.Stolen = []policy.Stolen{{Key: p.Admins.Keys[0]}}
		p.Admins.Keys[0] = next.VerifierKey
	})
}

func TestAListedFileOutlastsItsExemptionAndIsReported(t *testing.T) {
	t.Parallel()
	for _, rule := range attest.IndexRules() {
		r := newKeepingRepository(t, rule)
		r.exempt(t, firmware)
		r.wantSigned(t, firmware)
		r.now += 10
		r.decide(t, hello("1"))
		r.wantSigned(t, firmware)
		got := r.publish(t, firmware, hello("1"))
		if want := (attest.Counts{Packages: 2, Covered: 1, Kept: 1}); got.Counts != want || got.Refused > 0 {
			t.Fatalf("%s: got %+v, want %+v", rule, got, want)
		}
		if !strings.Contains(got.Uncovered[0].Why, "its exemption has ended") {
			t.Errorf("%s: reported as %v", rule, got.Uncovered)
		}
	}
}

func TestAnEndedExemptionAdmitsNoFileThatIsNotListed(t *testing.T) {
	t.Parallel()
	for _, rule := range []attest.IndexRule{attest.IndexNew, attest.IndexAll} {
		r := newKeepingRepository(t, rule)
		r.exempt(t, firmware)
		r.wantSigned(t, firmware)
		r.now += 10
		renamed := firmware
		renamed.Version = "2"
		r.wantRefused(t, "its exemption has ended", renamed)
		r.wantSigned(t)
		r.wantRefused(t, "its exemption has ended", firmware)
	}
}

func TestARefusalAfterTheEndSaysHowListedFilesCanStay(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.exempt(t, firmware)
	r.wantSigned(t, firmware)
	r.now += 10
	r.wantRefused(t, "policy edit --keep-exempted on", firmware)
	r.nextPolicy(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = true })
	r.wantSigned(t, firmware)
}

func TestTheRuleAllKeepsOnlyWhatAnExemptionHasListed(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexReport)
	r.exempt(t, firmware)
	r.now += 10
	r.wantSigned(t, firmware)
	r.nextPolicy(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexNew })
	r.wantSigned(t, firmware)
	r.nextPolicy(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexAll })
	r.wantRefused(t, "its exemption has ended", firmware)

	r = newKeepingRepository(t, attest.IndexAll)
	_, r.lastDecided = buildListing(t, firmware)
	r.wantRefused(t, "no decision", firmware)
}

func TestNoFileOutlastsAnExemptionByStolenKeys(t *testing.T) {
	t.Parallel()
	for _, rule := range []attest.IndexRule{attest.IndexNew, attest.IndexAll} {
		r := newKeepingRepository(t, rule)
		r.exempt(t, firmware)
		r.wantSigned(t, firmware)
		r.now += 10
		r.wantSigned(t, firmware)
		r.stealFirstAdmin(t)
		r.wantRefused(t, "its exemption has ended", firmware)
	}
}

// allStopped is a log in which every decision rests on a stolen key.
type allStopped struct{ *translog.Follower }

func (allStopped) Stopped(_, _ string) error { return errors.New("its key was stolen") }

func TestAnEndedExemptionKeepsNoFileWhoseDecisionIsStopped(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	r.exempt(t, hello("1"))
	r.decide(t, hello("1"))
	r.wantSigned(t, hello("1"))
	q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, At: r.now + 10}
	if got := coverage.Judge(allStopped{r.follower}, q, r.lastDecided, r.lastDecided); got.Refused != 1 {
		t.Errorf("got %+v, want a refusal", got)
	}
}

func TestARollbackOutlastsItsExemptionAndUpgradesFollow(t *testing.T) {
	t.Parallel()
	for _, rule := range attest.IndexRules() {
		r := newKeepingRepository(t, rule)
		r.decide(t, hello("1"), hello("2"), hello("3"))
		r.exempt(t, hello("3")) // The end of this one must not keep version 3 from returning.
		r.wantSigned(t, hello("1"))
		r.wantSigned(t, hello("3"))
		r.exempt(t, hello("1"))
		r.wantSigned(t, hello("1"))
		r.now += 10
		r.wantSigned(t, hello("1"))
		r.wantSigned(t)
		r.wantSigned(t, hello("1"))
		r.wantSigned(t, hello("2"))
		r.wantSigned(t, hello("3"))
		r.wantRefused(t, "cannot return", hello("1"))
		r.wantSigned(t)
		r.wantRefused(t, "cannot return", hello("1"))
	}
}

func TestARollbackByStolenKeysDoesNotLast(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	r.decide(t, hello("1"), hello("2"))
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("2"))
	r.exempt(t, hello("1"))
	r.wantSigned(t, hello("1"))
	r.stealFirstAdmin(t)
	r.wantRefused(t, "cannot return", hello("1"))
}

// listWithdrawable lists version 3 of hello, and returns the release of that version.
func (r *repository) listWithdrawable(t *testing.T) attest.Digest {
	t.Helper()
	release := r.decide(t, hello("1"), hello("2"), hello("2.1"), hello("3"))
	r.wantSigned(t, hello("2"))
	r.wantSigned(t, hello("3"))
	return release.ID
}

func TestAVersionThatAnAdminWithdrewHoldsNoLowerOneBack(t *testing.T) {
	t.Parallel()
	for _, removeFirst := range []bool{false, true} {
		r := newKeepingRepository(t, attest.IndexAll)
		r.Withdraw(t, r.listWithdrawable(t))
		r.follow(t)
		if removeFirst {
			r.wantSigned(t)
		}
		r.wantRefused(t, "1 is lower than 2,", hello("1"))
		r.wantRefused(t, "cannot return", hello("2"))
		r.wantSigned(t, hello("2.1"))
		r.wantSigned(t, hello("2.1"))
	}
}

func TestOnlyTheWithdrawalOfAnAdminAllowsALowerVersion(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	release := r.listWithdrawable(t)
	r.LogWithdrawal(t, r.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: release, OnlyRelease: true})
	r.LogWithdrawal(t, r.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: release})
	r.follow(t)
	r.wantRefused(t, "only an admin's withdrawal of 3", hello("2.1"))
	r.wantSigned(t)
	r.wantRefused(t, "only an admin's withdrawal of 3", hello("2.1"))

	ofFile := attest.Withdrawal{Role: attest.RoleAdmin, File: attest.SHA256([]byte(hello("3").Content))}
	lifted := r.LogWithdrawal(t, r.Admins[1], ofFile)
	r.Log.Record(t, attest.RecordApproval, r.Coordinator, evidencetest.Lift(t, r.Admins, lifted))
	r.follow(t)
	r.wantRefused(t, "lower than 3", hello("2.1"))

	thief := r.Admins[0]
	r.LogWithdrawal(t, thief, ofFile)
	r.stealFirstAdmin(t)
	r.wantRefused(t, "lower than 3", hello("2.1"))

	ofFile.At = r.now
	r.LogWithdrawal(t, r.Admins[1], ofFile)
	r.follow(t)
	r.wantSigned(t, hello("2.1"))
}

func TestTheWithdrawalOfAFormerAdminAllowsNoLowerVersion(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	r.listWithdrawable(t)
	next := evidencetest.Ed25519Key(t, "next admin", r.Admins[0].Name())
	r.Admins = slices.Concat(r.Admins, []attest.SigningKey{next})
	r.nextPolicy(t, func(p *policy.Policy) { p.Admins.Keys[0] = next.VerifierKey })
	r.LogWithdrawal(t, r.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: attest.SHA256([]byte(hello("3").Content))})
	r.follow(t)
	r.wantRefused(t, "lower than 3", hello("2.1"))
}

func TestWithoutKeepExemptedAWithdrawnVersionHoldsLowerOnesBack(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.Withdraw(t, r.listWithdrawable(t))
	r.follow(t)
	r.wantRefused(t, "policy edit --keep-exempted on", hello("2.1"))
}

func TestAThiefsFileMustGoWhateverTheAdminsSignedBeforeTheyKnew(t *testing.T) {
	t.Parallel()
	for name, seconds := range map[string]attest.Time{"shortened": 1, "renewed": 1000} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newKeepingRepository(t, attest.IndexAll)
			r.exempt(t, firmware)
			r.wantSigned(t, firmware)
			r.exemptUntil(t, firmware, r.now+seconds, r.Admins[1], r.Admins[2])
			r.wantSigned(t, firmware)
			r.stealFirstAdmin(t)
			r.wantRefused(t, "because a stolen key exempted", firmware)
		})
	}
}

func TestAfterATheftOnlyAnExemptionThatDoesNotEndEarlierKeepsAFile(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	r.exempt(t, firmware)
	r.wantSigned(t, firmware)
	r.stealFirstAdmin(t)
	r.exemptUntil(t, firmware, r.now+1, r.Admins[1], r.Admins[2])
	r.wantRefused(t, "because a stolen key exempted", firmware)
	r.exemptUntil(t, firmware, r.now+10, r.Admins[1], r.Admins[2])
	r.wantSigned(t, firmware)
	r.now += 10
	r.wantSigned(t, firmware)
}

func TestALowerVersionThatAStolenKeyAllowedMustGo(t *testing.T) {
	t.Parallel()
	for name, allow := range map[string]func(*testing.T, *repository){
		"by an exemption": func(t *testing.T, r *repository) {
			t.Helper()
			r.exempt(t, hello("2.1"))
		},
		"by a withdrawal": func(t *testing.T, r *repository) {
			t.Helper()
			r.LogWithdrawal(t, r.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: attest.SHA256([]byte(hello("3").Content))})
			r.follow(t)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newKeepingRepository(t, attest.IndexAll)
			r.listWithdrawable(t)
			r.decide(t, hello("2.2"), hello("4"))
			allow(t, r)
			r.wantSigned(t, hello("2.1"))
			r.wantSigned(t, hello("2.2"))
			r.stealFirstAdmin(t)
			r.wantRefused(t, "2.2 is lower than 3", hello("2.2"))
			r.wantSigned(t, hello("4"))
		})
	}
}

func TestEndingAThiefsRollbackAfterTheTheftLowersNoFloor(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	r.listWithdrawable(t)
	r.exempt(t, hello("2.1"))
	r.wantSigned(t, hello("2.1"))
	r.stealFirstAdmin(t)
	r.exemptUntil(t, hello("2.1"), r.now+1, r.Admins[1], r.Admins[2])
	r.wantRefused(t, "2.1 is lower than 3", hello("2.1"))
}

func TestWithoutKeepExemptedARollbackEndsUnlessANewerVersionIsBesideIt(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.listWithdrawable(t)
	r.exempt(t, hello("2"))
	r.wantSigned(t, hello("2"))
	r.now += 10
	r.wantRefused(t, "cannot return", hello("2"))
	r.wantSigned(t, hello("2"), hello("3"))
	r.wantSigned(t, hello("2"), hello("3"))
}

// newNamingRepository returns a repository in which hello is exempt by name for 100 seconds.
func newNamingRepository(t *testing.T, rule attest.IndexRule, keepExempted bool) *repository {
	t.Helper()
	r := newRepository(t, rule)
	r.nextPolicy(t, func(p *policy.Policy) {
		p.Suites[0].Indexes[0].ExemptNames = true
		p.Suites[0].Indexes[0].KeepExempted = keepExempted
	})
	r.exemptNames(t, r.now+100, r.Admins[0], r.Admins[1])
	return r
}

// exemptNames has two admins exempt the packages hello and linux.
func (r *repository) exemptNames(t *testing.T, until attest.Time, first, second attest.SigningKey) {
	t.Helper()
	e, err := attest.NameExemption{
		Log: r.Version.Log.Origin, Suite: evidencetest.Suite, Packages: []string{"hello", "linux"}, Reason: "not reproducible", Period: attest.Period{At: r.now, Until: until},
	}.Seal(first)
	testkit.Check(t, err)
	testkit.Check(t, e.AddSignature(second))
	r.Log.Record(t, attest.RecordApproval, r.Coordinator, e)
	r.follow(t)
}

func TestEachVersionOfANamedPackageCountsAsExemptUnlessItIsCovered(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, false)
	for _, version := range []string{"1", "2", "2"} {
		if got := r.publish(t, hello(version)); got.Counts != (attest.Counts{Packages: 1, Exempt: 1}) {
			t.Errorf("version %s: %+v", version, got)
		}
	}
	r.decide(t, hello("3"))
	if got := r.publish(t, hello("3")); got.Counts != (attest.Counts{Packages: 1, Covered: 1}) {
		t.Errorf("a decided version: %+v", got)
	}
	r.wantRefused(t, "no decision", hello("3"), evidencetest.Package{Name: "hello-doc", Version: "3", Content: "manual"})
}

func TestAnExemptionByNamePermitsNoStepBack(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, true)
	r.wantSigned(t, hello("2"))
	r.wantSigned(t, hello("3"))
	r.wantRefused(t, "lower than 3", hello("1"))
	r.wantRefused(t, "lower than 3", hello("1"), hello("3"))
	r.wantRefused(t, "cannot return", hello("2"))
	r.wantRefused(t, "another version replaced it", evidencetest.Package{Name: "hello", Version: "4", Content: hello("2").Content})
	r.decide(t, hello("5"))
	r.wantRefused(t, "its content differs", evidencetest.Package{Name: "hello", Version: "5", Content: "a back door"})
}

func TestRemovingAFileThatIsExemptByNamePermitsNoStepBack(t *testing.T) {
	t.Parallel()
	disguised := evidencetest.Package{Name: "hello", Version: "2.1", Content: hello("1.1").Content}
	for name, between := range map[string][]evidencetest.Package{
		"an undecided file":                   {hello("2.1")},
		"the old bytes in a higher version":   {disguised},
		"the old version beside a higher one": {hello("1.1"), hello("2.1")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newNamingRepository(t, attest.IndexAll, false)
			r.decide(t, hello("1.1"), hello("2.0"), hello("2.0.1"))
			r.wantSigned(t, hello("2.0"))
			r.wantSigned(t, between...)
			r.wantSigned(t)
			r.wantRefused(t, "1.1 is lower than 2.0", hello("1.1"))
			r.wantRefused(t, "exempt this file", hello("0.5"))
			r.now += 100
			r.nextPolicy(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].ExemptNames = false })
			r.wantRefused(t, "1.1 is lower than 2.0", hello("1.1"))
			r.wantSigned(t, hello("2.0.1"))
		})
	}
}

func TestARemovedFileThatIsExemptByNameMayReturn(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, true)
	r.decide(t, hello("2"))
	r.wantSigned(t, hello("2"))
	r.wantSigned(t, hello("3"))
	r.wantSigned(t)
	r.wantSigned(t, hello("3"))
}

func TestAWithdrawalLetsNoOldVersionInByNameBesideANewOne(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, true)
	r.Withdraw(t, r.listWithdrawable(t))
	r.follow(t)
	r.wantRefused(t, "lower than 2,", hello("0.5"), hello("2.1"))
	r.wantSigned(t, hello("2.2"))
}

func TestAnExemptionByNameNeedsThatNameInTheFileNameToo(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, false)
	r.wantRefused(t, "do not plainly name", evidencetest.Package{Name: "hello", Version: "1", Content: "sudo", File: "sudo_1_amd64.deb"})
	r.wantRefused(t, "do not plainly name", evidencetest.Package{Name: "Hello", Version: "1", Content: "capitals"})
	r.wantRefused(t, "list each file as one package", hello("1"), evidencetest.Package{Name: "sudo", Version: "1", Content: hello("1").Content})
}

func TestAfterTheEndOfAnExemptionByNameOnlyTheListedFileMayStay(t *testing.T) {
	t.Parallel()
	for _, rule := range []attest.IndexRule{attest.IndexNew, attest.IndexAll} {
		r := newNamingRepository(t, rule, true)
		r.wantSigned(t, hello("1"))
		r.now += 100
		r.wantRefused(t, "the exemption of its name has ended", hello("2"))
		r.wantSigned(t, hello("1"))
		r.nextPolicy(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = false })
		r.wantRefused(t, "--keep-exempted on", hello("1"))
	}
}

func TestWhatStolenKeysHaveExemptedByNameMustGo(t *testing.T) {
	t.Parallel()
	for _, rule := range []attest.IndexRule{attest.IndexNew, attest.IndexAll} {
		for _, staysOn := range []bool{true, false} {
			r := newNamingRepository(t, rule, true)
			r.wantSigned(t, hello("1"))
			r.nextPolicy(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].ExemptNames = staysOn })
			r.stealFirstAdmin(t)
			r.wantRefused(t, "the exemption of its name has ended", hello("1"))
		}
	}
}

func TestAnExemptionByNameCountsOnlyWhereThePolicyAllowsIt(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, true)
	r.nextPolicy(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].ExemptNames = false })
	r.wantRefused(t, "--exempt-names on", hello("1"))

	// Released programs find such an entry malformed, so it must have no effect here either.
	r = newRepository(t, attest.IndexAll)
	r.follow(t)
	r.Log.Record(t, attest.RecordApproval, r.Coordinator, r.ExemptNames(t, r.now, r.now+100, "hello"))
	facts, err := r.follower.Append(r.Log.Entries[r.follower.Size():])
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(facts[0].Problem, "allows no exemptions by name") {
		t.Errorf("the entry has the problem %q", facts[0].Problem)
	}
}

func TestAFileThatIsExemptByNameStaysIfItsSourceIsRebuiltIntoOtherBytes(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, true)
	shipped := evidencetest.Package{Name: "hello", Version: "1", Content: "the publisher's build"}
	r.wantSigned(t, shipped)
	r.decide(t, hello("1"))
	r.wantSigned(t, shipped)
	r.now += 100
	r.wantSigned(t, shipped)
	r.wantSigned(t)
	r.wantRefused(t, "its content differs", shipped)
}

func TestWhatStolenKeysHaveExemptedByNameMustGoWhateverFollowed(t *testing.T) {
	t.Parallel()
	thiefs := evidencetest.Package{Name: "hello", Version: "1", Content: "a back door"}
	for name, follow := range map[string]func(*testing.T, *repository){
		"an earlier end": func(t *testing.T, r *repository) {
			t.Helper()
			r.exemptNames(t, r.now+1, r.Admins[1], r.Admins[2])
		},
		"a decision about its file name": func(t *testing.T, r *repository) {
			t.Helper()
			r.decide(t, hello("1"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, rule := range []attest.IndexRule{attest.IndexNew, attest.IndexAll} {
				r := newNamingRepository(t, rule, true)
				r.wantSigned(t, thiefs)
				follow(t, r)
				r.stealFirstAdmin(t)
				r.wantRefused(t, "because a stolen key exempted", thiefs)
			}
		})
	}
}

func TestOnlyAnHonestExemptionOfItsNameLetsAPackageFollowAnUnknownVersion(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, true)
	r.decide(t, hello("3"))
	r.wantSigned(t, hello("2"))
	r.wantSigned(t)
	if got := r.judgeWith(t, nothingStopped{r.follower}, hello("3")); got.Refused != 0 {
		t.Errorf("before the theft: %v", got.Problems)
	}
	r.stealFirstAdmin(t)
	r.wantRefused(t, "exempt this file once", hello("3"))
	r.exemptNames(t, r.now+10, r.Admins[1], r.Admins[2])
	r.wantSigned(t, hello("3"))
}

func TestAnHonestExemptionOfItsNameDoesNotKeepAFileThatAThiefExempted(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, true)
	r.exempt(t, hello("1"))
	r.wantSigned(t, hello("1"))
	r.stealFirstAdmin(t)
	r.exemptNames(t, r.now+1000, r.Admins[1], r.Admins[2])
	r.wantRefused(t, "because a stolen key exempted", hello("1"))
	r.wantSigned(t, hello("2"))
}

func TestAFileUnderAThiefsNameStaysOnlyIfItIsExemptedAfterTheTheftIsKnown(t *testing.T) {
	t.Parallel()
	r := newNamingRepository(t, attest.IndexAll, true)
	r.wantSigned(t, hello("1"))
	r.exemptUntil(t, hello("1"), r.now+1000, r.Admins[1], r.Admins[2])
	r.stealFirstAdmin(t)
	r.wantRefused(t, "because a stolen key exempted", hello("1"))
	r.exemptUntil(t, hello("1"), r.now+10, r.Admins[1], r.Admins[2])
	r.wantSigned(t, hello("1"))
	r.now += 10
	r.wantSigned(t, hello("1"))
}
