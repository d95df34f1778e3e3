// Package compare runs diffoscope for the coordinators, either on two versions of an
// artifact that rebuilders built differently, or on a rebuilt artifact and the published
// one. The report helps people to find the cause. It is not evidence, and the pages that
// show it name the rebuilder that made it.
//
// Call [New] first, then [Worker.Run]. [Worker.Files] compares two local files.
//
// The files come from other rebuilders and may attack diffoscope. So it runs in a sandbox
// without network, within limits of time, memory and disk, and its output is truncated and
// sanitized before it leaves this machine.
package compare

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"time"
	"unicode"

	"github.com/go-json-experiment/json"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const (
	// DefaultTimeout bounds one comparison.
	DefaultTimeout = 20 * time.Minute
	// MaxTimeout is the largest Config.Timeout. It is well below the time after which the
	// coordinators reassign a comparison to another rebuilder.
	MaxTimeout = time.Hour
	// DefaultMemory bounds the memory of each process of a comparison, in bytes.
	DefaultMemory = 4 << 30
	// DefaultPause is how long a worker waits when there is nothing to compare.
	DefaultPause = time.Minute

	// diskBytes bounds what a comparison unpacks. Archives can hold much more than they seem to.
	diskBytes = 16 << 30
	// maxProcesses bounds the processes and threads of a comparison.
	maxProcesses = 256
)

// Bus is the part of the message bus that a worker uses.
type Bus interface {
	bus.Explainer
	// OpenFile reads a file that the coordinators keep.
	OpenFile(ctx context.Context, f bus.RepositoryFile) (io.ReadCloser, error)
}

// Config configures a [Worker].
type Config struct {
	Rebuilder string // the rebuilder's name in the policy
	Bus       Bus
	Sandbox   *sandbox.Sandbox
	Program   string        // absolute path of diffoscope
	Timeout   time.Duration // time limit of one comparison; zero means DefaultTimeout
	Memory    uint64        // memory limit of each process, in bytes; zero means DefaultMemory
	Pause     time.Duration // wait when there is nothing to compare; zero means DefaultPause
	Log       *slog.Logger  // nil discards
	// StateFile holds the comparison in progress, so that a worker that was stopped repeats it at
	// its next start. If it is empty, the comparison waits until the coordinators reassign it.
	StateFile string
}

// Worker runs comparisons, one at a time.
type Worker struct {
	Config

	comparisons *prometheus.CounterVec
}

// New validates c and returns a worker. The sandbox must have the isolation level bwrap or
// userns.
func New(c Config) (*Worker, error) {
	if level := c.Sandbox.Level(); level != attest.IsolationBwrap && level != attest.IsolationUserns {
		return nil, fmt.Errorf("isolation level %v does not block the network; diffoscope reads untrusted files and requires bwrap or userns", level)
	}
	if c.Timeout < 0 || c.Timeout > MaxTimeout {
		return nil, fmt.Errorf("the timeout is %v, expected at most %v", c.Timeout, MaxTimeout)
	}
	if info, err := os.Stat(c.Program); !path.IsAbs(c.Program) || err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%q is not the absolute path of a program; install the package diffoscope-minimal", c.Program)
	}
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Memory = cmp.Or(c.Memory, DefaultMemory)
	c.Pause = cmp.Or(c.Pause, DefaultPause)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return &Worker{c, prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "reprosign", Subsystem: "rebuilder", Name: "comparisons_total", Help: "Comparisons made for the coordinators, by outcome.",
	}, []string{"outcome"})}, nil
}

// Collectors returns the worker's metrics.
func (w *Worker) Collectors() []prometheus.Collector { return []prometheus.Collector{w.comparisons} }

// Run claims comparisons from the coordinators and runs them until ctx is done, and then
// returns nil. After an error it backs off and continues. If the bus was unavailable, it
// repeats the comparison from the state file. Other comparisons that ended with an error
// are left for the coordinators to reassign.
func (w *Worker) Run(ctx context.Context) error {
	pauses := retry.Pauses{First: w.Pause, Longest: max(w.Pause, DefaultPause)}
	for {
		found, err := w.compareNext(ctx)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // told to stop
		}
		pause := w.Pause
		if err != nil {
			pause = pauses.Next()
			w.Log.InfoContext(ctx, "comparison failed, retrying", slog.Any("reason", err))
		} else {
			pauses.Reset()
		}
		if !found || err != nil {
			if retry.Sleep(ctx, pause) != nil {
				return nil //nolint:nilerr // told to stop
			}
		}
	}
}

