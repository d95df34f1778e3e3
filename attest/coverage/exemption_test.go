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
