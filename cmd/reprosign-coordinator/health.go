package main

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/durable"
	"github.com/reprosign/reprosign/internal/health"
)

// directories returns where the private database and bus keep their data, by what they are.
func (s settings) directories() map[string]string {
	all := map[string]string{}
	if s.Database.DSN == "" {
		all[health.DatabaseDisk] = filepath.Join(s.State, "postgresql")
	}
	if s.NATS.URL == "" {
		all[health.BusDisk] = filepath.Join(s.State, "nats")
	}
	return all
}

// notePolicy leaves the newest policy in the state directory, if there is one, for reprosign
// doctor. A failure stops nothing.
func notePolicy(ctx context.Context, state string, v *policy.Version, log *slog.Logger) {
	if state == "" {
		return
	}
	data, err := v.Envelope.Encode()
	if err == nil {
		err = durable.Replace(filepath.Join(state, health.PolicyFile), data, 0o600)
	}
	if err != nil {
		log.WarnContext(ctx, "writing the newest policy to the state directory failed", slog.Any("reason", err))
	}
}
