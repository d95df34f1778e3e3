package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/durable"
	"github.com/reprosign/reprosign/internal/observe"
	"github.com/reprosign/reprosign/internal/program"
	"github.com/reprosign/reprosign/internal/words"
	"github.com/reprosign/reprosign/witness"
)

// Bounds of the witness's HTTP server. A request is some kilobytes, an answer less.
const (
	witnessRequestTimeout = 15 * time.Second
	witnessIdleTimeout    = 5 * time.Minute // logs keep their connections
)

// witnessSettings are the witness's; deploy/config/witness.toml explains each.
type witnessSettings struct {
	Name    string      `toml:"name" help:"name of the witness key"`
	Key     string      `toml:"key" help:"file with the witness key"`
	Logs    []string    `toml:"logs" help:"verifier keys of the logs to cosign; if a key is not named after its log, write the origin before it"`
	State   string      `toml:"state" help:"directory for the state of the witness"`
	Listen  string      `toml:"listen" help:"public address, host:port"`
	Metrics string      `toml:"metrics" help:"address for metrics and health checks"`
	Log     program.Log `toml:"log"`
}

func witnessDefaults() witnessSettings {
	return witnessSettings{Listen: "127.0.0.1:8081", Log: program.DefaultLog}
}

func (a *app) witnessCommand() *cobra.Command {
	cmd := program.Command(environOf(a, witnessDefaults()), "witness", "Cosign the checkpoints of logs", witnessDefaults(),
		func(ctx context.Context, s witnessSettings) error {
			a.begun = true
			return runWitness(ctx, s)
		})
	cmd.Long = `Cosign the checkpoints of logs (C2SP tlog-witness), for each log in the settings that asks for it.

A witness stores the largest tree of each log that it has cosigned, and cosigns only trees that continue it. It
stores this before it answers. Anybody can run a witness. It is most useful if its operator is independent of those
who run the log. Create the state directory once, with reprosign witness init, and never restore it from a backup.`
	cmd.Example = `  reprosign keygen --role witness --name witness.example.net --out witness.pem
  reprosign witness init --config witness.toml
  reprosign witness --config witness.toml`
	begin := program.Command(environOf(a, witnessDefaults()), "init", "Create the state directory of a witness with a new key", witnessDefaults(),
		func(_ context.Context, s witnessSettings) error {
			a.begun = true
			return a.initWitness(s)
		})
	begin.Example = `  reprosign witness init --config witness.toml`
	cmd.AddCommand(begin, checkOf(a, "  reprosign witness check --config witness.toml", "Check whether a witness could start with these settings", witnessDefaults(), checkWitness))
	return cmd
}

func (a *app) initWitness(s witnessSettings) error {
	key, err := config.LoadWitnessKey(s.Key, s.Name)
	if err != nil {
		return err
	}
	if err := witness.Create(s.State, key.VerifierKey); err != nil {
		return err
	}
	a.print("%v", key.VerifierKey)
	a.hint("%s now belongs to this key; never restore it from a backup", s.State)
	return nil
}

// check reports the settings without which a witness cannot start.
func (s witnessSettings) check() error {
	return program.CheckRequired(
		program.Required{Setting: "name", Value: s.Name, What: "the witness key"},
		program.Required{Setting: "key", Value: s.Key, What: "the file with the witness key"},
		program.Required{Setting: "logs", Value: strings.Join(s.Logs, ""), What: "the verifier keys of the logs to cosign"},
		program.Required{Setting: "state", Value: s.State, What: "the directory for the state of the witness"},
	)
}

func checkWitness(_ context.Context, c *program.Checkup, s witnessSettings) {
	if !c.Report("settings", "complete", s.check()) {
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
		found, err = s.State+", used by a witness that runs", nil
	} else if err == nil {
		err = w.Close()
	}
	c.Report("state", found, err)
}

func runWitness(ctx context.Context, s witnessSettings) error {
	if err := s.check(); err != nil {
		return err
	}
	p, err := program.New(s.Log, s.Metrics)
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

// parseLogs reads logs as the settings have them: a verifier key, and before it the
// origin if the key is not named by it. An origin may hold spaces, a key cannot.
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
