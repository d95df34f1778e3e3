package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/about"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// operator assembles a [rebuilder.Agent], which builds releases and votes on them, from the
// settings. The serve and once commands both use it.
type operator struct {
	settings settings.Rebuilder
	program  *daemon.Program
	config   rebuilder.Config
	conn     *bus.Conn // set by withAgent, before anything is built

	// keyAvailable returns an error if the attestation key, which signs the votes, cannot
	// sign at the moment.
	keyAvailable func(context.Context) error
}

// loadOperator reads the policy and the key. It opens nothing that must be closed.
func loadOperator(s settings.Rebuilder, p *daemon.Program) (*operator, error) {
	o := &operator{settings: s, program: p, config: rebuilder.Config{
		Name: s.Name, Slots: s.Slots, Timeout: time.Duration(s.Timeout), Drain: time.Duration(s.Drain), Keep: int64(s.Keep) << 30, Log: p.Log,
		Version: about.Version(), Directories: []string{s.Sandbox.WorkDir},
	}}
	if s.Packages.Dir != "" {
		o.config.Directories = append(o.config.Directories, s.Packages.Dir)
	}
	var err error
	if o.config.Trust, err = config.LoadPolicy(s.Policy); err != nil {
		return nil, err
	}
	if o.config.Key, o.keyAvailable, err = loadKey(s); err != nil {
		return nil, err
	}
	// o.conn is still nil here. The back-ends call the function only after withAgent has
	// connected.
	o.config.Backends, err = enabledBackends(s, func(ctx context.Context, f attest.Source) (io.ReadCloser, error) {
		return o.conn.OpenFile(ctx, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size})
	})
	return o, err
}

// withAgent opens the spool (the directory with the rebuilder's work and statements), the
// sandbox, the bus connection and the store of build environments, and calls use with an
// agent that uses them. It closes the spool, the connection and the store when use returns.
func (o *operator) withAgent(ctx context.Context, connect func(context.Context, settings.Bus) (*bus.Conn, error), use func(*rebuilder.Agent) error) error {
	s, c := o.settings, o.config
	err := makeDirectories(s)
	if err != nil {
		return err
	}
	if c.Spool, err = openSpool(s); err != nil {
		return err
	}
	defer c.Spool.Close()
	if c.Sandbox, err = openSandbox(ctx, s, c.Log); err != nil {
		return err
	}
	// The connection outlives ctx, because a rebuilder that is shutting down still
	// publishes the votes of its last builds.
	if o.conn, err = connect(ctx, s.NATS); err != nil {
		return err
	}
	defer o.conn.Close()
	c.Bus = o.conn
	if s.Explain {
		c.Explainer = o.conn
	}
	if c.Roots, err = openRoots(ctx, s, c.Sandbox, o.conn, o.program); err != nil {
		return err
	}
	if c.Roots != nil {
		defer c.Roots.Close()
	}
	agent, err := rebuilder.New(c)
	if err != nil {
		return err
	}
	return use(agent)
}

// openSpool opens the spool. With the setting replay, it marks the stored statements as
// pending again, so that a coordinator that was restored from a backup gets those it has
// lost.
func openSpool(s settings.Rebuilder) (*rebuilder.Spool, error) {
	spool, err := rebuilder.OpenSpool(s.Spool)
	if err != nil || !s.Replay {
		return spool, err
	}
	if err := spool.Replay(); err != nil {
		return nil, errors.Join(err, spool.Close())
	}
	return spool, nil
}

// loadKey returns the attestation key, and a function that checks whether the key can sign
// at the moment. A key in ssh-agent does not have to be loaded into the agent yet.
func loadKey(s settings.Rebuilder) (key attest.SigningKey, available func(context.Context) error, err error) {
	private, err := config.OpenKey(s.Key)
	if err == nil {
		key, err = attest.NewSigningKey(s.Name, private)
	}
	if err != nil {
		return key, nil, fmt.Errorf("loading the key of %q: %w", s.Name, err)
	}
	agentKey, inAgent := private.(*sshagent.Key)
	switch {
	case !inAgent:
		return key, func(context.Context) error { return nil }, nil
	// Only config.AgentKey tells the sandbox which agent socket to hide from builds, and it
	// reads only regular files.
	case config.AgentKey(s.Key) == nil:
		return key, nil, &daemon.UsageError{Err: errors.New("setting key: an OpenSSH public key must be in a regular file")}
	case agentKey.Socket() == "": // waiting would not help
		return key, nil, &daemon.UsageError{Err: fmt.Errorf("setting key selects a key in ssh-agent, but %s is not set; "+
			"under systemd, set it with Environment= (docs/operate/keys-and-policy.md)", sshagent.SocketVariable)}
	}
	return key, agentKey.Check, nil
}

// openRoots opens the store of build environments. It returns nil if the setting
// packages.dir is empty.
func openRoots(ctx context.Context, s settings.Rebuilder, box *sandbox.Sandbox, conn *bus.Conn, p *daemon.Program) (*roots.Store, error) {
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
