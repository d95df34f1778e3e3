package signer

import (
	"context"
	"log/slog"
	"runtime/debug"

	"github.com/reprosign/reprosign/internal/bus"
)

// recoverPanic calls do. If do panics, it logs the panic and returns it as a refusal.
// Package bus recovers panics only in the goroutine that handles a request, so the
// goroutines that a request starts need this function. Otherwise one bad message would
// crash the signer, and the coordinator's retry would crash it again after each start.
func (s *Signer) recoverPanic(ctx context.Context, do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			s.logger.ErrorContext(ctx, "work on a request panicked", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
			err = refusal(bus.KindInternal, "internal error, logged by the signer")
		}
	}()
	return do()
}
