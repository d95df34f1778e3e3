package health_test

import (
	"context"
	"crypto/x509"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
)

const day = 24 * time.Hour

var now = time.Date(2040, 1, 1, 12, 0, 0, 0, time.UTC)

func TestAPolicyWarnsFromNinetyDaysBeforeItsEndAndStopsAfterIt(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		left  time.Duration
		level health.Level
		text  string
	}{
		{90*day + time.Second, health.OK, "policy 7 is valid until 2040-03-31"},
		{90 * day, health.Warning, "policy 7 expires on 2040-03-31, in 90 days"},
		{time.Second, health.Warning, "policy 7 expires on 2040-01-01, in less than a day"},
		{0, health.Stopped, "policy 7 expired on 2040-01-01"},
	} {
		f := health.OfPolicy(&policy.Policy{Serial: 7, Expires: attest.At(now.Add(test.left))}, now)[0]
		warns := test.level != health.OK
		if f.Level != test.level || f.Text != test.text || f.ForEverybody() != warns || strings.Contains(f.Advice, "`reprosign policy edit --renew`") != warns {
			t.Errorf("%v before the end: %+v", test.left, f)
		}
	}
}

func rebuilder(name, operator string, left time.Duration, architectures ...string) policy.Rebuilder {
	key, err := attest.NewSigningKey(name, evidencetest.Ed25519(name))
	if err != nil {
		panic(err)
	}
	return policy.Rebuilder{Key: key.VerifierKey, Operator: operator, Architectures: architectures, ValidUntil: attest.At(now.Add(left))}
}

func levels(findings []health.Finding) map[string]health.Level {
	all := map[string]health.Level{}
	for _, f := range findings {
		all[f.Name] = f.Level
	}
	return all
}

func TestOnlyARebuildersKeyThatEndsBeforeThePolicyHasItsOwnWarning(t *testing.T) {
	t.Parallel()
	p := &policy.Policy{Expires: attest.At(now.Add(80 * day)), Rebuilders: []policy.Rebuilder{rebuilder("early", "a", day), rebuilder("same", "b", 80*day)}}
	if diff := cmp.Diff(map[string]health.Level{"": health.Warning, "early": health.Warning}, levels(health.OfPolicy(p, now))); diff != "" {
		t.Error(diff)
	}
}

func TestAShortLivedCertificateOfTheBusWarnsOnlyInItsLastQuarter(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		life, left time.Duration
		want       health.Level
	}{{7300 * day, 91 * day, health.OK}, {7300 * day, 89 * day, health.Warning}, {90 * day, 30 * day, health.OK}, {90 * day, 20 * day, health.Warning}, {90 * day, -day, health.Problem}} {
		end := now.Add(test.left)
		if f := health.OfTLSCertificate(health.RoleBus, "it", &x509.Certificate{NotBefore: end.Add(-test.life), NotAfter: end}, now); f.Level != test.want {
			t.Errorf("%+v: %+v", test, f)
		}
	}
}

func TestRebuildersCountOncePerOperatorAndArchitecture(t *testing.T) {
	t.Parallel()
	p := &policy.Policy{
		Rebuilders: []policy.Rebuilder{
			rebuilder("a1", "a", day, "amd64"), rebuilder("a2", "a", day, "amd64", "arm64"), rebuilder("b", "b", day, "amd64", "arm64"),
			rebuilder("c", "c", day, "amd64"), rebuilder("lapsed", "d", 0, "amd64"),
		},
		Suites: []policy.Suite{{Name: "stable", Threshold: 2, Rebuilders: []string{"a1", "a2", "b", "c", "lapsed"}}},
	}
	for online, want := range map[string]health.Level{"a2 b": health.Note, "a1 a2": health.Problem, "a1 b c": health.Problem, "a2 lapsed": health.Problem} {
		isOnline := func(name string) bool { return strings.Contains(" "+online+" ", " "+name+" ") }
		if f := health.OfRebuilders(p, isOnline, isOnline, now)[0]; f.Level != want {
			t.Errorf("%s online: %+v, want %s", online, f, want)
		}
	}
}