// compareNext runs the comparison in the state file, or else claims a new one. found
// reports whether there was a comparison. The state file is kept for another try if the
// comparison failed because ctx is done or the bus is unavailable.
func (w *Worker) compareNext(ctx context.Context) (found bool, err error) {
	c := w.loadState()
	if c == nil {
		c, err = w.coordinators().ClaimComparison(ctx)
		if err != nil || c == nil {
			return false, err
		}
		w.saveState(ctx, c)
	}
	err = w.complete(ctx, c)
	// Forget the comparison if it is complete, or if it failed for a reason other than a
	// stop or an unavailable bus.
	if err == nil || ctx.Err() == nil && bus.KindOf(err) != bus.KindUnavailable {
		err = errors.Join(err, w.removeState())
	}
	return true, err
}

func (w *Worker) coordinators() bus.ExplainClient {
	return bus.ExplainClient{Conn: w.Bus, Rebuilder: w.Rebuilder}
}

// complete runs a claimed comparison, sends its outcome to the coordinators, and uploads
// diffoscope's report.
func (w *Worker) complete(ctx context.Context, c *bus.Comparison) error {
	outcome, text, err := w.compare(ctx, c.Name, w.download(ctx, c.First), w.download(ctx, c.Second))
	if err != nil {
		return fmt.Errorf("comparison %d of release %s: %w", c.Number, c.Release, err)
	}
	result := bus.ComparisonResult{
		Release: c.Release, Number: c.Number, Try: c.Try, Outcome: outcome,
		Text: bus.RepositoryFile{SHA256: attest.SHA256(text), Size: int64(len(text))},
	}
	if err := w.coordinators().FinishComparison(ctx, result); err != nil {
		return err
	}
	if err := w.coordinators().UploadBuildFile(ctx, result.TextFile(), bytes.NewReader(text)); err != nil {
		return err
	}
	w.comparisons.WithLabelValues(outcome).Inc()
	w.Log.InfoContext(ctx, "comparison finished", slog.Any("release", c.Release), slog.Int("number", c.Number), slog.String("outcome", outcome), slog.Int("bytes", len(text)))
	return nil
}

// The paths of diffoscope's directories inside the sandbox.
const (
	firstPath  = "/first"
	secondPath = "/second"
	workPath   = "/work"
)

// Files returns diffoscope's report on the local files first and second. The report is
// truncated and sanitized like a report for the coordinators. Config.Bus is not used.
func (w *Worker) Files(ctx context.Context, first, second string) ([]byte, error) {
	local := func(name string) opener { return func() (io.ReadCloser, error) { return os.Open(name) } }
	_, text, err := w.compare(ctx, filepath.Base(first), local(first), local(second))
	return text, err
}

// opener opens one version of an artifact.
type opener func() (io.ReadCloser, error)

func (w *Worker) download(ctx context.Context, f bus.RepositoryFile) opener {
	return func() (io.ReadCloser, error) {
		file, err := w.Bus.OpenFile(ctx, f)
		if err != nil {
			return nil, fmt.Errorf("downloading a file: %w", err)
		}
		return file, nil
	}
}

// compare runs diffoscope on two versions of the artifact called name, and returns the
// outcome and the report. A timeout or a crash of diffoscope is an outcome, whereas a fault
// of this machine is an error.
func (w *Worker) compare(ctx context.Context, name string, first, second opener) (outcome string, text []byte, err error) {
	if err := attest.CheckArtifactName(name); err != nil { // name is used as a file name below
		return "", nil, err
	}
	slot, err := w.Sandbox.Acquire(ctx)
	if err != nil {
		return "", nil, fmt.Errorf("preparing a sandbox: %w", err)
	}
	defer func() { err = errors.Join(err, slot.Close()) }()
	var mounts []sandbox.Mount
	for inside, open := range map[string]opener{firstPath: first, secondPath: second} {
		dir, err := slot.Dir(path.Base(inside), sandbox.AgentWrites)
		if err != nil {
			return "", nil, err
		}
		if err := copyToFile(open, filepath.Join(dir, name)); err != nil {
			return "", nil, err
		}
		mounts = append(mounts, sandbox.Mount{Host: dir, Inside: inside})
	}
	scratch, err := slot.Dir("scratch", sandbox.BuildWrites)
	if err != nil {
		return "", nil, err
	}
	printed := &bytes.Buffer{}
	result, err := slot.Run(ctx, sandbox.Spec{
		Command: []string{
			w.Program, "--no-progress", "--text-color=never", "--text=-",
			// After half of the time, diffoscope stops and reports the differences found so
			// far.
			"--timeout=" + strconv.Itoa(int(w.Timeout/time.Second/2)),
			path.Join(firstPath, name), path.Join(secondPath, name),
		},
		Mounts: append(mounts, sandbox.Mount{Host: scratch, Inside: workPath, Writable: true}), Dir: workPath,
		Env: map[string]string{"TMPDIR": workPath},
		Log: printed, LogLimit: bus.MaxComparison, Timeout: w.Timeout,
		Limits: sandbox.Limits{Processes: maxProcesses, DiskBytes: diskBytes, Memory: w.Memory},
	})
	if err != nil {
		return "", nil, err
	}
	const notExecutable, notFound = 126, 127 // a shell's exit statuses
	// A fault of the machine, or a diffoscope that cannot be started, is an error. A
	// timeout takes precedence, and is an outcome.
	if f := result.Fault; !result.TimedOut && (f.Cause != "" || result.ExitCode == notExecutable || result.ExitCode == notFound) {
		return "", nil, fmt.Errorf("diffoscope failed because of this machine: status %d, %s %s: %.500s", result.ExitCode, f.Cause, f.Remedy, clean(printed.Bytes()))
	}
	outcome, note := w.outcomeOf(result)
	return outcome, reportText(note, printed.Bytes(), result.LogTruncated), nil
}

