package logwatch

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/observe"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/witness"
)

// Timeouts of the witness's HTTP server. A request has a few kilobytes, a response less.
const (
	witnessRequestTimeout = 15 * time.Second
	witnessIdleTimeout    = 5 * time.Minute // logs keep their connections
)

// DefaultWitness returns the default settings.
func DefaultWitness() settings.Witness {
	return settings.Witness{Listen: "127.0.0.1:8081", Log: settings.DefaultLog}
}

// InitWitness creates the state directory for the witness key in s, which must not have
// been used before, and returns the public key.
func InitWitness(s settings.Witness) (attest.VerifierKey, error) {
	key, err := config.LoadWitnessKey(s.Key, s.Name)
	if err != nil {
		return attest.VerifierKey{}, err
	}
	return key.VerifierKey, witness.Create(s.State, key.VerifierKey)
}

// RunWitness cosigns checkpoints until ctx ends.
func RunWitness(ctx context.Context, s settings.Witness) error {
	if err := checkRequired(s); err != nil {
		return err
	}
	p, err := daemon.New(s.Log, s.Metrics)
	if err != nil {
		return err
	}
	key, err := config.LoadWitnessKey(s.Key, s.Name)
	if err != nil {
		return err
	}
	logs, err := parseLogs(s.Logs)
	if err != nil {
		return err
	}
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		w, err := witness.Open(witness.Config{Key: key, Others: logs, Dir: s.State, Logger: p.Log})
		if err != nil {
			return err
		}
		defer w.Close()
		p.Measure(w)
		return observe.Public{
			What: "the witness", Address: s.Listen, Handler: w.Handler(),
			ReadTimeout: witnessRequestTimeout, WriteTimeout: witnessRequestTimeout, IdleTimeout: witnessIdleTimeout,
		}.Serve(ctx, p.Log, ready)
	})
}

// CheckWitness reports to c whether a witness could start with s. It is not an error if the
// witness is already running.
func CheckWitness(_ context.Context, c *daemon.Checkup, s settings.Witness) {
	if !c.Report("settings", "complete", checkRequired(s)) {
		return
	}
	key, err := config.LoadWitnessKey(s.Key, s.Name)
	if !c.Report("key", s.Key, err) {
		return
	}
	logs, err := parseLogs(s.Logs)
	if !c.Report("logs", words.Count(len(logs), "key"), err) {
		return
	}
	found := s.State
	w, err := witness.Open(witness.Config{Key: key, Others: logs, Dir: s.State})
	if errors.Is(err, durable.ErrInUse) {
		found = s.State + ", in use by a running witness"
		err = nil
	} else if err == nil {
		err = w.Close()
	}
	c.Report("state", found, err)
}

func checkRequired(s settings.Witness) error {
	return daemon.CheckRequired(
		daemon.Required{Setting: "name", Value: s.Name, What: "the witness key"},
		daemon.Required{Setting: "key", Value: s.Key, What: "the file with the witness key"},
		daemon.Required{Setting: "logs", Value: strings.Join(s.Logs, ""), What: "the verifier keys of the logs to cosign"},
		daemon.Required{Setting: "state", Value: s.State, What: "the directory for the state of the witness"},
	)
}

// parseLogs parses the setting logs. Each item has the form [ORIGIN ]KEY, where KEY is the
// log's public key and ORIGIN is the log's name, which defaults to the key's name. An
// origin may contain spaces, but a key cannot.
func parseLogs(list []string) ([]witness.Log, error) {
	logs := make([]witness.Log, len(list))
	for i, text := range list {
		space := strings.LastIndex(text, " ")
		key, err := attest.ParseVerifierKey(text[space+1:])
		if err != nil {
			return nil, fmt.Errorf("setting logs: %w", err)
		}
		logs[i] = witness.Log{Origin: key.Name(), Key: key}
		if space >= 0 {
			logs[i].Origin = text[:space]
		}
	}
	return logs, nil
}
