package main

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/health"
	"github.com/reprosign/reprosign/signer/key"
)

func TestEverybodyIsToldWhyTheDeviceDoesNotSign(t *testing.T) {
	t.Parallel()
	for kind, expected := range map[error]string{
		key.ErrLocked: "locked, needs its PIN", key.ErrUnauthorized: "refused", key.ErrThrottled: "failed login",
		key.ErrUnavailable: "unavailable", context.DeadlineExceeded: "busy", key.ErrMisconfigured: "not the configured one",
	} {
		device := answering{answer: func() (uint64, error) { return 0, fmt.Errorf("at /run/socket: %w", kind) }}
		f := ofDevice(askDevice(t.Context(), device, []certificate{{Key: "stable"}}))[0]
		if !f.ForEverybody() || !strings.Contains(f.Text, expected) || strings.Contains(f.Text, "/run") || !strings.Contains(f.Detail, "/run/socket") {
			t.Errorf("%v: got %+v, expected %q", kind, f, expected)
		}
	}
}

func TestADeviceWithoutACountIsReadyWithANote(t *testing.T) {
	t.Parallel()
	device, list := answering{answer: func() (uint64, error) { return 0, key.ErrNoCount }}, []certificate{{Key: "stable"}}
	if err := checkDevice(device, list)(t.Context()); err != nil {
		t.Error(err)
	}
	if findings := ofDevice(askDevice(t.Context(), device, list)); health.Worst(findings) != health.Note {
		t.Errorf("got %+v, expected a note", findings)
	}
}
