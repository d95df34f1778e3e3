//go:build long

package histories_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongRealMachinesGetWhatIsPromisedInNamedHistories(t *testing.T) {
	playWithCommands(t, namedHistories)
}

func TestLongRealMachinesGetWhatIsPromisedInRandomHistories(t *testing.T) {
	playWithCommands(t, randomHistories(10, 7))
}

// playWithCommands gives each history its own installation, so that a seed also fails when it runs alone.
func playWithCommands(t *testing.T, histories map[string]history) {
	t.Helper()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	for _, name := range slices.Sorted(maps.Keys(histories)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := histories[name]
			d := &commandDriver{customers: newCustomers(newServer(t, h.settings, h.addIndexes), programs)}
			play(t, h, d, d.wantListedFilesToExist, d.wantCheckedMachinesToAgree)
		})
	}
}

// commandDriver runs the real commands.
type commandDriver struct {
	*customers

	handWritten int // counts the indexes of the step sign
	isRestored  bool
}

// rootOf returns the directory that is published for an index, below the working directory.
func (s settings) rootOf(index string) string {
	if s.format.hasSignedPackages() {
		return repositoryDir + "/" + index
	}
	return repositoryDir
}

var (
	bothAdminKeys = []string{"--key=" + firstAdmin, "--key=" + secondAdmin}
	asBothAdmins  = append([]string{"--reason=test"}, bothAdminKeys...)
)

func (d *commandDriver) take(s step) outcome {
	switch s.verb {
	case "publish":
		return d.publish(s)
	case "rollback":
		return d.rollBack(s)
	case "sign":
		return d.sign(s)
	case "submit":
		d.decide(s.files)
	case "exempt":
		until := time.Now().AddDate(0, 0, 30).Format(time.DateOnly)
		d.runForEach(s.files, append([]string{"index", "exempt", "--until=" + until}, asBothAdmins...))
	case "withdraw":
		d.runForEach(s.files, []string{"withdraw", "--only-file", "--reason=test", "--as=admin", "--key=" + secondAdmin})
	case "lift":
		d.runForEach(s.files, append([]string{"withdraw", "lift"}, asBothAdmins...))
	case "require-rebuilds":
		d.changePolicy(func(p *policy.Policy) { d.rulesOf(p, s.index).Rule = attest.IndexAll })
	case "replace-admin":
		d.replaceAdmin()
	case "replace-publisher":
		d.replacePublisher()
	case "declare-theft":
		d.declareTheft()
	case "back-up":
		d.backUp()
	case "restore-server":
		d.restore()
		d.isRestored = true
	default:
		d.t.Fatalf("unknown step %q", s.verb)
	}
	return outcome{}
}

func (d *commandDriver) run(args ...string) outcome { return d.runUntil(d.t.Context(), args) }

func (d *commandDriver) runUntil(ctx context.Context, args []string) outcome {
	cmd := exec.CommandContext(ctx, filepath.Join(d.programs, "reprosign"), args...)
	cmd.Dir = d.dir
	cmd.Env = slices.Concat(os.Environ(), d.PublisherEnv())
	cmd.Env = append(cmd.Env, "HOME="+d.dir, "TMPDIR="+d.dir, "REPROSIGN_TRUST="+trustFile, "REPROSIGN_KEY="+publisherKey)
	return outcomeOf(d.t, cmd)
}

func outcomeOf(t *testing.T, cmd *exec.Cmd) outcome {
	t.Helper()
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return outcome{cmd.ProcessState.ExitCode(), fmt.Sprintf("$ %v\n%s", cmd, output)}
}

func wantSuccess(t *testing.T, result outcome) {
	t.Helper()
	if result.status != failure.OK {
		t.Fatalf("status %d:\n%s", result.status, result.output)
	}
}

func (d *commandDriver) runForEach(files []file, args []string) {
	for _, path := range d.store(files...) {
		wantSuccess(d.t, d.run(append(args, path)...))
		d.settle()
	}
}

// commandFor completes a command that is about the index of a step.
func (d *commandDriver) commandFor(s step, args ...string) []string {
	return append(args, "--suite="+d.suiteOf(s.index), "--index="+s.index, "--timeout="+testkit.Patience.String())
}

// interrupt kills a command at the worst moment: its index is decided, and will be signed without it.
func (d *commandDriver) interrupt(args []string) {
	ctx, cancel := context.WithCancel(d.t.Context())
	defer cancel()
	d.beforeSign.Store(new(func() { cancel() }))
	d.runUntil(ctx, args)
	d.beforeSign.Store(nil)
}

