package main

import (
	"context"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/operate/doctor"
	"github.com/reprosign/reprosign/internal/service/health"
)

// watchHealth warns of what stops signing or ends soon, now and until stop is called.
func (a *app) watchHealth(ctx context.Context, conn *bus.Conn) (stop func()) {
	return query.WatchHealth(ctx, conn, a.printWarning)
}

// printWarning prints a finding to standard error.
func (a *app) printWarning(f health.Finding) { a.printFinding("warning", f) }

func (a *app) printFinding(word string, f health.Finding) {
	text := f.Summary()
	if f.Level == health.Stopped && f.Topic != health.Process {
		text += "; nothing can be signed"
	}
	a.say(word, text)
	if f.Advice != "" {
		a.say("hint", f.Advice)
	}
}

// supervise runs programs until ctx ends. It says when all are ready, and what is wrong if they are not.
func (a *app) supervise(ctx context.Context, programs []process.Kept) error {
	ready := func() { a.printStep("ok", "all processes are ready") }
	stop := doctor.Watch(ctx, programs, ready, func(f health.Finding) {
		if f.Level == health.Stopped || f.Topic == health.Process {
			a.printFinding("error", f)
		} else {
			a.printWarning(f)
		}
	})
	defer stop()
	return process.Keep(ctx, a.stdout, programs)
}
