package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/observe"
)

// service is a process that serves health checks.
type service struct {
	name        string
	party       string // its name in the policy, if known
	address     string // of its health checks
	startAdvice string // advice for the case that it does not run
	notStarted  bool   // the process is known not to run, so any reply at its address would be from another program
}

// vital reports whether the service is a coordinator or a signer, the roles without which
// nothing is signed.
func (s service) vital() bool { return s.name == coordinator || s.name == signer }

// role returns the role of the service, or "" for the dashboard, which is not a party.
func (s service) role() health.Role {
	if kind, _, _ := strings.Cut(s.name, "-"); kind != dashboard {
		return health.Role(kind)
	}
	return ""
}

// answer is the result of querying the health checks of a service: its state, or an error.
type answer struct {
	service
	state observe.State
	err   error
}

// listens reports whether the service may be listening at its address: it may have been
// started, and the connection was not refused.
func (a answer) listens() bool { return !a.notStarted && !errors.Is(a.err, syscall.ECONNREFUSED) }

// queryAll queries the health checks of services concurrently, and returns the answers in
// the same order. It sends no request to a service that was not started.
func queryAll(ctx context.Context, services []service) []answer {
	answers := make([]answer, len(services))
	var wg sync.WaitGroup
	for i, s := range services {
		answers[i].service = s
		if !s.notStarted {
			wg.Go(func() { answers[i].state, answers[i].err = observe.FetchState(ctx, s.address) })
		}
	}
	wg.Wait()
	return answers
}

// findings returns the findings of the service, and one finding about the process itself.
func (a answer) findings() []health.Finding {
	f := health.Finding{Level: health.Problem, Topic: health.Process, Name: a.name, Role: a.role(), Party: a.party}
	if a.vital() {
		f.Level = health.Stopped
	}
	// If one of the service's own findings explains why it is not ready, do not report that
	// a second time.
	hasKnownCause := slices.ContainsFunc(a.state.Findings, func(f health.Finding) bool { return f.Level == health.Stopped && f.Topic != health.Process })
	switch {
	case a.notStarted:
		f.Text = "process " + a.name + " does not run"
		f.Advice = a.startAdvice
	case errors.Is(a.err, observe.ErrNoState):
		f.Level = health.Problem
		f.Text = "process " + a.name + " cannot be examined"
		f.Detail = a.err.Error()
		f.Advice = "check which program listens at " + a.address
	case errors.Is(a.err, context.DeadlineExceeded):
		f.Text = "process " + a.name + " does not answer at " + a.address
		f.Advice = "it is overloaded, suspended or hangs; if this continues, restart it"
	case a.err != nil:
		f.Text = "process " + a.name + " does not answer at " + a.address
		f.Advice = a.startAdvice
	case !a.state.Started, len(a.state.Failing) > 0 && !hasKnownCause:
		f.Text = "process " + a.name + " is not ready"
		f.Party = "" // it may be waiting for another party
		f.Detail = strings.Join(a.state.Failing, "; ")
		f.Advice = "its log shows why it is not ready; see docs/operate/troubleshooting.md"
	default:
		f.Level = health.OK
		f.Text = "process " + a.name + " runs"
	}
	if a.name == signer {
		return append(health.Attribute(a.state.Findings, health.RoleSigner, a.party), f)
	}
	return append(slices.Clone(a.state.Findings), f)
}
