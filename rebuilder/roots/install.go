package roots

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// relations holds a package's dependencies and the names that it provides. Versions are
// left out, because the build environment's package list has already chosen them.
type relations struct {
	needs    []string // dependencies, including all alternatives
	provides []string
	// An essential package belongs to the first stage. If several packages provide a name,
	// a required package is preferred.
	essential, required bool
}

// stages splits the build environment's package list into groups that are installed in
// order. Each stage but the last produces a base: a cached root directory on which the next
// stage is installed, and which other lists can share. Only the last stage can be empty.
//
// The stages depend on the list alone, and no rebuilder merges or skips them. So a root
// directory is the same regardless of which bases a rebuilder had cached.
func (i *installation) stages() ([][]buildenv.Package, error) {
	packages := i.list.Packages
	relationsOf := make([]relations, len(packages))
	var essential []string
	for n, p := range packages {
		var err error
		if relationsOf[n], err = i.format.relations(i, p); err != nil {
			return nil, fmt.Errorf("package %s: %w", p, err)
		}
		if relationsOf[n].essential {
			essential = append(essential, p.Name)
		}
	}
	// seeds has one list for each base: the names of the packages that it starts from.
	seeds, err := i.format.bases(i.list, essential)
	if err != nil {
		return nil, err
	}
	satisfying := i.format.satisfying(packages, relationsOf)
	// Every package starts in the last stage. Each base then takes its seed packages and
	// their transitive dependencies, unless an earlier base has them.
	stageOf := slices.Repeat([]int{len(seeds)}, len(packages))
	for stage, wanted := range seeds {
		// wanted is a work queue of names, which grows by the dependencies of each package
		// taken.
		for wanted = slices.Clone(wanted); len(wanted) > 0; wanted = wanted[1:] {
			for _, n := range satisfying[wanted[0]] {
				if stageOf[n] > stage {
					stageOf[n], wanted = stage, append(wanted, relationsOf[n].needs...)
				}
			}
		}
	}
	stages := make([][]buildenv.Package, len(seeds)+1)
	for n, p := range packages {
		stages[stageOf[n]] = append(stages[stageOf[n]], p)
	}
	// Drop empty bases, but keep the last stage even if it is empty.
	rest := stages[len(seeds)]
	return append(slices.DeleteFunc(stages[:len(seeds)], func(s []buildenv.Package) bool { return s == nil }), rest), nil
}

// satisfying maps each dependency name to the packages that such a dependency pulls into
// a stage, as indexes into packages. relationsOf has one element for each package.
func (f installer) satisfying(packages []buildenv.Package, relationsOf []relations) map[string][]int {
	named, providing := map[string][]int{}, map[string][]int{}
	for n, p := range packages {
		named[p.Name] = append(named[p.Name], n)
		for _, name := range relationsOf[n].provides {
			providing[name] = append(providing[name], n)
		}
	}
	for name, providers := range providing {
		switch {
		case f.checksVersions: // take all providers, since only one may have the right version
			named[name] = append(named[name], providers...)
		// No package has this name. Take one provider, a required one if possible. With
		// all providers, a list that adds gawk next to mawk would get a different first
		// base.
		case named[name] == nil:
			best := max(0, slices.IndexFunc(providers, func(n int) bool { return relationsOf[n].required }))
			named[name] = providers[best : best+1]
		}
	}
	return named
}

// baseKey returns the cache key of the base that results from installing stage on the base
// with the key parent. For the first stage, parent is zero.
func baseKey(parent attest.Digest, list buildenv.List, stage []buildenv.Package) attest.Digest {
	text := fmt.Appendf(nil, "base %s %s %s", list.Format, list.Architecture, parent)
	for _, p := range stage {
		text = fmt.Appendf(text, " %s %s", p.Name, p.SHA256)
	}
	return attest.SHA256(text)
}

// install creates the root directory r for list, and any missing bases. rules is the digest
// of what list was verified against, and is stored with the directory. The caller holds the
// lock r.making.
func (s *Store) install(ctx context.Context, r *root, rules attest.Digest, format installer, list buildenv.List, log io.Writer) error {
	i := &installation{format: format, list: list, store: s, log: log}
	stages, err := i.stages()
	if err != nil {
		return err
	}
	var parent attest.Digest
	for _, stage := range stages[:len(stages)-1] {
		// Protect the base from eviction until this function returns. After that, a
		// finished r protects it, because r is derived from it.
		base, release := s.use(baseKey(parent, list, stage))
		defer release() //nolint:gocritic // from then on r keeps it
		if err := i.ensureBase(ctx, base, parent, stage); err != nil {
			return err
		}
		parent = base.key
	}
	return s.makeRoot(ctx, r, rootMarker{Rules: rules, Base: parent}, func(dir string) error { return i.fill(ctx, dir, parent, stages[len(stages)-1]) })
}

