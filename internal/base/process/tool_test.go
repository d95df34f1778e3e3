package process_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/process"
)

func TestADetachedToolHasItsOwnSessionAndEnvironment(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	const script = `read -r pid _ _ _ _ session _ </proc/$$/stat; test "$pid" = "$session" && echo "$A$HOME"`
	tool := process.Tool{Program: "sh", Args: []string{"-c", script}, Env: []string{"A=a"}, Streams: process.Streams{Stdout: &out}, Detached: true}
	if err := tool.Run(t.Context()); err != nil || out.String() != "a\n" {
		t.Errorf("got %q, %v", &out, err)
	}
}

// cancelOnWrite ends a context when a program prints.
type cancelOnWrite context.CancelFunc

func (c cancelOnWrite) Write(b []byte) (int, error) {
	c()
	return len(b), nil
}

func TestADetachedToolEndsWithItsChildren(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// Run waits for the child, which keeps the output open.
	tool := process.Tool{Program: "sh", Args: []string{"-c", "sleep 3600 & echo started; wait"}, Streams: process.Streams{Stdout: cancelOnWrite(cancel)}, Detached: true}
	if err := tool.Run(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
