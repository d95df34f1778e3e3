package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// openRoots opens the store that makes build environments; nil if the settings name none.
func openRoots(ctx context.Context, s settings.Rebuilder, box *sandbox.Sandbox, conn *bus.Conn, p *program.Program) (*roots.Store, error) {
	if s.Packages.Dir == "" {
		return nil, nil //nolint:nilnil // an agent without a store builds with what its host has
	}
	if err := os.MkdirAll(s.Packages.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("setting packages.dir: %w", err)
	}
	var credentials func() ([]byte, error)
	if file := s.Packages.RegistryCredentials; file != "" {
		// Read for each download, since many registries' credentials expire within hours.
		credentials = func() ([]byte, error) { return config.ReadSecretFile(file) }
		if _, err := credentials(); err != nil {
			return nil, fmt.Errorf("setting packages.registry_credentials: %w", err)
		}
	}
	store, err := roots.Open(ctx, roots.Config{
		Dir: s.Packages.Dir, Limit: int64(s.Packages.Limit) << 30, Roots: s.Packages.Environments, Peers: s.Packages.Peers, Sandbox: box, Log: p.Log,
		RegistryCredentials: credentials,
		Open: func(ctx context.Context, f buildenv.File) (io.ReadCloser, error) {
			return conn.OpenFile(ctx, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size})
		},
	})
	if err != nil {
		return nil, fmt.Errorf("setting packages.dir: %w", err)
	}
	p.Measure(store)
	return store, nil
}
