package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/publisher"
)

// hookSigner signs for a hook as index sign does.
type hookSigner struct {
	app     *app
	signing indexSigning
	client  *publisher.Client // nil until it is needed, so that a hook adds its advice to every error
}

func (s *hookSigner) close() {
	if s.client != nil {
		s.client.Conn.Close()
	}
}

// choose reads an index and finds it in the policy.
func (s *hookSigner) choose(ctx context.Context, index string) (x *publisher.Index, t publisher.Target, err error) {
	if s.client == nil {
		if file, err := s.app.configFile(); err == nil && file == "" && s.app.settings.Key == "" {
			return nil, t, failure.Advise(failure.Usagef("no settings file was found, so there is no publisher key"),
				"set %s to the publisher's file, or put it at ~/.config/reprosign/config.toml or %s", config.FileVariable, systemConfig)
		}
		if s.client, err = s.app.newPublisher(ctx, s.signing); err != nil {
			return nil, t, err
		}
	}
	if x, err = publisher.ReadIndex(index); err != nil {
		return nil, t, err
	}
	t, err = s.client.Choose(x, s.signing.name)
	return x, t, err
}

// Find implements repohook.Signer.
func (s *hookSigner) Find(ctx context.Context, index string) (time.Duration, error) {
	_, target, err := s.choose(ctx, index)
	if err != nil {
		return 0, err
	}
	return target.Index.Validity.Duration(), nil
}

// Sign implements repohook.Signer.
func (s *hookSigner) Sign(ctx context.Context, index string) error {
	return s.sign(ctx, index, s.signing.wait)
}

// Resume implements repohook.Signer.
func (s *hookSigner) Resume(ctx context.Context, index string) error {
	return s.sign(ctx, index, false)
}

func (s *hookSigner) sign(ctx context.Context, index string, wait bool) error {
	x, target, err := s.choose(ctx, index)
	if err != nil {
		return err
	}
	s.client.AwaitPackages = wait
	result, err := s.client.Sign(ctx, x, target)
	if result != nil {
		result.Written = nil // clients get these files under other names
	}
	return errors.Join(s.app.printIndex(result, "text"), err)
}

// Verify implements repohook.Signer.
func (s *hookSigner) Verify(database string) error {
	trust, err := s.app.trust()
	if err != nil {
		return err
	}
	data, err := config.ReadFile(database+".evidence.json", evidence.MaxBundle)
	if err != nil {
		return err
	}
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return failure.New(failure.Unverified, err)
	}
	report, err := evidence.VerifyIndex(bundle, trust)
	if err != nil {
		return err
	}
	f, err := os.Open(database)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = report.CheckFile(database, f)
	return err
}
