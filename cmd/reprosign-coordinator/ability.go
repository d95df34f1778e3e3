package main

import (
	"context"
	"errors"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/service/health"
)

// readinessCheck returns the check whether this coordinator can work. Everybody may read its errors.
// Witnesses do not count: any coordinator that reaches them publishes what all have stored.
func readinessCheck(w *store.Writer, seq *sequencer.Sequencer, trust *policy.Chain, key attest.VerifierKey) func(context.Context) error {
	return func(context.Context) error {
		switch unnamed := health.OfOwnKey("coordinator", key, trust.Newest().CoordinatorKey); {
		case w.Reachable() != nil:
			return errors.New("the coordinator's database is unavailable; try again later")
		case len(unnamed) > 0:
			return errors.New(unnamed[0].Text)
		case seq.Halted():
			return errors.New("the log is " + seq.Delay())
		}
		return nil
	}
}
