package main

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func streamOptions(s settings.Coordinator) bus.StreamOptions {
	return bus.StreamOptions{Replicas: s.NATS.Replicas, MaxAge: time.Duration(s.NATS.MaxAge), MaxUnread: s.NATS.MaxUnread}
}

// keepStreams recreates the bus's JetStream streams whenever they are lost, until ctx is
// done. After each loss, and once at the start, it has the build tasks of open releases
// published again if the stream may lack them, and ensures that each rebuilder has a
// consumer.
func keepStreams(ctx context.Context, s settings.Coordinator, trust *policy.Chain, w *store.Writer, conn *bus.Conn) error {
	return conn.KeepStreams(ctx, streamOptions(s), func(ctx context.Context, age time.Duration) error {
		if err := w.TasksLost(ctx, age); err != nil {
			return err
		}
		for _, r := range trust.Newest().Rebuilders {
			if err := conn.EnsureRebuilder(ctx, r.Key.Name()); err != nil {
				return err
			}
		}
		return nil
	})
}
