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
	"github.com/reprosign/reprosign/internal/service/program"
)

// anchorSettings name the log of others that decisions are brought into.
type anchorSettings struct {
	URL    string `toml:"url" help:"Rekor v2 server that decisions are anchored in; empty means none"`
	Key    string `toml:"key" help:"file with the public key of that server's log"`
	Origin string `toml:"origin" help:"origin of that log; empty means the host name in the URL"`
	Tiles  string `toml:"tiles" help:"URL of its checkpoint and tiles; empty means the server's own"`
	Root   string `toml:"trusted_root" help:"file with a Sigstore trusted root, whose newest log is used in place of url"`
}

// open returns the loop that anchors, which ends at once if no log is named.
func (s anchorSettings) open(w *store.Writer, p *program.Program) (func(context.Context) error, error) {
	if s.Root != "" {
		return s.openRoot(w, p)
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

// openRoot anchors in the log that a trusted root names, whichever that is by then.
func (s anchorSettings) openRoot(w *store.Writer, p *program.Program) (func(context.Context) error, error) {
	if s.URL != "" || s.Key != "" || s.Origin != "" || s.Tiles != "" {
		return nil, errors.New("settings of anchor: trusted_root names logs with their keys; leave out url, key, origin and tiles")
	}
	a, err := anchor.New(anchor.Config{Store: w, Logs: s.logs, Recall: w.RecallAnchors, Log: p.Log})
	if err != nil {
		return nil, err
	}
	p.Measure(a)
	return a.Run, nil
}

func (s anchorSettings) logs() ([]anchor.Log, error) {
	data, err := os.ReadFile(s.Root)
	if err != nil {
		return nil, fmt.Errorf("reading anchor.trusted_root: %w", err)
	}
	return anchor.ParseTrustedRoot(data)
}
