package installcheck

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
)

// DefaultState is the usual value of [Machine].State.
const DefaultState = "/var/lib/reprosign-verify"

// Machine is a user's machine, with the repositories whose packages it checks. Hooks in the
// package manager run reprosign-verify, which verifies the evidence of packages before they
// are unpacked.
type Machine struct {
	State    string // absolute path of a directory that has a subdirectory for each repository
	Program  string // absolute path of the program that the hooks run
	Managers map[policy.IndexFormat]Manager
	Now      func() time.Time // the clock by which exemptions expire
	// Waiting is called with the reason when a method takes long, possibly from another goroutine.
	Waiting func(why string)
	// Warning is called to report a failure after which a method continues.
	Warning func(error)
}

// FindProgram returns the value for [Machine].Program. If [os.Executable] fails, as in a
// chroot without /proc, it looks up the name under which the program was started.
func FindProgram() (string, error) {
	path, err := os.Executable()
	if err == nil {
		return path, nil
	}
	path = process.Find(os.Args[0])
	if path == "" {
		return "", failure.Advise(err, "mount /proc, or run this program with its full path")
	}
	path, err = filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// Command returns a command line of the program, for a person to run.
func (m *Machine) Command(args ...string) string {
	return words.Shell(slices.Concat([]string{OwnPackage}, args, m.stateFlag())...)
}

// hookCommand returns the command that the hooks run, see [Manager].
func (m *Machine) hookCommand() []string { return append([]string{m.Program}, m.stateFlag()...) }

func (m *Machine) stateFlag() []string {
	if m.State == DefaultState {
		return nil
	}
	return []string{"--state", m.State}
}

// lock takes the exclusive lock on the state directory, and waits up to maxWait for it.
// Only the owner can open the lock file, so that other users cannot block the package
// manager.
func (m *Machine) lock(ctx context.Context) (*durable.Locked, error) {
	const activity = "waiting for another " + OwnPackage
	ctx, done := m.withStepTimeout(ctx, activity)
	defer done()
	locked, err := durable.Lock(ctx, filepath.Join(m.State, ".lock"), 0o600, func() { m.Waiting(activity) })
	if errors.Is(err, durable.ErrInUse) {
		return nil, context.Cause(ctx)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNothingEnabled
	}
	return locked, m.adviseOnDisk(adviseRoot(err))
}

var errNothingEnabled = failure.Usagef("no repository is enabled")

func adviseRoot(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return failure.Advise(err, "run this command as root")
	}
	return err
}

// names returns the names of the enabled repositories, sorted.
func (m *Machine) names() ([]string, error) {
	entries, err := os.ReadDir(m.State)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, adviseRoot(err)
	}
	var names []string
	for _, e := range entries {
		// A repository counts as enabled even if its settings are unreadable.
		_, err := os.Stat(filepath.Join(m.State, e.Name(), settingsFile))
		if e.IsDir() && !errors.Is(err, fs.ErrNotExist) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// checkEnabled returns an error unless a repository is enabled under the name.
func (m *Machine) checkEnabled(name string) error {
	names, err := m.names()
	if err != nil {
		return err
	}
	if slices.Contains(names, name) {
		return nil
	}
	if names == nil {
		return errNothingEnabled
	}
	return failure.Usagef("no repository is enabled as %q, only %s", name, words.And(names))
}

// repositories returns the enabled repositories with only their settings. [repository.load] reads the rest.
func (m *Machine) repositories() ([]*repository, error) {
	names, err := m.names()
	if err != nil {
		return nil, err
	}
	all := make([]*repository, len(names))
	for i, name := range names {
		all[i], err = m.repository(name)
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// Allow records, in the settings of the named repository, that the file with this SHA-256
// may be installed without evidence. The file then passes whichever source of that package
// manager lists it, even if it is withdrawn. Indexes must still verify.
func (m *Machine) Allow(ctx context.Context, name string, file attest.Digest) error {
	if err := m.checkEnabled(name); err != nil {
		return err
	}
	locked, err := m.lock(ctx)
	if err != nil {
		return err
	}
	defer locked.Close()
	r, err := m.repository(name)
	if err != nil {
		return err
	}
	if r.allows(file) {
		return nil
	}
	r.Allowed = append(r.Allowed, file)
	return r.write(settingsFile, r.Settings)
}

func ofManager(all []*repository, manager policy.IndexFormat) []*repository {
	return slices.DeleteFunc(slices.Clone(all), func(r *repository) bool { return r.Manager != manager })
}

func loadAll(all []*repository) error {
	for _, r := range all {
		if err := r.load(); err != nil {
			return err
		}
	}
	return nil
}

func adviseIfMoved(err error) error {
	if !errors.Is(err, ErrNotConfigured) {
		return err
	}
	return failure.Advise(err, "if the repository has moved, run %s enable with the new location, because until then "+
		"it is recognized only by its known keys; otherwise disable it", OwnPackage)
}