func (d *commandDriver) publish(s step) outcome {
	before := d.installedVersions(s.index)
	args := append(d.commandFor(s, "publish", d.rootOf(s.index)), d.store(s.files...)...)
	for _, f := range s.remove {
		args = append(args, "--remove="+d.format.fileName(f))
	}
	if s.keep > 0 {
		args = append(args, fmt.Sprint("--keep=", s.keep))
	}
	if s.has("--restore") {
		args = append(args, "--restore", d.moveListedFilesAway(s.index))
	}
	if s.has("--interrupted") {
		d.interrupt(args)
	}
	result := d.renewLifts(s, d.run(args...))
	d.wantAnnounced(s.index, before, result.output)
	return result
}

// moveListedFilesAway damages the repository, and returns the directory that has the files now.
func (d *commandDriver) moveListedFilesAway(index string) string {
	mirror := d.t.TempDir()
	for _, e := range d.readServed(index) {
		testkit.Check(d.t, os.Rename(d.path(d.rootOf(index), e.File), filepath.Join(mirror, filepath.Base(e.File))))
	}
	return mirror
}

var advisedLift = regexp.MustCompile("Have the admins run `reprosign (withdraw lift [0-9a-f]+) ")

// renewLifts follows the advice that a command gives if the admins have changed since a lift.
func (d *commandDriver) renewLifts(s step, result outcome) outcome {
	advice := advisedLift.FindAllStringSubmatch(result.output, -1)
	// With the same reason in the same second, a renewal would be the very statement that the log has already.
	reason := []string{fmt.Sprint("--reason=renewed under policy ", d.Policy.Serial)}
	for _, match := range advice {
		wantSuccess(d.t, d.run(slices.Concat(strings.Fields(match[1]), bothAdminKeys, reason)...))
	}
	if len(advice) > 0 {
		d.settle()
		d.run(d.commandFor(s, "publish", d.rootOf(s.index))...)
	}
	return result
}

func (d *commandDriver) rollBack(s step) outcome {
	withoutDir := append(d.commandFor(s, "rollback"), d.argumentsOf(s)...)
	asPublisher := slices.Concat(withoutDir, []string{"--dir=" + d.rootOf(s.index)})
	last := slices.Concat(asPublisher, asBothAdmins)
	switch {
	case s.has("--interrupted"):
		d.interrupt(last)
	case s.has("--elsewhere"):
		if result := d.run(slices.Concat(withoutDir, asBothAdmins)...); result.status != failure.OK {
			return result
		}
		last = asPublisher
	case s.has("--countersign"):
		last = slices.Concat(asPublisher, []string{"--key=" + firstAdmin})
		if d.run(last...).status == failure.Timeout {
			d.countersign()
		}
	}
	return d.renewLifts(s, d.run(last...))
}

func (d *commandDriver) argumentsOf(s step) []string {
	if len(s.files) > 0 {
		return d.store(s.files...)
	}
	if s.release.version == (version{}) {
		return []string{d.completeName(s)}
	}
	return []string{s.release.source + "=" + d.format.spell(s.release.version)}
}

// completeName returns the bare name of s, or the name with a version if the command asks for
// that after a restore.
func (d *commandDriver) completeName(s step) string {
	if d.isRestored {
		asked := d.run(append(d.commandFor(s, "rollback"), s.release.source)...).output
		if match := regexp.MustCompile(`(?s)a restore may have lost .*?reprosign rollback '?([^' ]+)`).FindStringSubmatch(asked); match != nil {
			return match[1]
		}
	}
	return s.release.source
}

func (d *commandDriver) countersign() {
	for _, path := range testkit.Must(filepath.Glob(d.path("rollback-*.json"))) {
		wantSuccess(d.t, d.run("countersign", filepath.Base(path), "--key="+secondAdmin))
		testkit.Check(d.t, os.RemoveAll(path))
	}
}

// sign dates its index ahead, because commands in quick succession have done so with the earlier indexes.
func (d *commandDriver) sign(s step) outcome {
	d.handWritten++
	date := time.Now().Add(time.Minute + time.Duration(d.handWritten)*time.Second)
	content, lists := d.format.writeIndex(d.packages, s.index, date, s.entries)
	w := harness.Workspace{Dir: d.t.TempDir()}
	name := d.format.indexPath(s.index)
	w.Write(d.t, name, string(content))
	for list, text := range lists {
		w.Write(d.t, filepath.Join(filepath.Dir(name), list), text)
	}
	return d.run(d.commandFor(s, "index", "sign", filepath.Join(w.Dir, name))...)
}
