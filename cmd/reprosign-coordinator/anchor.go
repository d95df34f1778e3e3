package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"

	"github.com/reprosign/reprosign/coordinator/anchor"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// openAnchor returns the loop that anchors decisions: it records them in a second, external
// transparency log, such as Sigstore's Rekor. If no such log is configured, the loop
// returns immediately.
func openAnchor(s settings.Anchor, w *store.Writer, p *daemon.Program) (func(context.Context) error, error) {
	if s.Root != "" {
		return openTrustedRoot(s, w, p)
	}
	if s.URL == "" {
		return func(context.Context) error { return nil }, nil
	}
	if s.Origin == "" {
		u, err := url.Parse(s.URL)
		if err != nil {
			return nil, fmt.Errorf("reading anchor.url: %w", err)
		}
		s.Origin = u.Hostname()
	}
	key, err := config.LoadPublicKey(s.Key, s.Origin)
	if err != nil {
		return nil, err
	}
	a, err := anchor.New(anchor.Config{Store: w, URL: s.URL, Tiles: s.Tiles, Key: key, Recall: w.RecallAnchors, Log: p.Log})
	if err != nil {
		return nil, err
	}
	p.Measure(a)
	return a.Run, nil
}

// openTrustedRoot is like openAnchor, but takes the external log from the Sigstore trusted
// root in s.Root. The file is reread, so the log may change while the coordinator runs.
func openTrustedRoot(s settings.Anchor, w *store.Writer, p *daemon.Program) (func(context.Context) error, error) {
	if s.URL != "" || s.Key != "" || s.Origin != "" || s.Tiles != "" {
		return nil, errors.New("configuration of [anchor]: trusted_root names logs with their keys; leave out url, key, origin and tiles")
	}
	logs := func() ([]anchor.Log, error) {
		data, err := os.ReadFile(s.Root)
		if err != nil {
			return nil, fmt.Errorf("reading anchor.trusted_root: %w", err)
		}
		return anchor.ParseTrustedRoot(savedtext.Decode(data))
	}
	a, err := anchor.New(anchor.Config{Store: w, Logs: logs, Recall: w.RecallAnchors, Log: p.Log})
	if err != nil {
		return nil, err
	}
	p.Measure(a)
	return a.Run, nil
}
