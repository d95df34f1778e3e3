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

// readinessCheck returns a function that fails if the database is unreachable, the newest
// policy does not name key, or the log has halted because it is forked. Its errors are safe
// to publish. It does not check the log's witnesses, because any coordinator that reaches
// them publishes the entries that all coordinators have stored.
func readinessCheck(w *store.Writer, seq *sequencer.Sequencer, trust *policy.Chain, key attest.VerifierKey) func(context.Context) error {
	return func(context.Context) error {
		switch keyFindings := health.OfOwnKey("coordinator", key, trust.Newest().CoordinatorKey); {
		case w.Reachable() != nil:
			return errors.New("the coordinator's database is unavailable; try again later")
		case len(keyFindings) > 0:
			return errors.New(keyFindings[0].Text)
		case seq.Halted():
			return errors.New("the log is " + seq.Delay())
		}
		return nil
	}
}
