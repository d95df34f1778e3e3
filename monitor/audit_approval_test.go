package monitor_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

// withApprovers returns a published log that has only its policy, which names approvers.
func withApprovers(t *testing.T, witnesses int) *monitortest.Log {
	t.Helper()
	l := monitortest.New(t, evidencetest.New(t, evidencetest.Options{Approvals: true, Witnesses: witnesses}))
	l.World.Log.Now = evidencetest.Opened + 300
	l.Record(t, attest.RecordPolicy, l.Envelope)
	l.Publish(t)
	return l
}

func TestEachApprovedDecisionIsAnnouncedOnceAndInFull(t *testing.T) {
	t.Parallel()
	posts := make(chan string, 10)
	hook := serve(t, handler(func(_ http.ResponseWriter, body string) { posts <- body }))
	s := newMonitorFixture(t, withApprovers(t, 2), func(c *monitor.Config) { c.Webhook = hook })
	file := s.NewApprovedFile()
	file.Approval.Reason = strings.Repeat("x", attest.MaxReason)
	s.SignApproved(t, file)
	s.Publish(t)
	what := fmt.Sprintf("file image.iso in suite stable is approved by 2 of 3, not rebuilt (SHA-256 %s); approvers: approver-1, approver-2; reason: %q",
		file.Approval.SHA256, file.Approval.Reason)
	p := s.runPass(t)
	if len(p.Raised) != 1 || p.Raised[0].Kind != monitor.Approved || p.Raised[0].What != what || p.Alarming() {
		t.Fatalf("raised %v, alarming: %v", p.Raised, p.Alarming())
	}
	s.restart(t)
	s.wantQuiet(t)
	s.NewApprovedTag().Sign(t) // decided only
	s.Publish(t)
	s.wantRaised(t, "tag v1.2 of hello in suite stable is approved by 2 of 3, not rebuilt (commit a1a1", monitor.Approved)
	s.now += 1800
	s.wantQuiet(t)
	if len(posts) != 2 {
		t.Fatalf("%d posts, expected 2", len(posts))
	}
	if post := <-posts; !strings.Contains(post, `"kind":"approved"`) || !strings.Contains(post, `"approval":"`+file.SealedApproval.Digest().String()) {
		t.Errorf("posted %s", post)
	}
}

func TestWhatAnApprovalDoesNotAllowIsAnAlarm(t *testing.T) {
	t.Parallel()
	type approved = evidencetest.Approved
	for text, c := range map[string]struct {
		before func(l *monitortest.Log, x *approved)
		raised []monitor.Kind
	}{
		"policy 1 does not allow the decision about tag v1.2 of hello: too few approvers": {
			func(l *monitortest.Log, x *approved) { x.Approvers[1] = l.Admins[0] },
			[]monitor.Kind{monitor.Unapproved, monitor.LoneSignature},
		},
		"tag name is taken": {func(l *monitortest.Log, x *approved) {
			l.NewApprovedTag().Sign(t)
			x.SetTag(strings.Repeat("b2", 20))
		}, []monitor.Kind{monitor.Approved, monitor.Unapproved, monitor.LoneSignature}},
		"its decision does not count": { // the signer dated it back
			func(l *monitortest.Log, x *approved) { x.Approval.Until = l.World.Log.Now },
			[]monitor.Kind{monitor.Approved, monitor.LoneSignature},
		},
		"although admin-1 withdrew it at log entry 1": {
			func(l *monitortest.Log, x *approved) { withdrawFile(t, l, x.Approval.SHA256) },
			[]monitor.Kind{monitor.Approved, monitor.LoneSignature},
		},
		"the decision about approved tag v1.2 of hello was logged after policy 1 had ended": {
			func(l *monitortest.Log, _ *approved) { l.Record(t, attest.RecordPolicy, l.Seal(t, nextPolicy(l))) },
			[]monitor.Kind{monitor.LateDecision, monitor.NewPolicy, monitor.LoneSignature},
		},
	} {
		l := withApprovers(t, 2)
		x := l.NewApprovedTag()
		c.before(l, x)
		l.SignApproved(t, x)
		l.Publish(t)
		s := newMonitorFixture(t, l, nil)
		s.wantRaised(t, text, c.raised...)
		s.restart(t)
		s.wantQuiet(t)
		report, err := monitor.Verify(t.Context(), open(t, l.Serve(t)), pinned(l), monitor.VerifyOptions{})
		if diff := cmp.Diff(c.raised, kinds(report.Findings)); diff != "" || !errors.Is(err, monitor.ErrNotVerified) {
			t.Errorf("%s: %v, findings (-expected +got):\n%s", text, err, diff)
		}
	}
}

func withdrawFile(t *testing.T, l *monitortest.Log, file attest.Digest) {
	t.Helper()
	e, err := attest.Withdrawal{Role: attest.RoleAdmin, By: "admin-1", File: file, Reason: "malware", At: evidencetest.Opened}.Seal(l.Admins[0])
	testkit.Check(t, err)
	l.Record(t, attest.RecordWithdrawal, e)
}

func TestAWithdrawalBetweenDecisionAndSignatureIsReportedButNoViolation(t *testing.T) {
	t.Parallel()
	s := newMonitorFixture(t, withApprovers(t, 0), nil)
	x := s.NewApprovedFile().Sign(t)
	withdrawFile(t, s.Log, x.Approval.SHA256)
	x.Made(t)
	s.Publish(t)
	s.wantRaised(t, "not rebuilt", monitor.Approved, monitor.SignedAfterStop)
}

