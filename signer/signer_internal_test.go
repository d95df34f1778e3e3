package signer

import (
	"context"
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
)

func TestARequestThatAShutdownInterruptsIsToldThatTheSignerIsStopping(t *testing.T) {
	t.Parallel()
	answer := busError(fmt.Errorf("signing: %w", context.Canceled))
	if answer.Message != "the signer is stopping" {
		t.Errorf("the release would show %q", answer.Message)
	}
	if answer.Kind != bus.KindUnavailable {
		t.Errorf("the answer is %s, want %s", answer.Kind, bus.KindUnavailable)
	}
}
