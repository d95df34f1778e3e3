package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/source/image"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// The paths at which commands see a site's directories. They are fixed, since compilers
// write paths into their output. At isolation levels without namespaces, commands see the
// host's paths instead; see [Site.path]. A Debian build may replace buildPath (see
// Site.scratch), and an Arch Linux build may replace outPath.
const (
	inPath       = "/in"       // fetched inputs, read-only
	buildPath    = "/build"    // scratch
	outPath      = "/out"      // artifacts
	evidencePath = "/evidence" // files that explain the artifacts
)

// Site is the place where one job is fetched and built: a slot in the sandbox, and the host
// paths of the job's directories in it. The rebuilder writes to In, and the build writes to
// Build, Out and Evidence.
type Site struct {
	Slot     *sandbox.Slot
	In       string
	Build    string
	Out      string
	Evidence string
	Timeout  time.Duration
	LogLimit int64 // maximum size of the build log, in bytes
	// Root is the root directory of the job's build environment; without one commands see the host's system.
	Root string
	// image is set if Root is a container image.
	image *sandbox.Image
	// checkout describes the tagged tree. Fetch of the git back-end sets it, and it is nil
	// in other back-ends.
	checkout *checkout
	// locked describes the files that Fetch of the archlinux back-end downloaded for the
	// build's tools. It may be nil.
	locked *lockfile.Locked
	// scratch is the path at which commands see Build.
	scratch string
	// toolchain is the job's Go toolchain in In, or nil if the job has none.
	toolchain *goToolchain
}

func newSite(slot *sandbox.Slot) (*Site, error) {
	s := &Site{Slot: slot, scratch: buildPath}
	for _, d := range []struct {
		name   string
		access sandbox.Access
		dir    *string
	}{
		{"in", sandbox.AgentWrites, &s.In},
		{"build", sandbox.BuildWrites, &s.Build},
		{"out", sandbox.BuildWrites, &s.Out},
		{"evidence", sandbox.BuildWrites, &s.Evidence},
	} {
		var err error
		if *d.dir, err = slot.Dir(d.name, d.access); err != nil {
			return nil, fmt.Errorf("preparing the build site: %w", err)
		}
	}
	return s, nil
}

// close moves the job's Go toolchain, if any, to the download cache. No command may run in the site afterwards.
func (s *Site) close() {
	if t := s.toolchain; t != nil {
		t.downloader.KeepToolchain(t.name, t.root)
	}
}

func (s *Site) mounts() []sandbox.Mount {
	return []sandbox.Mount{
		{Host: s.Build, Inside: s.scratch, Writable: true},
		{Host: s.In, Inside: inPath},
		{Host: s.Out, Inside: outPath, Writable: true},
		{Host: s.Evidence, Inside: evidencePath, Writable: true},
	}
}

// path translates fixedPath, such as inPath, to the path that this site's commands must
// use.
func (s *Site) path(fixedPath string) string { return s.Slot.Path(s.mounts(), fixedPath) }

// A shell's exit statuses for a program that cannot be executed or does not exist.
const (
	notExecutable = 126
	notFound      = 127
)

// notFoundByMake is how make reports a command that ended with notFound. Its own status is 2 for every error.
var notFoundByMake = regexp.MustCompile(`(?m)^g?make(\[\d+\])?: \*\*\* \[.*\] Error 127$`)

