package main

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/retry"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
)

// settingsPause is the time between two looks at the settings.
const settingsPause = time.Second

// additions takes up the certificates that are added to the settings while the signer runs, so
// that a new suite or index needs no restart. All other changes do.
type additions struct {
	from   config.Source
	known  []certificate
	device key.Device
	hold   func(signer.Certificate) error
	counts *deviceCounts
	log    *slog.Logger
}

// watch returns when ctx ends. A mistake in the settings is logged once, and stops nothing.
func (a *additions) watch(ctx context.Context) error {
	told := ""
	pauses := retry.Pauses{First: settingsPause, Longest: devicePause}
	for {
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
		err := a.takeUp(ctx)
		if err == nil {
			told = ""
			pauses.Reset()
		} else if reason := err.Error(); reason != told && ctx.Err() == nil {
			a.log.WarnContext(ctx, "applying changed settings failed", slog.Any("reason", err))
			told = reason
		}
	}
}

func (a *additions) takeUp(ctx context.Context) error {
	s, err := config.Load(a.from, defaults())
	if err != nil {
		return err
	}
	for _, c := range s.Certificates {
		if !slices.Contains(a.known, c) {
			err = errors.Join(err, a.add(ctx, c))
		}
	}
	return err
}

func (a *additions) add(ctx context.Context, c certificate) error {
	parsed, err := readCertificate(c.File)
	if err != nil {
		return err
	}
	k, err := a.device.Open(ctx, c.Key)
	if err != nil {
		return err
	}
	if err := a.hold(signer.Certificate{Certificate: parsed, Key: k}); err != nil {
		return err
	}
	a.known = append(a.known, c)
	a.counts.add(parsed.Fingerprint(), c.Key)
	a.log.InfoContext(ctx, "certificate added", slog.String("certificate", parsed.Fingerprint()), slog.String("key", c.Key))
	return nil
}
