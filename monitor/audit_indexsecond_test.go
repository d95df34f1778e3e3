package monitor_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/monitor"
)

func TestOnlyTheSecondCertificateOfThePolicyExplainsMoreSignaturesOnAnIndex(t *testing.T) {
	t.Parallel()
	for _, second := range []string{evidencetest.NextHolder, evidencetest.IndexName, "stranger"} {
		l := lawful(t, evidencetest.Options{Index: policy.IndexApt, Change: evidencetest.AddNext(t)})
		x := l.NewIndex()
		x.SecondHolder = second
		l.SignIndex(t, x)
		l.Publish(t)
		s := newMonitorFixture(t, l, nil)
		if second == evidencetest.NextHolder {
			s.wantQuiet(t)
			x.Holder, x.SecondHolder = second, ""
			x.Made(t) // once more
			l.Publish(t)
		}
		s.wantRaised(t, "are in the log already", monitor.LoneSignature)
	}
}
