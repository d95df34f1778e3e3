package backend

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/lockfile"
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
