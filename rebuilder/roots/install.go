package roots

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// ErrInstall is wrapped by errors about packages that cannot be installed together or do
// not match the source's requirements, and about a refused image. It does not indicate a
// fault of the machine.
var ErrInstall = errors.New("the packages cannot be installed together")

// MachineError is a fault of this machine that its operator can fix.
type MachineError struct {
	sandbox.Fault

	err error
}

// Error implements error.
func (m *MachineError) Error() string { return m.err.Error() }

const installTimeout = time.Hour // for one command, or for fetching one image

// installer holds the operations and properties of one package format.
//
// A package list is installed into a root directory in stages. The result of each stage but
// the last is a base: a cached root directory that other lists with the same stage reuse.
type installer struct {
	// relations reads a package's dependencies and the names it provides. It may also
	// reserve disk space for the package.
	relations func(*installation, buildenv.Package) (relations, error)
	// bases returns for each base the names of the packages that it adds, without their
	// dependencies. essential names the list's essential packages. Returned names that the
	// list lacks are ignored.
	bases func(l buildenv.List, essential []string) ([][]string, error)
	// install installs the step's packages into its root directory, and leaves the
	// directory ready for builds.
	install func(context.Context, *step) error
	// open returns a reader for the files of a package.
	open func(*io.SectionReader) (*tar.Reader, error)
	// packageLine matches the lines in which the package manager names a package; see
	// [packageLinePattern].
	packageLine *regexp.Regexp
	// signedPackages is true if the archive signs each package instead of an index. All
	// packages are then downloaded in parallel before they are verified, which is faster
	// than one at a time.
	signedPackages bool
	// checksVersions is true if the package manager refuses a stage that lacks a dependency
	// in the required version.
	checksVersions bool
}

// installers has one entry for each format that an archive may have, which excludes rpm.
var installers = map[policy.IndexFormat]installer{
	policy.IndexApt:    debianInstaller,
	policy.IndexPacman: pacmanInstaller,
}

func installerOf(format policy.IndexFormat) (installer, error) {
	found, known := installers[format]
	if !known {
		return installer{}, fmt.Errorf("%w: this rebuilder cannot install packages of format %q", ErrInstall, format)
	}
	return found, nil
}

// installation is the state of creating the root directory for one package list.
type installation struct {
	format   installer
	list     buildenv.List
	store    *Store
	log      io.Writer
	reserved int64 // bytes counted toward Config.RootBytes so far
}

// step is the installation of one stage.
type step struct {
	*installation

	packages []buildenv.Package
	dir      string // the new root directory
	first    bool   // the first stage, for which dir is empty
	slot     *sandbox.Slot
}

// step installs packages into the root directory dir, which is empty for the first stage.
func (i *installation) step(ctx context.Context, dir string, packages []buildenv.Package, first bool) error {
	slot, err := i.store.cfg.Sandbox.Acquire(ctx)
	if err != nil {
		return err
	}
	err = i.format.install(ctx, &step{installation: i, packages: packages, dir: dir, first: first, slot: slot})
	if err == nil {
		err = sandbox.CheckLayout(dir)
	}
	if unsafe, ok := errors.AsType[*sandbox.LayoutError](err); ok {
		err = i.blame(ctx, unsafe)
	}
	return errors.Join(err, slot.Close())
}

// files returns the paths of the step's packages inside the sandbox.
func (s *step) files() []string {
	var files []string
	for _, p := range s.packages {
		files = append(files, path.Join(packagesPath, p.SHA256.String()))
	}
	return files
}

// reserve adds the size that a package declares to the installation's total, before the
// files are written. It returns a [MachineError] if the total would exceed
// Config.RootBytes. The sandbox also watches that limit, for packages that write more than
// they declare.
func (i *installation) reserve(bytes int64) error {
	limit := i.store.cfg.RootBytes
	if bytes > limit-i.reserved {
		return &MachineError{
			sandbox.Fault{Cause: attest.CauseDisk, Remedy: "ask the publisher for a smaller build environment"},
			fmt.Errorf("with this package, the build environment has more than %d bytes", limit),
		}
	}
	i.reserved += bytes
	return nil
}

// unpackFiles is a script that unpacks the archives /data/0, /data/1 and so on with the
// host's tar. Its arguments are the names of their packages. The files belong to the user
// who runs it.
const unpackFiles = `set -e
cd /root-directory
n=0
for name; do
	echo "Unpacking $name"
	tar -x -p --no-same-owner --keep-directory-symlink -f "/data/$n"
	n=$((n+1))
done
`

// tarWriter writes the files of the package from as an archive that tar can read.
type tarWriter func(to io.Writer, from *io.SectionReader) error

// unpack extracts the step's packages into the root directory, so that the package manager
// among them can run and install them properly. After the extraction it runs the shell code
// afterScript, with the host's programs.
func (s *step) unpack(ctx context.Context, write tarWriter, afterScript string) error {
	data, err := s.slot.Dir("data", sandbox.AgentWrites)
	if err != nil {
		return err
	}
	command := []string{"/bin/sh", "-c", unpackFiles + afterScript, "sh"}
	for n, p := range s.packages {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := s.writeTar(p, filepath.Join(data, strconv.Itoa(n)), write); err != nil {
			return fmt.Errorf("package %s: %w", p, err)
		}
		command = append(command, p.Name)
	}
	if err := s.slot.Give(s.dir); err != nil {
		return err
	}
	return s.run(ctx, "unpacking the packages", sandbox.Spec{
		Command: command,
		Mounts:  []sandbox.Mount{{Host: data, Inside: "/data"}, {Host: s.dir, Inside: "/root-directory", Writable: true}},
	})
}

func (i *installation) writeTar(p buildenv.Package, name string, write tarWriter) error {
	from, err := i.store.files.open(p.File)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.Create(name)
	if err != nil {
		return err
	}
	// The sandbox's user must read the file, whatever the rebuilder's umask.
	return errors.Join(to.Chmod(0o644), write(to, io.NewSectionReader(from, 0, p.Size)), to.Close())
}

// run runs one command of the installation. what is a phrase that describes the command
// in errors. If the command starts and then fails, run returns a [MachineError] for a
// timeout or a fault of the machine, and otherwise an error that wraps [ErrInstall].
func (s *step) run(ctx context.Context, what string, spec sandbox.Spec) error {
	seen := &progress{packageLine: s.format.packageLine, packages: s.list.Packages}
	spec.Log, spec.Timeout = io.MultiWriter(s.log, seen), installTimeout
	spec.Limits.DiskBytes = s.store.cfg.RootBytes
	result, err := s.slot.Run(ctx, spec)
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
			fmt.Errorf("%s, after the limit of %v", ended, installTimeout),
		}
	case result.Fault.Cause != "":
		return &MachineError{result.Fault, fmt.Errorf("%s, because of this machine: %s", ended, result.Fault.Cause)}
	case !result.OK():
		return fmt.Errorf("%w: %s; the build log says more", ErrInstall, ended)
	}
	return nil
}
