package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// Build builds the tagged tree that Fetch has checked out. It runs the steps that follow
// from the project's build file (.reprosign.yaml) and from the built-in rules for common
// kinds of projects, and then copies the outputs that the build file names.
func (git) Build(ctx context.Context, job Job, site *Site, log io.Writer) (sandbox.Result, error) {
	checkedOut := site.checkout
	if checkedOut == nil {
		return sandbox.Result{}, errors.New("the source was not checked out")
	}
	from, _ := job.Recipe.Git()
	env := map[string]string{
		"REPROSIGN_NAME":    job.Source,
		"REPROSIGN_VERSION": job.Version,
		"REPROSIGN_TAG":     from.Tag,
		"REPROSIGN_COMMIT":  from.Commit,
		"REPROSIGN_INPUTS":  site.path(path.Join(inPath, inputsDir)),
		"REPROSIGN_OUT":     site.path(outPath),
		"SOURCE_DATE_EPOCH": strconv.FormatInt(checkedOut.committed.Unix(), 10),
		// Without these, .pyc files would get into Python's source archives, and the random
		// order of sets into generated files.
		"PYTHONDONTWRITEBYTECODE": "1",
		"PYTHONHASHSEED":          "0",
	}
	script := []string{"set -e", "cd " + checkoutDir, `export REPROSIGN_CHECKOUT="$PWD"`, "cd " + words.ShellQuote("./"+checkedOut.Subdirectory)}
	if checkedOut.Go != nil {
		maps.Copy(env, goEnvironment(site, ""))
		// A container image has its own PATH, which only the shell knows. So prepend Go's
		// directory there; env["PATH"] ends in a colon.
		script = append(script, "export PATH="+words.ShellQuote(env["PATH"])+`"$PATH"`)
		delete(env, "PATH")
	}
	steps := checkedOut.Steps(job.Source, job.Version, checkedOut.submodules)
	if checkedOut.GoPrograms {
		programs, err := goProgramsScript(job, site, checkedOut.Go)
		if err != nil {
			return sandbox.Result{}, err
		}
		steps = append([]project.Step{{Script: programs}}, steps...) // while the checkout is clean
	}
	// The steps run in this order: replace Git LFS pointers, convert line endings, set up
	// the locked dependencies, build. useLFS and useLocked also add variables to env.
	calls, args := callsOf(slices.Concat(useLFS(checkedOut, env), checkedOut.CheckoutSteps(checkedOut.submodules), useLocked(site, checkedOut.Project, env), steps))
	tail := &tailBuffer{}
	result, err := site.run(ctx, io.MultiWriter(log, tail), strings.Join(append(script, calls...), "\n"), args, func(spec *sandbox.Spec) { spec.Env = env })
	switch {
	// The build failed, and the sandbox saw no fault of the machine, so look for the cause.
	// A non-nil err here means that site.run concluded that a program is missing. Prefer a
	// more precise diagnosis to that error.
	case failed(result) && result.Fault.Cause == "":
		if err := checkHistorySufficed(site); err != nil {
			return result, err
		}
		if err := diagnoseMissing(site, checkedOut.Project, tail.kept, err != nil); err != nil {
			return result, err
		}
		if err != nil {
			return result, err
		}
		return result, quoteLog(result, checkedOut.Project, tail.kept)
	// The build did not succeed for another reason, such as a timeout or a fault of the
	// machine.
	case err != nil || !result.OK():
		return result, err
	}
	// Even a successful build is refused if git needed history that the checkout lacks.
	if err := checkHistorySufficed(site); err != nil {
		return result, err
	}
	return result, copyOutputs(ctx, job, site, checkedOut.Project)
}

// useLFS returns the step that replaces Git LFS pointers, if the checkout has any, and adds its variable to env.
func useLFS(c *checkout, env map[string]string) []project.Step {
	if len(c.lfs) == 0 {
		return nil
	}
	// Where git-lfs is installed, the system's configuration would run it in place of the step's filter.
	env["GIT_CONFIG_NOSYSTEM"] = "1"
	return []project.Step{c.LFSStep(c.lfs, c.submodules)}
}

// callsOf returns a line of shell code for each step, and the positional arguments that
// these lines refer to. Passing the steps as arguments avoids quoting text from the tree.
// Each step runs in its own shell, so it cannot change the directory or the variables of
// the next.
//
// For one step with one argument, the line is:
//
//	/bin/sh -e -c -- "${1}" sh "${2}"
func callsOf(steps []project.Step) (lines, args []string) {
	refer := func(arg string) string {
		args = append(args, arg)
		return ` "${` + strconv.Itoa(len(args)) + `}"`
	}
	for _, step := range steps {
		var line strings.Builder
		line.WriteString("/bin/sh -e -c --" + refer(step.Script) + " sh")
		for _, arg := range step.Args {
			line.WriteString(refer(arg))
		}
		lines = append(lines, line.String())
	}
	return lines, args
}