// run runs a shell script with args in the build directory, with the site's directories
// mounted. If adapt is not nil, it can change the sandbox spec first. A failing script is
// reported in the result. run returns an error if the sandbox failed, or if a fault of the
// machine explains how the script ended.
func (s *Site) run(ctx context.Context, log io.Writer, script string, args []string, adapt func(*sandbox.Spec)) (sandbox.Result, error) {
	// Create the home directory, unless the build imitates a distribution's build
	// daemons, which have none. A build does that if its root directory was installed
	// from the distribution's packages, and it is not uniform (see [Site.uniform]).
	if s.Root == "" || s.image != nil || s.uniform() {
		script = "mkdir -p \"$HOME\"\n" + script
	}
	spec := sandbox.Spec{
		Command: append([]string{"/bin/sh", "-c", script, "sh"}, args...),
		Root:    s.Root,
		Image:   s.image,
		Dir:     s.scratch,
		Mounts:  s.mounts(),
		Log:     log, LogLimit: s.LogLimit,
		Timeout: s.Timeout,
		Uniform: s.uniform(),
	}
	if adapt != nil {
		adapt(&spec)
	}
	outputTail := &tailBuffer{}
	if spec.Log == nil {
		spec.Log = io.Discard
	}
	spec.Log = io.MultiWriter(spec.Log, outputTail)
	result, err := s.Slot.Run(ctx, spec)
	switch {
	case err != nil:
		err = classifyStart(err, outputTail.kept)
	// A timeout is reported in the result, even if the machine had a fault too.
	case result.TimedOut:
	case result.Fault.Cause != "":
		err = Fault(result.Fault.Cause, result.Fault.Remedy, fmt.Errorf("command ended with status %d because of this machine: %s", result.ExitCode, result.Fault.Cause))
	// In a build environment the recipe chooses the programs, so a missing one is no fault
	// of the machine.
	case s.Root != "":
	// The build uses the host's programs, and the shell or make could not run one of
	// them.
	case result.ExitCode == notFound || result.ExitCode == notExecutable, failed(result) && notFoundByMake.Match(outputTail.kept):
		err = Fault(attest.CauseDependencies, "install the program that the end of the build log names",
			fmt.Errorf("command ended with status %d: a program is not installed", result.ExitCode))
	}
	return result, err
}

// makeReadable makes the tree at dir readable for builds, which may run under another uid,
// regardless of the rebuilder's umask.
func makeReadable(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.Type()&fs.ModeSymlink != 0 { // a link has no mode, and Chmod would follow it
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		mode := fs.FileMode(0o644)
		if d.IsDir() || info.Mode()&0o100 != 0 {
			mode = 0o755
		}
		if info.Mode()&^fs.ModeDir == mode { // true for thousands of files in a reused Go toolchain
			return nil
		}
		return root.Chmod(p, mode)
	})
}

// uniform reports whether commands run with [sandbox.Spec.Uniform], which hides differences
// between rebuilders such as the build's uid. That changes the output of some builds, so it
// applies only to Git recipes.
func (s *Site) uniform() bool { return s.checkout != nil }

// openInputs lets the build read the fetched files. In a uniform build it also sets their
// times to that of the commit and, if the sandbox has namespaces, makes the build their
// owner, because tar and cp -p record a file's time and owner.
func (s *Site) openInputs() error {
	if err := makeReadable(s.In); err != nil || !s.uniform() {
		return err
	}
	return filepath.WalkDir(s.In, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.Type()&fs.ModeSymlink == 0 {
			err = os.Chtimes(name, s.checkout.committed, s.checkout.committed) //nolint:gosec // no link is followed, and no build runs yet
		}
		return errors.Join(err, s.Slot.Lend(name))
	})
}

// describe adds the build's uid, CPU count and directory to a statement's environment, for
// Git builds. They explain a different result at an isolation level without namespaces, or
// on a larger machine.
func (s *Site) describe(env map[string]string, result sandbox.Result) {
	if s.checkout == nil {
		return
	}
	env["uid"] = strconv.FormatUint(uint64(result.UID), 10)
	env["cpus"] = strconv.Itoa(runtime.NumCPU())
	env["directory"] = s.scratch
	// Without namespaces the build sees the host's path. Votes are public, so only the end
	// of that path is recorded.
	if s.path(s.scratch) != s.scratch {
		env["directory"] = ".../" + filepath.Base(filepath.Dir(s.Build)) + buildPath
	}
}

// classifyStart attributes an error from the sandbox to its cause, as classifyRoot does. It
// also recognizes a machine that forbids user namespaces, from the command's output.
func classifyStart(err error, outputTail []byte) error {
	if !bytes.HasPrefix(outputTail, []byte("unshare: unshare failed")) {
		return classifyRoot(err)
	}
	return Fault(attest.CauseConfiguration, "allow user namespaces: set user.max_user_namespaces to 10000 with sysctl",
		fmt.Errorf("the build requires a user namespace, and this machine allows none (user.max_user_namespaces): %w", err))
}