func TestAnApprovedSignatureWithoutItsEvidenceIsAnAlarmUntilThatIsServed(t *testing.T) {
	t.Parallel()
	encode := func(x *evidencetest.Approved) []byte {
		data, err := x.Bundle(t).Encode()
		testkit.Check(t, err)
		return data
	}
	for text, served := range map[string]func(x, other evidencetest.Approved) []byte{
		"its evidence is not served": func(_, _ evidencetest.Approved) []byte { return nil },
		"about another decision":     func(_, other evidencetest.Approved) []byte { return encode(&other) },
		"does not verify": func(x, other evidencetest.Approved) []byte {
			x.Signature = other.Signature
			return encode(&x)
		},
	} {
		l := withApprovers(t, 0)
		x, other := l.NewApprovedFile(), l.NewApprovedTag().Sign(t)
		l.SignApproved(t, x)
		l.Publish(t)
		path := monitortest.ApprovedEvidencePath(x)
		genuine := l.File(path)
		l.Set(path, served(*x, *other))
		if _, err := monitor.Verify(t.Context(), open(t, l.Serve(t)), pinned(l), monitor.VerifyOptions{}); !errors.Is(err, monitor.ErrNotVerified) {
			t.Errorf("%s: %v", text, err)
		}
		if _, err := monitor.Verify(t.Context(), open(t, l.Serve(t)), pinned(l), monitor.VerifyOptions{WithoutEvidence: true}); err != nil {
			t.Errorf("%s, without evidence: %v", text, err)
		}
		s := newMonitorFixture(t, l, nil)
		s.wantRaised(t, "not rebuilt", monitor.Approved, monitor.Approved)
		s.restart(t)
		s.now += 3600
		s.wantRaised(t, text, monitor.MissingEvidence)
		l.Set(path, genuine)
		s.now += 3600
		s.wantQuiet(t)
	}
}

func TestEvidenceMustHaveTheSignatureThatTheLogNames(t *testing.T) {
	t.Parallel()
	l := withApprovers(t, 0)
	x := l.NewApprovedFile().Sign(t)
	data, err := x.Bundle(t).Encode()
	testkit.Check(t, err)
	l.Set(monitortest.ApprovedEvidencePath(x), data)
	x.Signature = []byte("made in secret")
	x.Made(t)
	l.Publish(t)
	report, err := monitor.Verify(t.Context(), open(t, l.Serve(t)), pinned(l), monitor.VerifyOptions{})
	if !errors.Is(err, monitor.ErrNotVerified) || !strings.Contains(fmt.Sprint(report.Findings), "another entry or signature than the log") {
		t.Errorf("%v, findings %v", err, report.Findings)
	}
}

func TestApprovedSignaturesExplainTheDevicesCount(t *testing.T) {
	t.Parallel()
	m := &fakeSignerMetrics{certificate: evidencetest.Certify(t, evidencetest.ApprovedHolder).Fingerprint()}
	source, err := monitor.Open(serve(t, m))
	testkit.Check(t, err)
	s := newMonitorFixture(t, withApprovers(t, 0), func(c *monitor.Config) { c.Logs[0].Device = source })
	s.wantQuiet(t)
	s.SignApproved(t, s.NewApprovedFile())
	s.NewApprovedTag().Sign(t) // a decision alone explains nothing
	s.Publish(t)
	m.made.Add(2)
	s.wantRaised(t, "not rebuilt", monitor.Approved, monitor.Approved)
	s.restart(t)
	s.now += 3600
	s.wantRaised(t, "the log and recorded attempts explain 1: 1 are unexplained", monitor.DeviceCount)
}

func TestACertificateOfReproducedFilesThatSignsByApprovalIsAnAlarm(t *testing.T) {
	t.Parallel()
	s := newMonitorFixture(t, withApprovers(t, 0), nil)
	put := func(artifacts, approved string) {
		t.Helper()
		next := nextPolicy(s.Log)
		next.Suites = slices.Clone(next.Suites)
		next.Suites[0].Certificates = []policy.Certificate{
			{Fingerprint: evidencetest.Certify(t, artifacts).Fingerprint(), Use: policy.UseArtifacts},
			{Fingerprint: evidencetest.Certify(t, approved).Fingerprint(), Use: policy.UseApproved},
		}
		s.Use(t, s.Seal(t, next))
		s.Record(t, attest.RecordPolicy, s.Envelope)
		s.Publish(t)
	}
	put("next", "next approved")
	s.wantRaised(t, "policy 2", monitor.NewPolicy)
	put("next", evidencetest.Suite)
	s.wantRaised(t, "between approved and reproduced files: "+s.Certificate.Fingerprint(), monitor.Repurposed, monitor.NewPolicy)
	put("next", evidencetest.Suite)
	s.wantRaised(t, "policy 4", monitor.NewPolicy)
	// Its old signatures by approval would pass in the keyring for reproduced files.
	put("next approved", evidencetest.Suite)
	s.wantRaised(t, "between approved and reproduced files: "+evidencetest.Certify(t, "next approved").Fingerprint(), monitor.Repurposed, monitor.NewPolicy)
}
