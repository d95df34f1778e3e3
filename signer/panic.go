package signer

import (
	"context"
	"log/slog"
	"runtime/debug"

	"github.com/reprosign/reprosign/internal/bus"
)

// recoverPanic turns a panic into an error. The bus does that only for the goroutine that handles a request, so
// every further goroutine needs this function. Otherwise one bad message would end the signer, and the
// coordinator's retry would end it again after each start.
func (s *Signer) recoverPanic(ctx context.Context, do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			s.logger.ErrorContext(ctx, "work on a request panicked", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
			err = refusal(bus.KindInternal, "internal error, logged by the signer")
		}
	}()
	return do()
}
