package monitor_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

// indexed returns a log with a release, and an index that was decided and signed.
func indexed(t *testing.T) (*monitortest.Log, *evidencetest.Index) {
	t.Helper()
	l := lawful(t, evidencetest.Options{Index: policy.IndexApt, Change: func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexNew }})
	x := l.NewIndex()
	x.Decision.Counts.Packages = x.Decision.Counts.Covered
	l.SignIndex(t, x)
	l.Publish(t)
	return l, x
}

// follow returns the index that comes after another one.
func follow(x *evidencetest.Index) *evidencetest.Index {
	next := *x
	next.Decision.Request, next.Decision.Previous = attest.Digest{}, x.SealedDecision.Digest()
	next.Decision.Decided += 60
	next.Decision.Date += 60
	next.Request.File.SHA256[0]++
	next.Decision.File = next.Request.File
	return &next
}

func TestAPolicyThatPermitsMoreForAnIndexIsAnAlarm(t *testing.T) {
	t.Parallel()
	l, _ := indexed(t)
	s := newMonitorFixture(t, l, nil)
	s.wantQuiet(t)
	put := func(change func(s *policy.Suite)) {
		t.Helper()
		next := nextPolicy(s.Log)
		next.Suites = slices.Clone(next.Suites)
		next.Suites[0].Indexes, next.Suites[0].Certificates = slices.Clone(next.Suites[0].Indexes), slices.Clone(next.Suites[0].Certificates)
		change(&next.Suites[0])
		s.Use(t, s.Seal(t, next))
		s.Record(t, attest.RecordPolicy, s.Envelope)
		s.Publish(t)
	}
	put(func(s *policy.Suite) { s.Indexes[0].Rule = attest.IndexAll })
	s.wantRaised(t, "policy 2", monitor.NewPolicy)
	put(func(s *policy.Suite) {
		s.Indexes[0].Rule, s.Indexes[0].Unchecked, s.Certificates[1].Shared = attest.IndexReport, []string{"*/binary-armel/*"}, true
	})
	s.wantRaised(t, "policy 3 permits more: index main of suite stable: rule changes from all to report; "+
		"index main of suite stable: unchecked changes from none to */binary-armel/*; index main of suite stable: its certificate becomes shared",
		monitor.LooserIndex, monitor.NewPolicy)
	put(func(s *policy.Suite) { s.Indexes[0].Rule, s.Indexes[0].Validity = attest.IndexAll, 3600 })
	s.wantRaised(t, "policy 4", monitor.NewPolicy)
	put(func(s *policy.Suite) { s.Indexes, s.Certificates = nil, s.Certificates[:1] })
	s.wantRaised(t, "policy 5", monitor.NewPolicy)
	// An index that was away is compared with what was said of it last.
	put(func(s *policy.Suite) {
		s.Indexes = []policy.Index{{Format: policy.IndexApt, Name: evidencetest.IndexName, Publishers: []string{"publisher"}, Rule: attest.IndexAll}}
		s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: evidencetest.Certify(t, evidencetest.IndexName).Fingerprint(), Index: evidencetest.IndexName, Use: policy.UseIndex})
	})
	s.wantRaised(t, "index main of suite stable: validity changes from 1h to none", monitor.LooserIndex, monitor.NewPolicy)
	put(func(s *policy.Suite) { s.Indexes[0].Name, s.Certificates[1].Index = "renamed", "renamed" })
	s.wantRaised(t, "index renamed of suite stable gets certificate", monitor.LooserIndex, monitor.NewPolicy)
	put(func(s *policy.Suite) {
		s.Certificates[0].Fingerprint, s.Certificates[0].Shared, s.Certificates[1].Shared = s.Certificates[1].Fingerprint, true, true
	})
	s.wantRaised(t, "the files of suite stable get certificate", monitor.LooserIndex, monitor.NewPolicy)
	put(func(s *policy.Suite) { s.Indexes[0].PublishedAs = "trixie" })
	s.wantRaised(t, "policy 9", monitor.NewPolicy)
	put(func(s *policy.Suite) { s.Indexes[0].PublishedAs = "sid" })
	s.wantRaised(t, "published_as changes from trixie to sid", monitor.LooserIndex, monitor.NewPolicy)
	put(func(s *policy.Suite) { s.Indexes[0].Relations = true })
	s.wantRaised(t, "policy 11", monitor.NewPolicy)
	put(func(s *policy.Suite) { s.Indexes[0].Relations = false })
	s.wantRaised(t, "relations", monitor.LooserIndex, monitor.NewPolicy)
	s.wantQuiet(t)
}

