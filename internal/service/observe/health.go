package observe

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/reprosign/reprosign/internal/service/health"
)

// checkTimeout bounds one health check. Probes commonly give up after a few seconds.
const checkTimeout = 2 * time.Second

// Check is a named health check. Run returns nil if the check passes. Its error is shown to
// operators, and must contain no secret.
type Check struct {
	Name string
	Run  func(ctx context.Context) error
}

// phase is the lifecycle phase of a process.
type phase int32

const (
	starting phase = iota
	running
	stopping
)

func (p phase) String() string { return [...]string{"starting", "running", "stopping"}[p] }

// checks holds the health checks and the phase of a process, and serves them over HTTP. The
// checks in live decide /livez. The checks in ready, the phase, and the findings (the
// faults of the whole installation) decide /readyz.
type checks struct {
	phase    atomic.Int32
	live     []Check
	ready    []Check
	findings func(context.Context) []health.Finding // may be nil
}

func (h *checks) setPhase(p phase)    { h.phase.Store(int32(p)) }
func (h *checks) currentPhase() phase { return phase(h.phase.Load()) }

// handler returns the handler for /livez, /readyz and /health. If registry is not nil, it
// also serves /metrics, and registers the findings as metrics.
func (h *checks) handler(registry *prometheus.Registry) http.Handler {
	mux := http.NewServeMux()
	if registry != nil {
		if h.findings != nil {
			registry.MustRegister(findingsCollector(h.findings))
		}
		mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{EnableOpenMetrics: true}))
	}
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, r *http.Request) {
		reply(w, r, runChecks(r.Context(), h.live), nil)
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		results, findings := h.readiness(r.Context())
		if p := h.currentPhase(); p != running {
			results = append(results, result{"process", fmt.Errorf("%v", p)})
		}
		reply(w, r, results, findings)
	})
	mux.HandleFunc("GET /health", h.serveState)
	return mux
}

type result struct {
	name string
	err  error
}

// runChecks runs checks concurrently under one checkTimeout, and returns their results in
// the same order.
func runChecks(ctx context.Context, checks []Check) []result {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	results := make([]result, len(checks))
	var all sync.WaitGroup
	for i, c := range checks {
		all.Go(func() { results[i] = result{c.Name, c.Run(ctx)} })
	}
	all.Wait()
	return results
}

// readiness runs the readiness checks and collects the findings, concurrently.
func (h *checks) readiness(ctx context.Context) (results []result, findings []health.Finding) {
	var all sync.WaitGroup
	all.Go(func() { results = runChecks(ctx, h.ready) })
	if h.findings != nil {
		findings = h.findings(ctx)
	}
	all.Wait()
	return results, findings
}

func (h *checks) serveState(w http.ResponseWriter, r *http.Request) {
	s := State{Started: h.currentPhase() == running}
	var results []result
	results, s.Findings = h.readiness(r.Context())
	for _, c := range results {
		if c.err != nil {
			s.Failing = append(s.Failing, fmt.Sprintf("%s: %v", c.name, c.err))
		}
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.MarshalWrite(w, s, jsontext.AllowInvalidUTF8(true)) // fails only if the client has gone
}

// reply responds with 200 if all checks pass and no finding is [health.Stopped], and
// otherwise with 503 and the reasons. With the query parameter verbose, it also lists the
// checks that pass, and the warnings and problems.
func reply(w http.ResponseWriter, r *http.Request, results []result, findings []health.Finding) {
	var text strings.Builder
	status := http.StatusOK
	verbose := r.URL.Query().Has("verbose")
	for _, c := range results {
		if c.err != nil {
			status = http.StatusServiceUnavailable
			fmt.Fprintf(&text, "%s: %v\n", c.name, c.err)
		} else if verbose {
			fmt.Fprintf(&text, "%s: ok\n", c.name)
		}
	}
	for _, f := range findings {
		// A Stopped finding is always listed. A warning or a problem is listed only if
		// verbose is set, and the other levels never are.
		if f.Level == health.Stopped {
			status = http.StatusServiceUnavailable
		} else if !verbose || !f.Level.AtLeast(health.Warning) {
			continue
		}
		fmt.Fprintf(&text, "%s: %s\n", f.Level, f.Summary())
		if f.Advice != "" {
			fmt.Fprintf(&text, "hint: %s\n", f.Advice)
		}
	}
	if status == http.StatusOK {
		text.WriteString("ok\n")
	} else {
		text.WriteString("not ok\n")
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	w.Write([]byte(text.String())) //nolint:gosec // G705: plain text, and the type says so
}