func copyToFile(open opener, name string) error {
	from, err := open()
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Chmod(0o644), to.Close()) // readable in the sandbox, whatever the umask
}

// outcomeOf maps diffoscope's result to the outcome of the comparison. note is a sentence
// for the reader, and is empty if diffoscope ended normally and found differences.
func (w *Worker) outcomeOf(r sandbox.Result) (outcome, note string) {
	const different = 1 // the exit status for differing files, as with diff
	switch {
	case r.TimedOut:
		return bus.ComparisonTimeout, fmt.Sprintf("diffoscope did not end within %v.", w.Timeout)
	case r.OverDisk:
		return bus.ComparisonFailed, fmt.Sprintf("diffoscope unpacked more than %d GiB.", diskBytes>>30)
	case r.ExitCode == different:
		return bus.Compared, ""
	case r.ExitCode == 0:
		return bus.Compared, "diffoscope found no difference, although the files are not identical."
	}
	return bus.ComparisonFailed, fmt.Sprintf("diffoscope ended with status %d.", r.ExitCode)
}

// saveState writes the comparison that the coordinators assigned to this worker to the
// state file, if one is configured, so that the worker can resume it after a restart. It
// only logs a failure, because the comparison can run without the file.
func (w *Worker) saveState(ctx context.Context, c *bus.Comparison) {
	if w.StateFile == "" {
		return
	}
	data, err := json.Marshal(c)
	if err == nil {
		err = durable.Replace(w.StateFile, data, 0o600)
	}
	if err != nil {
		w.Log.WarnContext(ctx, "storing the comparison in progress failed; a restart would delay it", slog.Any("reason", err))
	}
}

// loadState returns the comparison in the state file, or nil. It ignores a file older than
// [MaxTimeout], so that a comparison that crashes the rebuilder is not repeated forever.
func (w *Worker) loadState() *bus.Comparison {
	if info, err := os.Stat(w.StateFile); err != nil || time.Since(info.ModTime()) > MaxTimeout {
		return nil
	}
	var c bus.Comparison
	if data, err := os.ReadFile(w.StateFile); err != nil || json.Unmarshal(data, &c) != nil {
		return nil
	}
	return &c
}

// removeState removes the state file, if there is one.
func (w *Worker) removeState() error {
	if err := os.Remove(w.StateFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// reportText returns the report of a comparison: note, followed by printed, which is
// diffoscope's output, sanitized for display. truncated indicates that printed is already
// incomplete. The result has at least one byte and at most [bus.MaxComparison] bytes.
func reportText(note string, printed []byte, truncated bool) []byte {
	text := printed
	if len(printed) == 0 && note == "" {
		note = "diffoscope printed nothing."
	}
	if note != "" {
		text = append([]byte(note+"\n"), printed...)
	}
	text = clean(text)
	if room := bus.MaxComparison - len(builddiff.CutNote); truncated || len(text) > room {
		text = text[:min(len(text), room)]
		text = text[:bytes.LastIndexByte(text, '\n')+1] // drop the incomplete last line
		return append(text, builddiff.CutNote...)
	}
	return text
}

// clean replaces characters that could mislead a terminal or a reader with '?': control
// characters other than newline and tab, bidirectional controls, and invalid UTF-8. The
// text never grows.
func clean(text []byte) []byte {
	return bytes.Map(func(r rune) rune {
		if r == '\n' || r == '\t' {
			return r
		}
		if r == unicode.ReplacementChar || unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return '?'
		}
		return r
	}, text)
}
