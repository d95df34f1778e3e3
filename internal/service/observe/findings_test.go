package observe_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/observe"
)

func TestOnlyFindingsThatStopSigningMakeAProcessNotReady(t *testing.T) {
	t.Parallel()
	var findings atomic.Value
	soon := health.Finding{Level: health.Warning, Topic: health.Policy, Text: "it ends", Advice: "renew it", Ends: 1234}
	findings.Store([]health.Finding{soon, soon})
	p := start(t, observe.Options{
		Registry: prometheus.NewRegistry(), Findings: func(context.Context) []health.Finding { return findings.Load().([]health.Finding) },
	})
	close(p.ready)
	<-p.isReady
	wantAnswer(t, p, "/readyz", 200, "ok\n")
	_, metrics := get(t, p, "/metrics")
	for _, line := range []string{
		`reprosign_expires_seconds{name="",topic="policy"} 1234`, `reprosign_expiring{name="",topic="policy"} 1`,
		`reprosign_findings{level="warning"} 1`, `reprosign_findings{level="stopped"} 0`,
	} {
		if !strings.Contains(metrics, line+"\n") {
			t.Errorf("the metrics lack %s:\n%s", line, metrics)
		}
	}

	findings.Store([]health.Finding{soon, {Level: health.Stopped, Topic: health.Disk, Text: "it is full", Detail: "/srv", Advice: "free space"}})
	wantAnswer(t, p, "/readyz", 503, "stopped: it is full (/srv)\nhint: free space\nnot ok\n")
	wantAnswer(t, p, "/readyz?verbose", 503, "warning: it ends\nhint: renew it\nstopped: it is full (/srv)\nhint: free space\nnot ok\n")
	wantAnswer(t, p, "/livez", 200, "ok\n")
	if s, err := observe.FetchState(t.Context(), p.address); err != nil || !s.Started || s.Ready() || len(s.Findings) != 2 {
		t.Errorf("state %+v, %v", s, err)
	}
	if err := p.end(nil); err != nil {
		t.Error(err)
	}
}
