package main

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// openLog returns the sequencer that maintains the transparency log, with the newest
// policy's log key and witnesses.
func openLog(ctx context.Context, s settings.Coordinator, trust *policy.Chain, w *store.Writer, log *slog.Logger) (*sequencer.Sequencer, error) {
	keyOf := func(want attest.VerifierKey) (attest.SigningKey, error) { return logKey(s, want) }
	key, err := keyOf(trust.Newest().Log.Key)
	if err != nil {
		return nil, err
	}
	c := sequencer.Config{
		Store: w, Key: key, KeyOf: keyOf, Trust: trust, Timeout: time.Duration(s.WitnessTimeout), Log: log,
	}
	for _, at := range s.Witnesses {
		c.Witnesses = append(c.Witnesses, sequencer.Endpoint{Name: at.Name, URL: at.URL})
	}
	for _, k := range trust.Newest().Witnesses.Keys {
		if k.URL == "" && !slices.ContainsFunc(s.Witnesses, func(at settings.WitnessAddress) bool { return at.Name == k.Key.Name() }) {
			log.WarnContext(ctx, "address of a witness is missing from the configuration", slog.String("witness", k.Key.Name()))
		}
	}
	return sequencer.Open(c)
}

// logKey returns the private key for want, a policy's log key. It tries both log_key and
// next_log_key, because two keys are configured while a policy changes the log's key.
func logKey(s settings.Coordinator, want attest.VerifierKey) (attest.SigningKey, error) {
	for _, path := range []string{s.LogKey, s.NextLogKey} {
		if path == "" {
			continue
		}
		key, err := config.LoadKey(path, want.Name())
		if err != nil {
			return attest.SigningKey{}, err
		}
		if key.String() == want.String() {
			return key, nil
		}
	}
	return attest.SigningKey{}, errors.New("neither log_key nor next_log_key is the policy's log key: its checkpoints would be refused by everybody")
}