// packageListOf returns the source file that lists the packages of the build environment,
// if sources has one.
func packageListOf(sources []attest.Source) (attest.Source, bool) {
	i := slices.IndexFunc(sources, func(s attest.Source) bool { return s.Name == buildenv.SourceName })
	if i < 0 {
		return attest.Source{}, false
	}
	return sources[i], true
}

// imageOf returns the container image that a Git recipe builds in, or "" if there is none.
// It ignores the parameter "image" of other back-ends, where it has a different meaning.
func imageOf(recipe attest.Recipe) string {
	source, _ := recipe.Git()
	return source.Image
}

// hasRoot reports whether a recipe pins its build environment, as a list of packages or as an image.
func hasRoot(recipe attest.Recipe) bool {
	_, listed := packageListOf(recipe.Sources)
	return listed || imageOf(recipe) != ""
}

// enter obtains the job's build environment from store and makes it the root directory of
// the commands in s, the job's place in the sandbox. tools describes the environment for
// the rebuilder's statement: the versions of its main packages, or the image's manifest
// digest. The store keeps the directory until leave is called.
func (s *Site) enter(ctx context.Context, job Job, store *roots.Store, log io.Writer) (tools map[string]string, leave func(), err error) {
	if store == nil {
		return nil, nil, Fault(attest.CauseConfiguration, "set packages.dir to a directory for the packages of build environments",
			errors.New("the recipe requires a build environment, and this rebuilder does not install them"))
	}
	if reference := imageOf(job.Recipe); reference != "" {
		root, err := store.Image(ctx, reference, log)
		if err != nil {
			return nil, nil, classifyRoot(err)
		}
		s.Root, s.image = root.Dir, root.Image
		return map[string]string{environmentManifest: "sha256:" + root.Digest.String()}, root.Release, nil
	}
	list, err := os.ReadFile(filepath.Join(s.In, buildenv.SourceName))
	if err != nil {
		return nil, nil, err
	}
	wanted := roots.Wanted{List: list, Archives: job.Archives, Keep: job.KeepPackages}
	if s.checkout != nil { // only a Git checkout states which packages it requires
		wanted.Packages = s.checkout.Packages()
	}
	root, err := store.Root(ctx, wanted, log)
	if err != nil {
		return nil, nil, classifyRoot(err)
	}
	s.Root = root.Dir
	tools = map[string]string{}
	for _, p := range root.Packages {
		if isTool(p.Name) {
			tools[p.Name] = p.Version
		}
	}
	return tools, root.Release, nil
}

// isTool reports whether statements record the version of the package name. These packages
// explain most differences between builds.
func isTool(name string) bool {
	return slices.Contains([]string{"dpkg-dev", "debhelper", "gcc", "binutils", "libc6", "glibc", "pacman"}, name)
}

// classifyRoot attributes an error from creating or entering a build environment to the
// machine, the recipe or a download. It returns other errors unchanged.
func classifyRoot(err error) error {
	var machine *roots.MachineError
	var registry *image.DownloadError
	switch {
	case errors.As(err, &machine):
		return Fault(machine.Cause, machine.Remedy, err)
	case errors.Is(err, sandbox.ErrNoRoots):
		return Fault(attest.CauseConfiguration, "the machine does not allow build environments; reprosign-rebuilder check says what to change", err)
	case errors.Is(err, attest.ErrMalformed), errors.Is(err, buildenv.ErrUnvouched), errors.Is(err, roots.ErrInstall):
		return &Failure{Outcome: attest.BuildFailed, Err: fmt.Errorf("recipe: %w", err)}
	case errors.Is(err, sandbox.ErrNoShell):
		return refuse("%w; name an image that has a shell", err)
	case errors.Is(err, sandbox.ErrNoTool):
		return refuse("%w; add util-linux and coreutils to its packages", err)
	case errors.As(err, &registry):
		remedy := registry.Reason + ": check the image's name and digest, and that this rebuilder can download it"
		return &Failure{Outcome: attest.FetchFailed, Err: &explained{err, because(attest.CauseDownload, remedy)}}
	case errors.Is(err, roots.ErrFetch):
		return &Failure{Outcome: attest.FetchFailed, Err: err}
	}
	return err
}
