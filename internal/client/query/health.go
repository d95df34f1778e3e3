package query

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// healthPause is the time between two questions of [WatchHealth].
const healthPause = 5 * time.Second

// WatchHealth asks a coordinator what stops signing or ends soon, first before it returns and then
// until stop is called. It calls notify once for each finding, never concurrently. Errors are
// ignored: older coordinators refuse the question, and the command reports an unavailable one.
func WatchHealth(ctx context.Context, conn *bus.Conn, notify func(health.Finding)) (stop func()) {
	reported := map[string]bool{}
	ask := func(ctx context.Context) (answered bool) {
		h, err := conn.Health(ctx, bus.HealthRequest{})
		answered = err == nil || bus.KindOf(err) == bus.KindInvalid
		for _, f := range h.Findings {
			answered = answered && f != health.Checking
			if f.ForEverybody() && !reported[f.Text] {
				reported[f.Text] = true
				notify(f)
			}
		}
		return answered
	}
	answered := ask(ctx)
	watching, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for retry.Sleep(watching, healthPause) == nil {
			answered = ask(watching) || answered
		}
	})
	return func() {
		cancel()
		watcher.Wait()
		if !answered && conn.Connected() { // the coordinator may have started since
			ask(ctx)
		}
	}
}

// Findings returns what the dashboard's first page says of things that stop signing or end soon.
// They have only Text and Advice. Older dashboards, and unavailable ones, have none.
func (d Dashboard) Findings(ctx context.Context) []health.Finding {
	var home struct {
		Attention []health.Finding `json:"attention"`
	}
	if d.get(ctx, "api/v1/home", maxPage, &home) != nil {
		return nil
	}
	return slices.DeleteFunc(home.Attention, func(f health.Finding) bool { return f.Advice == "" })
}
