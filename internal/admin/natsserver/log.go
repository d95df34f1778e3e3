package natsserver

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/reprosign/reprosign/internal/admin/postgres"
)

// maxRefusedKeys limits the number of refused keys that are remembered, since anybody can
// make up keys.
const maxRefusedKeys = 100

// natsLog forwards the NATS server's log lines to slog. All lines go to Output, which logs
// them at debug level and keeps the last ones. Warnings and errors are also logged at their
// own levels, except for repeated refusals of a key.
type natsLog struct {
	*postgres.Output

	logger *slog.Logger

	mu      sync.Mutex
	refused map[string]bool // the keys whose refusal has been logged as an error
}

var _ server.Logger = (*natsLog)(nil)

func (l *natsLog) Noticef(format string, v ...any) { l.line(format, v) }
func (l *natsLog) Debugf(format string, v ...any)  { l.line(format, v) }
func (l *natsLog) Tracef(format string, v ...any)  { l.line(format, v) }

func (l *natsLog) Warnf(format string, v ...any) {
	l.line(format, v)
	l.logger.Warn("nats warning", slog.String("line", fmt.Sprintf(format, v...)))
}

func (l *natsLog) Errorf(format string, v ...any) {
	l.line(format, v)
	line := fmt.Sprintf(format, v...)
	if !l.repeatsRefusal(line) {
		l.logger.Error("nats error", slog.String("line", line))
	}
}

// repeatsRefusal reports whether line refuses a key that is already in l.refused, and
// otherwise records the refused key. A new rebuilder connects every few seconds until the
// admins add it, which can take days.
func (l *natsLog) repeatsRefusal(line string) bool {
	_, key, isRefusal := strings.Cut(line, " - authentication error - Nkey ")
	if !isRefusal {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.refused[key] {
		return true
	}
	if l.refused == nil || len(l.refused) >= maxRefusedKeys {
		l.refused = map[string]bool{}
	}
	l.refused[key] = true
	return false
}

// Fatalf logs an error and, unlike a typical Fatalf, does not exit. [Start] detects a
// server that has failed to start.
func (l *natsLog) Fatalf(format string, v ...any) { l.Errorf(format, v...) }

// line writes one log line. It ignores the result, because Output.Write cannot fail.
func (l *natsLog) line(format string, v []any) {
	_, _ = l.Write([]byte(strings.ReplaceAll(fmt.Sprintf(format, v...), "\n", " ") + "\n"))
}
