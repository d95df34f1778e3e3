package main

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// recallPolicies extends trust, the verified chain of policies, with the policies stored in
// the database. Call it before the private bus starts, because the bus must admit the
// newest policy's parties, including this coordinator.
func recallPolicies(ctx context.Context, trust *policy.Chain, w *store.Writer) error {
	stored, err := w.Policies(ctx, 0)
	if err != nil {
		return err
	}
	return coordinator.RecallPolicies(trust, stored)
}

// savePolicies writes the policies in trust as a trust file to the directory state, unless
// state is empty. reprosign doctor and the check command read that file while a private
// database is not running. A failure is only logged.
func savePolicies(ctx context.Context, state string, trust *policy.Chain, log *slog.Logger) {
	if state == "" {
		return
	}
	var data []byte
	all, err := evidence.Trust{Policy: trust.Newest().Envelope}.WithHistory(envelopes(trust))
	if err == nil {
		data, err = all.Encode()
	}
	if err == nil {
		err = durable.Replace(filepath.Join(state, health.PolicyFile), data, 0o600)
	}
	if err != nil {
		log.WarnContext(ctx, "writing the newest policy to the state directory failed", slog.Any("reason", err))
	}
}

// recallPoliciesForCheck is like [recallPolicies], but works while the coordinator is not
// running. For a private database it reads the file that savePolicies wrote. It ignores a
// database that is unreachable or has the wrong schema, because checkDatabase reports that.
func recallPoliciesForCheck(ctx context.Context, s settings.Coordinator, trust *policy.Chain) error {
	if s.Database.DSN == "" {
		saved, err := config.LoadPolicy(filepath.Join(s.State, health.PolicyFile))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		return coordinator.RecallPolicies(trust, envelopes(saved))
	}
	ctx, cancel := context.WithTimeout(ctx, daemon.CheckTime)
	defer cancel()
	w, err := store.OpenWriter(ctx, s.Database.DSN, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil
	}
	defer w.Close()
	if w.CheckSchema(ctx) != nil {
		return nil
	}
	return recallPolicies(ctx, trust, w)
}

func envelopes(chain *policy.Chain) (all []*attest.Envelope) {
	for _, v := range chain.Since(0) {
		all = append(all, v.Envelope)
	}
	return all
}
