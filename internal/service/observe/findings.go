package observe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/service/health"
)

// maxState limits the response of /health, in bytes.
const maxState = 1 << 20

// State is the JSON response of /health.
type State struct {
	// Started is true if the process has finished starting up, and is not stopping.
	Started bool `json:"started"`
	// Failing are the readiness checks that fail, each as "name: reason".
	Failing []string `json:"failing"`
	// Findings are the results of health checks, such as problems of the installation and
	// upcoming expiries.
	Findings []health.Finding `json:"findings"`
}

// Ready reports whether /readyz is ok.
func (s State) Ready() bool {
	return s.Started && len(s.Failing) == 0 && health.Worst(s.Findings) != health.Stopped
}

// FetchState requests /health from the process that serves health checks at address
// (host:port).
func FetchState(ctx context.Context, address string) (State, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*checkTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/health", http.NoBody)
	if err != nil {
		return State{}, err
	}
	response, err := httpclient.New(httpclient.Options{}).Do(request)
	if err != nil {
		return State{}, httpclient.WithoutURL(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return State{}, fmt.Errorf("%w: status %d", ErrNoState, response.StatusCode)
	}
	var s State
	if err := json.UnmarshalRead(io.LimitReader(response.Body, maxState), &s); err != nil {
		return State{}, fmt.Errorf("%w: %w", ErrNoState, err)
	}
	return s, nil
}

// ErrNoState means that a server responded, but not with a valid [State].
var ErrNoState = errors.New("another program answers")

var (
	findingsMetric = prometheus.NewDesc("reprosign_findings",
		"What reprosign doctor would report of this process, by level: warning, problem or stopped. Alarm on any.", []string{"level"}, nil)
	expiresMetric = prometheus.NewDesc("reprosign_expires_seconds",
		"When the policy, a certificate or a rebuilder's key expires, Unix time.", []string{"topic", "name"}, nil)
	expiringMetric = prometheus.NewDesc("reprosign_expiring",
		"1 from 90 days before the policy, a certificate or a rebuilder's key expires. Alarm on 1; reprosign doctor names the command.", []string{"topic", "name"}, nil)
)

// findingsCollector turns findings into metrics.
type findingsCollector func(context.Context) []health.Finding

// Describe implements [prometheus.Collector].
func (findingsCollector) Describe(to chan<- *prometheus.Desc) {
	to <- findingsMetric
	to <- expiresMetric
	to <- expiringMetric
}

// Collect implements [prometheus.Collector].
func (c findingsCollector) Collect(to chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()
	findings := health.Merge(c(ctx)) // a series must not occur twice
	if len(findings) == 0 {
		return // nothing was examined, which is not the same as all being well
	}
	count := map[health.Level]float64{}
	for _, f := range findings {
		count[f.Level]++
		if f.Ends.IsZero() {
			continue
		}
		expiring := 0.0
		if f.Level != health.OK {
			expiring = 1
		}
		to <- prometheus.MustNewConstMetric(expiresMetric, prometheus.GaugeValue, float64(f.Ends), string(f.Topic), f.Name)
		to <- prometheus.MustNewConstMetric(expiringMetric, prometheus.GaugeValue, expiring, string(f.Topic), f.Name)
	}
	for _, level := range []health.Level{health.Warning, health.Problem, health.Stopped} {
		to <- prometheus.MustNewConstMetric(findingsMetric, prometheus.GaugeValue, count[level], string(level))
	}
}

const pollPause = 50 * time.Millisecond

// AwaitReady polls the program that serves health checks at address, and returns nil once
// it has started and its readiness checks pass. Unlike /readyz, it ignores findings, and so
// does not wait until the whole installation can sign. It returns early with an error if
// ctx ends, and with nil if exited is closed.
func AwaitReady(ctx context.Context, address string, exited <-chan struct{}) error {
	ticker := time.NewTicker(pollPause)
	defer ticker.Stop()
	for {
		if s, err := FetchState(ctx, address); err == nil && s.Started && len(s.Failing) == 0 {
			return nil
		}
		select {
		case <-ticker.C:
		case <-exited:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
