package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// checkSettings returns an error if a required setting is missing or a number is out of
// range. Without this check, some mistakes would show only at the first task.
func checkSettings(s settings.Rebuilder) error {
	if err := daemon.CheckRequired(
		daemon.Required{Setting: "name", Value: s.Name, What: "the rebuilder's name in the policy"},
		daemon.Required{Setting: "policy", Value: s.Policy, What: "the file with the pinned, signed policy"},
		daemon.Required{Setting: "key", Value: s.Key, What: "the file with the attestation key"},
		daemon.Required{Setting: "spool", Value: s.Spool, What: "a directory that only this rebuilder uses"},
		daemon.Required{Setting: "nats.url", Value: s.NATS.URL, What: "the address of the message bus"},
		daemon.Required{Setting: "nats.seed", Value: s.NATS.Seed, What: "the file with the nkey seed"},
		daemon.Required{Setting: "sandbox.work_dir", Value: s.Sandbox.WorkDir, What: "a directory for builds and nothing else"},
	); err != nil {
		return err
	}
	if s.Slots < 1 || s.Slots > rebuilder.MaxSlots {
		return fmt.Errorf("setting slots is %d, expected 1 to %d", s.Slots, rebuilder.MaxSlots)
	}
	if s.Timeout < 0 || s.Drain < 0 {
		return errors.New("setting timeout or drain is negative")
	}
	if every := time.Duration(s.Once.Every); every != 0 && (every < time.Second || every > bus.MaxScheduleInterval) {
		return fmt.Errorf("setting once.every is %v, expected 1s to %v", every, bus.MaxScheduleInterval)
	}
	if s.Once.Patience <= 0 {
		return errors.New("setting once.patience is not positive")
	}
	if s.Keep < 1 || s.Diffoscope.Memory < 1 {
		return errors.New("setting keep or diffoscope.memory is below 1 GB")
	}
	for setting, value := range map[string]int{"sandbox.uid_base": s.Sandbox.UIDBase, "sandbox.uid_count": s.Sandbox.UIDCount} {
		if value < 0 || value > math.MaxInt32 {
			return fmt.Errorf("setting %s is %d, which is not a valid user id", setting, value)
		}
	}
	uids := cmp.Or(s.Sandbox.UIDCount, sandbox.DefaultUIDCount)
	// As root, the sandbox runs each concurrent build under its own user id.
	if os.Geteuid() == 0 && s.Slots > uids {
		return fmt.Errorf("setting slots is %d, and sandbox.uid_count %d: each build requires its own user id", s.Slots, uids)
	}
	return nil
}

// makeDirectories creates the sandbox's work directory and the parent of packages.dir,
// which the unprivileged users that run builds must be able to traverse. Call it before
// opening the spool (the rebuilder's state directory) and the store of packages, which
// would create a missing parent with a private mode.
func makeDirectories(s settings.Rebuilder) error {
	if err := makePassable(s.Sandbox.WorkDir); err != nil {
		return fmt.Errorf("setting sandbox.work_dir: %w", err)
	}
	if err := makePassable(filepath.Dir(filepath.Clean(s.Packages.Dir))); err != nil {
		return fmt.Errorf("setting packages.dir: %w", err)
	}
	return nil
}

// makePassable creates dir and its missing parents with mode 0711, regardless of the umask,
// so that all users can traverse them. Existing directories keep their modes. It does
// nothing for a relative path.
func makePassable(dir string) error {
	const passable = 0o711
	if _, err := os.Stat(dir); !filepath.IsAbs(dir) || !errors.Is(err, fs.ErrNotExist) {
		return nil // the code that uses the directory reports any problem
	}
	if err := makePassable(filepath.Dir(dir)); err != nil {
		return err
	}
	// Another rebuilder may create the same parent at this moment.
	if err := os.MkdirAll(dir, passable); err != nil {
		return err
	}
	return os.Chmod(dir, passable)
}

// openSandbox opens the sandbox, and passes it the secrets and sockets that builds must not
// reach.
func openSandbox(ctx context.Context, s settings.Rebuilder, log *slog.Logger) (*sandbox.Sandbox, error) {
	level := sandbox.Auto
	if s.Sandbox.Level != "auto" {
		level = attest.Isolation(s.Sandbox.Level)
	}
	secrets, sockets, err := secretPaths(s)
	if err != nil {
		return nil, err
	}
	return sandbox.Open(ctx, sandbox.Config{
		Level: level, Insecure: s.Sandbox.Insecure, WorkDir: s.Sandbox.WorkDir, Secrets: secrets, Sockets: sockets,
		ReadOnly: s.Sandbox.ReadOnly, UIDBase: uint32(s.Sandbox.UIDBase), UIDCount: uint32(s.Sandbox.UIDCount), Log: log,
	})
}

// secretPaths returns the files, directories and sockets that builds must not access. The
// paths in secrets are absolute, because a build has a different working directory. For a
// key in ssh-agent, it returns the agent's socket instead of the key file, which holds only
// the public key.
func secretPaths(s settings.Rebuilder) (secrets, sockets []string, err error) {
	secrets = append([]string{s.Spool}, s.Sandbox.Secrets...)
	var files []string
	for _, file := range []string{s.Key, s.NATS.Seed} {
		if agentKey := config.AgentKey(file); agentKey == nil {
			files = append(files, file)
		} else if agentKey.Socket() != "" {
			sockets = []string{agentKey.Socket()}
		}
	}
	if s.Packages.RegistryCredentials != "" {
		files = append(files, s.Packages.RegistryCredentials)
	}
	for _, setting := range files {
		file, err := config.SecretFile(setting)
		if err != nil {
			return nil, nil, err
		}
		secrets = append(secrets, file)
	}
	for i, name := range secrets {
		if secrets[i], err = filepath.Abs(name); err != nil {
			return nil, nil, fmt.Errorf("resolving the paths of secrets: %w", err)
		}
	}
	return secrets, sockets, nil
}

// enabledBackends returns the build back-ends that the settings enable. open opens source
// files that the coordinators store.
func enabledBackends(s settings.Rebuilder, open func(context.Context, attest.Source) (io.ReadCloser, error)) ([]backend.Backend, error) {
	fetcher := backend.Fetcher{FileRoots: s.Sources.FileRoots, Open: open}
	available := backend.Config{Backends: s.Backends, Fetcher: fetcher, Environments: s.Packages.Dir != ""}
	if available.Environments {
		available.GoDir = filepath.Join(s.Packages.Dir, "go")
	}
	return available.Enabled()
}
