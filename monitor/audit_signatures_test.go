package monitor_test

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

// bothFind expects the same alarms of log verify, and of a monitor within an hour.
func bothFind(t *testing.T, l *monitortest.Log, text string, want ...monitor.Kind) {
	t.Helper()
	l.Publish(t)
	report, err := monitor.Verify(t.Context(), open(t, l.Serve(t)), pinned(l), monitor.VerifyOptions{})
	if diff := cmp.Diff(want, kinds(report.Findings)); diff != "" || !errors.Is(err, monitor.ErrNotVerified) {
		t.Errorf("%s: %v, findings (-expected +got):\n%s", text, err, diff)
	}
	s := newMonitorFixture(t, l, nil)
	if want[0] == monitor.MissingEvidence {
		s.wantQuiet(t)
		s.restart(t)
		s.now += 3600
	}
	s.wantRaised(t, text, want...)
}

func TestAnIndexDecisionAgainstTheRulesIsAnAlarmSignedOrNot(t *testing.T) {
	t.Parallel()
	for text, spoil := range map[string]func(*attest.IndexDecision){
		"5 of 417 packages may not be listed by rule new": func(d *attest.IndexDecision) { d.Counts.Packages += 5 },
		"decision about index main of suite stable": func(d *attest.IndexDecision) {
			d.Date += 365 * 86400
			d.ValidUntil += 365 * 86400
		},
	} {
		l, first := indexed(t)
		x := follow(first)
		spoil(&x.Decision)
		x.Sign(t)
		bothFind(t, l, text, monitor.ForbiddenIndex)
		x.Made(t)
		bothFind(t, l, text, monitor.ForbiddenIndex, monitor.LoneSignature)
	}
}

func TestASignedIndexWithoutValidEvidenceIsAnAlarm(t *testing.T) {
	t.Parallel()
	for text, sign := range map[string]func(*monitortest.Log, *evidencetest.Index){
		"its evidence is not served": func(_ *monitortest.Log, x *evidencetest.Index) { x.Sign(t).Made(t) },
		"the decision names another request": func(l *monitortest.Log, x *evidencetest.Index) {
			x.Decision.Request = attest.Digest{1}
			l.SignIndex(t, x)
		},
		"another entry or signature than the log": func(l *monitortest.Log, x *evidencetest.Index) {
			data, err := x.Sign(t).Bundle(t).Encode()
			testkit.Check(t, err)
			l.Set(monitortest.IndexEvidencePath(x), data)
			x.Signatures[0].Signature = []byte("made in secret")
			x.Made(t)
		},
	} {
		l, first := indexed(t)
		sign(l, follow(first))
		bothFind(t, l, text, monitor.MissingEvidence)
	}
}

// madeBy logs that another certificate has signed a release too. Its evidence does not change.
func madeBy(t *testing.T, l *monitortest.Log, holder string) {
	t.Helper()
	r := l.Release(t, 3)
	l.Certificate = evidencetest.Certify(t, holder)
	l.Made(t, attest.SignaturesMade{Release: r.ID, Decision: r.Decision.Digest(), LogIndex: r.DecisionIndex}, r)
}

func TestASignatureByACertificateOfAnotherUseIsAnAlarm(t *testing.T) {
	t.Parallel()
	for _, holder := range []string{"retired", evidencetest.ApprovedHolder} {
		fingerprint := evidencetest.Certify(t, holder).Fingerprint()
		options := evidencetest.Options{Index: policy.IndexApt, Approvals: true}
		l := lawful(t, options)
		madeBy(t, l, holder)
		bothFind(t, l, fingerprint, monitor.LoneSignature)

		l = lawful(t, options)
		x := l.NewIndex()
		x.Holder = holder
		l.SignIndex(t, x)
		bothFind(t, l, fingerprint, monitor.LoneSignature)
	}
}

func TestEvidenceMustHaveTheSignaturesOfEachCertificate(t *testing.T) {
	t.Parallel()
	next := policy.Certificate{Fingerprint: evidencetest.Certify(t, "next").Fingerprint(), Use: policy.UseArtifacts}
	l := lawful(t, evidencetest.Options{Change: func(p *policy.Policy) { p.Suites[0].Certificates = append(p.Suites[0].Certificates, next) }})
	madeBy(t, l, "next")
	bothFind(t, l, "lacks the signatures", monitor.MissingEvidence)
}

func TestASignatureByAnExpiredCertificateIsAnAlarm(t *testing.T) {
	t.Parallel()
	expired := func(holder string) []byte {
		c, err := openpgp.Certify(openpgp.NewCertificate{
			UserID: holder, Created: evidencetest.Certify(t, holder).KeyCreated(), Lifetime: time.Hour,
		}, evidencetest.Ed25519("openpgp "+holder))
		testkit.Check(t, err)
		return c.Binary()
	}
	l := lawful(t, evidencetest.Options{Index: policy.IndexApt, Approvals: true})
	show := func(path string, encode func() ([]byte, error)) {
		data, err := encode()
		testkit.Check(t, err)
		l.Set(path, data)
	}
	r := l.Release(t, 3)
	release := r.Bundle(t)
	release.Certificates = [][]byte{expired(evidencetest.Suite)}
	show(monitortest.EvidencePath(r.ID), release.Encode)

	x := l.NewIndex()
	l.SignIndex(t, x)
	index := x.Bundle(t)
	index.Certificate = expired(evidencetest.IndexName)
	show(monitortest.IndexEvidencePath(x), index.Encode)

	a := l.NewApprovedFile()
	l.SignApproved(t, a)
	approved := a.Bundle(t)
	approved.Certificate = expired(evidencetest.ApprovedHolder)
	show(monitortest.ApprovedEvidencePath(a), approved.Encode)

	bothFind(t, l, openpgp.ErrNotValidThen.Error(), monitor.Approved, monitor.LoneSignature, monitor.LoneSignature, monitor.LoneSignature)
}