// copyOutputs copies the files that match the build file's outputs to site.Out. The build's
// processes must have ended.
func copyOutputs(ctx context.Context, job Job, site *Site, p *project.Project) error {
	if !p.HasOutputs() {
		return nil
	}
	scratch, err := os.OpenRoot(site.Build)
	if err != nil {
		return failuref(attest.BuildFailed, "the build made its directory unreadable: %w", err)
	}
	defer scratch.Close()
	built, err := scratch.OpenRoot(checkoutDir + "/.") // the dot makes the open fail, not block, if the checkout was replaced by a named pipe
	if err != nil {
		return failuref(attest.BuildFailed, "the build removed or replaced its checkout: %w", err)
	}
	defer built.Close()
	paths, err := p.FindOutputs(ctx, built.FS(), job.Source, job.Version)
	if err != nil {
		return cmp.Or[error](context.Cause(ctx), &Failure{Outcome: attest.BuildFailed, Err: err})
	}
	if len(paths) > attest.MaxArtifacts {
		return failuref(attest.BuildFailed, "more than %d output files", attest.MaxArtifacts)
	}
	bytesLeft := int64(MaxOutputBytes)
	for _, name := range paths {
		size, err := copyOutput(ctx, built, name, site.Out, bytesLeft)
		if err != nil {
			return err
		}
		bytesLeft -= size
	}
	return nil
}

// copyOutput copies the file name from built into dir, under its base name, and returns its
// size. It fails if the file has more than limit bytes.
func copyOutput(ctx context.Context, built *os.Root, name, dir string, limit int64) (int64, error) {
	from, err := built.Open(name)
	if err != nil {
		return 0, failuref(attest.BuildFailed, "opening output: %w", err)
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return 0, err
	}
	if info.Size() > limit {
		return 0, failuref(attest.BuildFailed, "with %q, the outputs together are larger than the limit", name)
	}
	// O_EXCL avoids following a symlink that the build may have left there.
	to, err := os.OpenFile(path.Join(dir, path.Base(name)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	switch {
	case errors.Is(err, fs.ErrExist):
		return 0, failuref(attest.BuildFailed, "the output %q has the same name as a file that the built-in rules make; rename it in the command", name)
	case errors.Is(err, fs.ErrPermission):
		return 0, failuref(attest.BuildFailed, "the build made its output directory read-only")
	case err != nil:
		return 0, fmt.Errorf("storing output: %w", err)
	}
	size, err := io.Copy(to, io.NewSectionReader(cancelableReaderAt(ctx, from), 0, info.Size()))
	return size, errors.Join(err, to.Close())
}

var (
	// errorLine matches how compilers, interpreters and test runners report a fault.
	errorLine = regexp.MustCompile(`(?i)(error|fatal|failed)\b|^\S+:\d+:\d+: `)
	// summaryLine matches lines that do not state the cause of a failure: summaries of
	// earlier errors, warnings and notes.
	summaryLine = regexp.MustCompile(`^g?make(\[\d+\])?: (\*\*\* .*Error \d+|Leaving )|^ERROR Backend subprocess|^collect2: |^\d+ errors? generated|^compilation terminated|: (warning|note): `)
)

// quoteLog returns the failure of a command, quoting the line in tail that most likely
// states the cause. It returns nil if [checkExit] should describe the failure instead. The
// whole log reaches the coordinators only later, so a waiting publisher sees only this line
// of it.
func quoteLog(result sandbox.Result, p *project.Project, tail []byte) error {
	lines := slices.DeleteFunc(strings.Split(string(tail), "\n"), func(line string) bool {
		return strings.TrimSpace(line) == "" || summaryLine.MatchString(line)
	})
	if len(lines) == 0 || lacksNetwork.Match(tail) {
		return nil
	}
	const lastLines = 12 // before these, builds report errors that they then ignore
	lines = lines[max(0, len(lines)-lastLines):]
	slices.Reverse(lines)
	// Take the last line that looks like an error, or else the very last line.
	line := lines[max(0, slices.IndexFunc(lines, errorLine.MatchString))]
	// In a failure's message, the text after "; " is shown as advice to operators. The
	// source must not be able to write that.
	line = strings.ReplaceAll(strings.TrimSpace(line), ";", ",")
	return &Failure{Outcome: attest.BuildFailed, Err: adviseOnLog(fmt.Errorf("exit status %d after %.100q", result.ExitCode, line), p, tail)}
}

// oldFilesMarker is the file that shows that a build needed more Git history than it got.
// By default, a checkout lacks the files of earlier commits. The checkout is set up so that
// git creates the marker in the build's scratch directory when git needs a missing object.
const oldFilesMarker = ".git-missed-objects"

// checkHistorySufficed returns a failure if git needed objects during the build that the
// checkout lacks. This applies even if the build succeeded, because something like $(git
// log -1 -- FILE) would silently be empty on all rebuilders.
func checkHistorySufficed(site *Site) error {
	_, err := os.Lstat(filepath.Join(site.Build, oldFilesMarker))
	missed := err == nil
	switch {
	case !missed:
		return nil
	case site.checkout.FullHistory:
		return failuref(attest.BuildFailed, "the build asked git for files of earlier commits of a submodule, which history: full does not provide; remove that call")
	}
	return failuref(attest.BuildFailed, "the build asked git for files of earlier commits (as git log --stat does), which requires history: full in %s; "+
		"add that setting, or remove the call", project.FileName)
}
