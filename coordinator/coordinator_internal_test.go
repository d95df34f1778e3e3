package coordinator

import (
	"context"
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestWithoutALogWarningsAreDiscarded(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{})
	trust, err := policy.Pin(w.Envelope)
	testkit.Check(t, err)
	c, err := New(Config{Trust: trust, Key: w.Coordinator})
	testkit.Check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.retryWhileUnavailable(ctx, "a test", func(context.Context) error { return ErrUnavailable }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the end of the context", err)
	}
}