func TestAProcessWhoseKeyWasReplacedOrRemovedStopsSigning(t *testing.T) {
	t.Parallel()
	own := rebuilder("signer", "", 0).Key
	replaced, err := attest.NewSigningKey("signer", evidencetest.Ed25519("next"))
	if err != nil {
		t.Fatal(err)
	}
	for i, signers := range [][]policy.Party{{{Key: own}}, {{Key: replaced.VerifierKey}}, {}} {
		p := &policy.Policy{Signers: signers}
		if found := health.OfOwnKey("signer", own, p.SignerKey); (health.Worst(found) == health.Stopped) != (i > 0) {
			t.Errorf("policy %d: %+v", i, found)
		}
	}
}

func TestMergeKeepsTheWorstFindingAboutEachThing(t *testing.T) {
	t.Parallel()
	forked, disk := health.Forked("why"), health.Finding{Level: health.OK, Topic: health.Disk}
	got := health.Merge([]health.Finding{disk, {Level: health.OK, Topic: health.Log}}, []health.Finding{forked, health.Forked("later")})
	if diff := cmp.Diff([]health.Finding{forked, disk}, got); diff != "" {
		t.Error(diff)
	}
}

func TestSlowChecksAreAnsweredWithTheResultBefore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		results, calls := make(chan []health.Finding), 0
		r := health.NewRecent(func(context.Context) []health.Finding { calls++; return <-results })
		for range 2 {
			if got := r.Findings(t.Context()); got[0] != health.Checking {
				t.Errorf("before the first result: %+v", got)
			}
		}
		results <- []health.Finding{health.Forked("why")}
		synctest.Wait()
		if got := r.Findings(t.Context()); got[0] != health.Forked("why") || calls != 1 {
			t.Errorf("after %d checks: %+v", calls, got)
		}
	})
}

func TestAFaultyKeyAloneDoesNotMeanThatNothingCanBeSigned(t *testing.T) {
	t.Parallel()
	key := health.Finding{Level: health.Stopped, Topic: health.Certificate}
	warning := health.Finding{Level: health.Warning, Topic: health.Disk}
	if got := health.Consequence(warning, key); got != "no suite has all the keys that it needs" {
		t.Errorf("with a faulty key: %s", got)
	}
	device := health.Finding{Level: health.Stopped, Topic: health.Device}
	if got := health.Consequence(key, device); got != "nothing can be signed" {
		t.Errorf("with a faulty device too: %s", got)
	}
}

func TestAPolicyThatRemovesACertificateEndsOnlyTheFindingsAboutIt(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.Options{}).Policy
	removed := evidencetest.Certify(t, "removed").Fingerprint()
	kept := []health.Finding{
		{Topic: health.Certificate, Name: p.Suites[0].Certificates[0].Fingerprint},
		{Topic: health.Certificate, Name: "damaged.asc"},
	}
	all := append([]health.Finding{{Topic: health.Certificate, Name: removed}, {Topic: health.Certificate, Name: "second/" + removed}}, kept...)
	if diff := cmp.Diff(kept, health.WithoutRetired(all, &p)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestTheRuleReportIsAWarningWhereItUndoesAProtection(t *testing.T) {
	t.Parallel()
	indexes := []policy.Index{{Name: "open", Rule: attest.IndexReport}, {Name: "strict", Rule: attest.IndexNew}}
	at := time.Unix(0, 0)
	p := &policy.Policy{Expires: attest.At(at.AddDate(1, 0, 0)), Suites: []policy.Suite{
		{Name: "adopted", Indexes: indexes},
		{Name: "confirmed", Indexes: indexes, ConfirmedBuilds: true},
		{Name: "tags", Indexes: indexes, Tags: []policy.TagRule{{Source: "*"}}},
	}}
	want := map[string]health.Level{"": health.OK, "confirmed.open": health.Warning, "tags.open": health.Warning}
	if diff := cmp.Diff(want, levels(health.OfPolicy(p, at))); diff != "" {
		t.Errorf("the findings differ (-want +got):\n%s", diff)
	}
}
