package roots

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// ErrInstall is wrapped by errors about packages that cannot be installed together or are not
// those that the source requires, and about an image that is refused. It is no fault of the machine.
var ErrInstall = errors.New("the packages cannot be installed together")

// MachineError is a fault of this machine that its operator can fix.
type MachineError struct {
	sandbox.Fault

	err error
}

// Error implements error.
func (m *MachineError) Error() string { return m.err.Error() }

const installTime = time.Hour // of one step

// installer is all that this package knows about one format of packages.
type installer struct {
	// install finds the root directory empty, and leaves it as a build sees it.
	install func(context.Context, *installation) error
	// open returns the files of a package, and a function to call afterwards.
	open func(*io.SectionReader) (*tar.Reader, func(), error)
	// steps matches the lines in which the package manager names a package; see [stepPattern].
	steps *regexp.Regexp
	// signedPackages says that the archive signs each package, and not an index. Then all
	// packages are downloaded before they are verified, which is faster than one at a time.
	signedPackages bool
}

// installers has one entry for each of [policy.IndexFormats].
var installers = map[policy.IndexFormat]installer{
	policy.IndexApt:    debianInstaller,
	policy.IndexPacman: pacmanInstaller,
}

func installerOf(format policy.IndexFormat) (installer, error) {
	found, known := installers[format]
	if !known {
		return installer{}, fmt.Errorf("%w: this agent cannot install packages of format %q", ErrInstall, format)
	}
	return found, nil
}

// installation is a root directory that is being made.
type installation struct {
	format   installer
	list     buildenv.List
	dir      string // the new root directory
	slot     *sandbox.Slot
	store    *Store
	log      io.Writer
	reserved int64 // bytes
}

// install installs the packages of a list into the empty directory dir.
func (s *Store) install(ctx context.Context, format installer, list buildenv.List, dir string, log io.Writer) error {
	slot, err := s.cfg.Sandbox.Acquire(ctx)
	if err != nil {
		return err
	}
	i := &installation{format: format, list: list, dir: dir, slot: slot, store: s, log: log}
	return errors.Join(i.install(ctx), slot.Close())
}

func (i *installation) install(ctx context.Context) error {
	err := i.format.install(ctx, i)
	if err == nil {
		err = sandbox.CheckLayout(i.dir)
	}
	if unsafe, ok := errors.AsType[*sandbox.LayoutError](err); ok {
		return i.blame(ctx, unsafe)
	}
	return err
}

// reserve counts bytes that a package announces, before they are written. The sandbox stops
// packages that write more than they say.
func (i *installation) reserve(bytes int64) error {
	limit := i.store.cfg.RootBytes
	if bytes > limit-i.reserved {
		return &MachineError{
			sandbox.Fault{Cause: attest.CauseDisk, Remedy: "ask the publisher for a smaller build environment"},
			fmt.Errorf("with it the build environment has more than %d bytes", limit),
		}
	}
	i.reserved += bytes
	return nil
}

// unpackFiles unpacks one archive for each argument with the host's tar. All files belong to
// whoever unpacks.
const unpackFiles = `set -e
n=0
for name; do
	echo "Unpacking $name"
	tar -x -p --no-same-owner --keep-directory-symlink -C /root-directory -f "/data/$n"
	n=$((n+1))
done
`

// tarOf writes the files of a package as an archive for tar.
type tarOf func(to io.Writer, from *io.SectionReader) error

// unpack puts the files of packages into the root directory, so that the package manager among
// them can run. It then installs them again.
func (i *installation) unpack(ctx context.Context, packages []buildenv.Package, write tarOf) error {
	data, err := i.slot.Dir("data", sandbox.AgentWrites)
	if err != nil {
		return err
	}
	command := []string{"/bin/sh", "-c", unpackFiles, "sh"}
	for n, p := range packages {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := i.writeTar(p, filepath.Join(data, strconv.Itoa(n)), write); err != nil {
			return fmt.Errorf("package %s: %w", p, err)
		}
		command = append(command, p.Name)
	}
	if err := i.slot.Give(i.dir); err != nil {
		return err
	}
	return i.run(ctx, "unpacking the packages", sandbox.Spec{
		Command: command,
		Mounts:  []sandbox.Mount{{Host: data, Inside: "/data"}, {Host: i.dir, Inside: "/root-directory", Writable: true}},
	})
}

func (i *installation) writeTar(p buildenv.Package, name string, write tarOf) error {
	from, err := i.store.files.open(p.File)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.Create(name)
	if err != nil {
		return err
	}
	// The slot's user must read it, whatever the agent's umask.
	return errors.Join(to.Chmod(0o644), write(to, io.NewSectionReader(from, 0, p.Size)), to.Close())
}

// run runs a step of the installation. Only a fault of the machine is no [ErrInstall].
func (i *installation) run(ctx context.Context, what string, spec sandbox.Spec) error {
	seen := &progress{steps: i.format.steps, packages: i.list.Packages}
	spec.Log, spec.Timeout = io.MultiWriter(i.log, seen), installTime
	spec.Limits.DiskBytes = i.store.cfg.RootBytes
	result, err := i.slot.Run(ctx, spec)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	ended := fmt.Sprintf("%s ended with status %d", what, result.ExitCode)
	if seen.at != nil {
		ended += " at package " + seen.at.String()
	}
	switch {
	case result.TimedOut:
		return &MachineError{
			sandbox.Fault{Cause: attest.CauseOther, Remedy: "run fewer builds at one time, or put packages.dir on a faster disk"},
			fmt.Errorf("%s, after the limit of %v", ended, installTime),
		}
	case result.Fault.Cause != "":
		return &MachineError{result.Fault, fmt.Errorf("%s, because of this machine: %s", ended, result.Fault.Cause)}
	case !result.OK():
		return fmt.Errorf("%w: %s; the build log says more", ErrInstall, ended)
	}
	return nil
}
