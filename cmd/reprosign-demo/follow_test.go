package main

import (
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
)

func TestAReleaseIsGivenUpOnlyIfFaultsLeaveNoQuorum(t *testing.T) {
	t.Parallel()
	for views, want := range map[[4]string]string{
		{"pending", "pending", "pending", "pending"}:          "",
		{"reported", "infra-error", "pending", "pending"}:     "",
		{"reported", "infra-error", "infra-error", "pending"}: "beta",
		{"differs", "differs", "build-failed", "differs"}:     "",
	} {
		var status bus.ReleaseStatus
		for i, view := range views {
			status.Votes = append(status.Votes, bus.VoteStatus{Rebuilder: rebuilderNames[i], View: view})
		}
		if got := blockingRebuilder(&status); got != want {
			t.Errorf("%v: stuck at %q, want %q", views, got, want)
		}
	}
}