// ensureBase creates base by installing stage on the base with the key parent, unless base
// is ready. If another installation is creating it, ensureBase waits.
func (i *installation) ensureBase(ctx context.Context, base *root, parent attest.Digest, stage []buildenv.Package) error {
	if err := base.making.Acquire(ctx, 1); err != nil {
		return context.Cause(ctx)
	}
	defer base.making.Release(1)
	if base.ready {
		_, err := fmt.Fprintf(i.log, "Using %d packages that are installed already\n", len(stage))
		return err
	}
	return i.store.makeRoot(ctx, base, rootMarker{Shared: true, Base: parent}, func(dir string) error { return i.fill(ctx, dir, parent, stage) })
}

// fill turns the empty directory dir into a root directory. It starts from the base with
// the key base, or from nothing if base is zero, and installs packages on top.
func (i *installation) fill(ctx context.Context, dir string, base attest.Digest, packages []buildenv.Package) error {
	install := func() error { return i.step(ctx, dir, packages, base.IsZero()) }
	if base.IsZero() {
		return install()
	}
	// Without a change to make, DeriveRoot only links the base's files.
	if packages == nil {
		install = nil
	}
	err := sandbox.DeriveRoot(ctx, dir, i.store.rootDir(base), install)
	if errors.Is(err, syscall.ENOSPC) {
		return &MachineError{sandbox.Fault{Cause: attest.CauseDisk, Remedy: "free space or inodes on the disk of packages.dir"}, err}
	}
	return err
}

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

// progress is an [io.Writer] that scans an installation's output to find the package at
// which it failed. Packages can print anything, so it accepts only the names and digests
// of the listed packages.
type progress struct {
	// packageLine is the result of [packageLinePattern].
	packageLine *regexp.Regexp
	packages    []buildenv.Package
	line        []byte // the beginning of the unfinished line
	// at is the package of the first error, or else the package that was named last. It is
	// nil until a line names one.
	at     *buildenv.Package
	failed bool // an error was seen; dpkg continues, but the first error explains the rest
}

// packageLinePattern returns a pattern for the lines in which the script unpackFiles or a
// package manager names a package or its file. prefix matches what the package manager
// prints before the name, and must have exactly one group.
//
// In a match, group 1 is not empty if the line reports an error. Group 2 is the package's
// name, or its digest, which is the name of its file.
func packageLinePattern(prefix string) *regexp.Regexp {
	return regexp.MustCompile(`^(?:Unpacking |` + prefix + `)([^\s:]+?)(?:[ :]|\.\.\.$|$)`)
}

func (p *progress) Write(data []byte) (int, error) {
	const maxLineBytes = 512
	for part := range bytes.Lines(data) {
		text, complete := bytes.CutSuffix(part, []byte("\n"))
		p.line = append(p.line, text[:min(len(text), maxLineBytes-len(p.line))]...)
		if complete {
			p.scanLine(string(p.line))
			p.line = p.line[:0]
		}
	}
	return len(data), nil
}

func (p *progress) scanLine(line string) {
	m := p.packageLine.FindStringSubmatch(line)
	if m == nil || p.failed {
		return
	}
	if i := slices.IndexFunc(p.packages, func(k buildenv.Package) bool { return k.Name == m[2] || k.SHA256.String() == m[2] }); i >= 0 {
		p.at, p.failed = &p.packages[i], m[1] != ""
	}
}

// blame explains layoutErr, which reports an entry of a new root directory that the sandbox
// refuses, such as a symlink at /etc/passwd. It returns an [ErrInstall] that names the
// first package with that entry, or says that no package has it.
//
// It reads the packages again, because the package manager's own file lists are in the root
// directory, where any package can change them.
func (i *installation) blame(ctx context.Context, layoutErr *sandbox.LayoutError) error {
	for _, p := range i.list.Packages {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		found, err := i.contains(p, layoutErr)
		if err != nil { // only logged, so that it does not hide the layout error
			i.store.cfg.Log.WarnContext(ctx, "searching a package for an unsafe entry failed", slog.String("package", p.String()), slog.Any("error", err))
		}
		if found {
			return fmt.Errorf("%w: package %s: %w; report it to the archive", ErrInstall, p, layoutErr)
		}
	}
	return fmt.Errorf("%w: %w; no package lists it, so look for it in the packages' installation scripts, and report it to the archive", ErrInstall, layoutErr)
}

// contains reports whether the package p has an entry with the path and type of entry.
func (i *installation) contains(p buildenv.Package, entry *sandbox.LayoutError) (bool, error) {
	f, err := i.store.files.open(p.File)
	if err != nil {
		return false, err
	}
	defer f.Close()
	files, err := i.format.open(io.NewSectionReader(f, 0, p.Size))
	if err != nil {
		return false, err
	}
	for {
		h, err := files.Next()
		switch {
		case errors.Is(err, io.EOF):
			return false, nil
		case err != nil:
			return false, err
		case path.Clean("/"+h.Name) == entry.Path && h.FileInfo().Mode().Type() == entry.Type:
			return true, nil
		}
	}
}
