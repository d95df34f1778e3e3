package monitor_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

func (s *monitorFixture) exempt(t *testing.T, at, until attest.Time, files ...attest.Digest) {
	t.Helper()
	s.Record(t, attest.RecordApproval, evidencetest.Exempt(t, s.Admins, at, until, files...))
	s.Publish(t)
}

func TestTheAlarmNamesTheEndThatCountsAndNoWithdrawnFile(t *testing.T) {
	t.Parallel()
	l, _ := indexed(t)
	s := newMonitorFixture(t, l, nil)
	const day = 86400
	file := attest.Digest{1}
	s.exempt(t, s.now-2, s.now+60*day, file)
	s.wantQuiet(t)
	s.exempt(t, s.now, s.now+day, file)
	s.wantRaised(t, "expires at "+(s.now+day).String(), monitor.ExemptionEnds)
	s.exempt(t, s.now-1, s.now+2*day, file) // older, and kept back
	s.wantQuiet(t, monitor.ExemptionEnds)
	e, err := attest.Withdrawal{Role: attest.RoleAdmin, By: "admin-1", File: file, Reason: "malware", At: s.now}.Seal(s.Admins[0])
	testkit.Check(t, err)
	s.Record(t, attest.RecordWithdrawal, e)
	s.Publish(t)
	s.wantQuiet(t)
	s.restart(t)
	s.wantQuiet(t)
}

func TestTheEndOfAFilesExemptionIsNoAlarmIfEveryIndexKeepsTheFile(t *testing.T) {
	t.Parallel()
	certificate := evidencetest.Certify(t, "archive").Fingerprint()
	l := monitortest.New(t, evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Indexes = []policy.Index{{Name: "main", Format: policy.IndexApt, Rule: attest.IndexAll, Publishers: []string{"publisher"}, KeepExempted: true}}
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: certificate, Use: policy.UseIndex, Index: "main"})
	}}))
	s := newMonitorFixture(t, l, nil)
	const day = 86400
	s.exempt(t, s.now, s.now+day, attest.Digest{1})
	s.wantQuiet(t)
}

func TestAnIndexOfASignerThatIgnoresWithdrawnFilesIsAnAlarm(t *testing.T) {
	t.Parallel()
	p := newRepositoryFixture(t, attest.IndexReport)
	entry, file := uncoveredPackage("1")
	e, err := attest.Withdrawal{Role: attest.RoleAdmin, By: "admin-1", File: file, Reason: "malware", At: p.now}.Seal(p.Admins[0])
	testkit.Check(t, err)
	p.Record(t, attest.RecordWithdrawal, e)
	p.publishIndex(t, nil, entry, nil)
	p.wantRaised(t, "withdrawn by admin-1", monitor.IndexDiffers)
}

func TestTheAlarmNamesThePackagesWhoseExemptionByNameEnds(t *testing.T) {
	t.Parallel()
	certificate := evidencetest.Certify(t, "archive").Fingerprint()
	l := monitortest.New(t, evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Indexes = []policy.Index{{Name: "main", Format: policy.IndexApt, Rule: attest.IndexAll, Publishers: []string{"publisher"}, ExemptNames: true}}
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: certificate, Use: policy.UseIndex, Index: "main"})
	}}))
	s := newMonitorFixture(t, l, nil)
	const day = 86400
	s.Record(t, attest.RecordApproval, s.ExemptNames(t, s.now-1, s.now+day, "firefox", "linux"))
	s.Record(t, attest.RecordApproval, s.ExemptNames(t, s.now, s.now+60*day, "firefox"))
	s.Publish(t)
	s.wantRaised(t, "allows indexes to list linux, expires", monitor.ExemptionEnds)
}
