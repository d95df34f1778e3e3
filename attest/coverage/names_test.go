package coverage_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
