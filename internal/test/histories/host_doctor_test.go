package histories_test

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// lastSigned returns the status of the last signed version of index, or the zero value.
func (p *player) lastSigned(index string) bus.IndexStatus {
	last := testkit.Must(p.PublisherConn.LastIndex(p.t.Context(), bus.IndexName{Suite: evidencetest.Suite, Index: index}))
	return *cmp.Or(last, &bus.IndexStatus{})
}

// hostFindings returns the problems that doctor reports about the host of index.
func (p *player) hostFindings(index string) []health.Finding {
	record := testkit.Must(p.PublisherConn.HostRecord(p.t.Context(), p.Publisher.Name(), bus.IndexName{Suite: evidencetest.Suite, Index: index}))
	return served.Findings(&p.Policy, []bus.HostRecord{record})
}

// judgeDoctor checks that doctor fails while clients do not get the last index of an honest
// command, and that it is content if isPublished says that a publication has just succeeded.
func (p *player) judgeDoctor(isPublished bool) {
	o := p.oracle
	for index, x := range o.served {
		last, findings := p.lastSigned(index), p.hostFindings(index)
		isMissing := last.SHA256 != x.sha256 && !slices.Contains(p.thiefs, last.Request)
		if isMissing && findings == nil && !o.isOverwritten && !o.isTorn {
			p.t.Fatalf("doctor is content, although clients do not get the last signed index %s", index)
		}
		if isPublished && findings != nil && x.listed != nil {
			p.t.Fatalf("after a publication, doctor says that %s", findings[0].Text)
		}
	}
}

// followDoctor follows the advice of the first finding about the host, until doctor is content.
// Each advice must remove a finding.
func (p *player) followDoctor() {
	findings := slices.Concat(p.hostFindings(aptIndex), p.hostFindings(rpmIndex))
	if len(findings) == 0 {
		return
	}
	p.t.Logf("doctor: %s; %s", findings[0].Text, findings[0].Advice)
	p.follow(findings[0].Advice, &command{intent: &intent{}}, "")
	if left := slices.Concat(p.hostFindings(aptIndex), p.hostFindings(rpmIndex)); len(left) >= len(findings) {
		p.t.Fatalf("after its advice, doctor says that %s", left[0].Text)
	}
	p.followDoctor()
}
