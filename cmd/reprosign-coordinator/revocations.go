package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// revocationsPause is the time between two questions for the signer's revocations.
const revocationsPause = 5 * time.Second

// publishRevocations stores the signer's revocations for the dashboard, until ctx ends. It has to
// ask: certificates come with signatures, and a revoked key makes none.
func publishRevocations(ctx context.Context, conn *bus.Conn, w *store.Writer, log *slog.Logger) error {
	for {
		// The examiner reports a signer that does not answer.
		if revocations, _ := conn.SignerRevocations(ctx); len(revocations) > 0 {
			if err := w.AddRevocations(ctx, revocations); err != nil && ctx.Err() == nil {
				log.WarnContext(ctx, "storing revocations for the dashboard failed", slog.Any("reason", err))
			}
		}
		if err := retry.Sleep(ctx, revocationsPause); err != nil {
			return err
		}
	}
}