func TestAnExemptionThatSoonEndsIsAnAlarmUntilALaterOne(t *testing.T) {
	t.Parallel()
	l, _ := indexed(t)
	s := newMonitorFixture(t, l, nil)
	const day = 86400
	approve := func(until attest.Time, files ...attest.Digest) {
		t.Helper()
		a := attest.Approval{Kind: attest.ApprovalListing, Digests: files, Reason: "no way to build it yet", At: s.now, Until: until}
		e, err := a.Seal(s.Admins[0])
		if err == nil {
			err = e.AddSignature(s.Admins[1])
		}
		testkit.Check(t, err)
		s.Record(t, attest.RecordApproval, e)
		s.Publish(t)
	}
	approve(s.now+20*day, attest.Digest{1}, attest.Digest{2})
	s.wantQuiet(t)
	s.now += 5 * day
	s.wantQuiet(t)
	s.now += day
	s.wantRaised(t, "which allows indexes to list 01", monitor.ExemptionEnds)
	s.restart(t)
	s.wantQuiet(t, monitor.ExemptionEnds)
	approve(s.now+60*day, attest.Digest{1})
	s.wantQuiet(t, monitor.ExemptionEnds) // the other file is not in it
	approve(s.now+60*day, attest.Digest{2})
	s.wantQuiet(t)
}

func TestSignaturesOverIndexesExplainTheDevicesCount(t *testing.T) {
	t.Parallel()
	l, x := indexed(t)
	m := &fakeSignerMetrics{certificate: evidencetest.Certify(t, evidencetest.IndexName).Fingerprint()}
	m.made.Store(3) // with the certificate's own
	source, err := monitor.Open(serve(t, m))
	testkit.Check(t, err)
	s := newMonitorFixture(t, l, func(c *monitor.Config) { c.Logs[0].Device = source })
	s.wantQuiet(t)
	s.SignIndex(t, follow(x))
	s.Publish(t)
	m.made.Add(2)
	s.wantQuiet(t)
	s.now += 3600
	s.wantQuiet(t)
	m.made.Add(1)
	s.wantQuiet(t)
	s.now += 3600
	s.wantRaised(t, "the log and recorded attempts explain 5: 1 are unexplained", monitor.DeviceCount)
	report, err := monitor.Verify(t.Context(), open(t, l.Serve(t)), pinned(l), monitor.VerifyOptions{})
	if err != nil || report.Signatures != 2+4 {
		t.Errorf("%d signatures, %v", report.Signatures, err)
	}
}

// Two signers may decide at one time. The first in the log counts; the other is no
// fault, as long as nothing is signed on it.
func TestAnIndexDecisionThatCameSecondIsNoAlarmUntilItIsSignedOn(t *testing.T) {
	t.Parallel()
	l, x := indexed(t)
	s := newMonitorFixture(t, l, nil)
	first, second := follow(x), follow(x)
	second.Decision.Decided++
	s.SignIndex(t, first)
	second.Sign(t)
	s.Publish(t)
	s.wantQuiet(t)
	second.Made(t)
	s.Publish(t)
	s.wantRaised(t, "signatures on a decision about an index", monitor.LoneSignature)
	stranger := follow(first)
	stranger.Decision.Rule = attest.IndexReport
	stranger.Sign(t)
	s.Publish(t)
	s.wantRaised(t, "is decided by rule report, its policy says new", monitor.ForeignEntry)
	unknown := follow(first)
	unknown.Decision.Previous = attest.Digest{1}
	unknown.Sign(t)
	s.Publish(t)
	s.wantRaised(t, "does not follow the newest one", monitor.ForeignEntry)
}
