package localbuild

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// openSandbox opens the strongest sandbox that works here.
func (m *machine) openSandbox(ctx context.Context) (err error) {
	cfg := sandbox.Config{Level: sandbox.Auto, WorkDir: filepath.Join(m.dir, workDir)}
	m.box, err = sandbox.Open(ctx, cfg)
	if errors.Is(err, sandbox.ErrInsecure) && os.Geteuid() == 0 {
		// Without namespaces, the build's uid must reach its directory, and root's home is closed to it.
		if m.sharedWork, err = os.MkdirTemp("/var/tmp", "reprosign-build-"); err != nil {
			return err
		}
		if err := os.Chmod(m.sharedWork, 0o711); err != nil { //nolint:gosec // others may pass, and not list
			return err
		}
		cfg.WorkDir = m.sharedWork
		m.box, err = sandbox.Open(ctx, cfg)
	}
	if err == nil && m.box.Level() == attest.IsolationUID {
		m.Progress.Warnf("namespaces are unavailable (%s), so the builds can use the network, which the rebuilders' builds cannot", m.box.Report().Cause())
	}
	return err
}

// checkRoots says what this machine lacks to install a build environment.
func (m *machine) checkRoots(ctx context.Context) error {
	err := m.box.CheckRoots(ctx)
	if !errors.Is(err, sandbox.ErrNoRoots) {
		return err
	}
	return failure.Advise(err, "--no-environment builds with the tools of this machine, unless the build file names an image")
}
