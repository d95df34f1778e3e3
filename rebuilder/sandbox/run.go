package sandbox

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/disk"
)

// logGrace is how long the log may stay open after every process is dead. Only a process that escaped the sandbox can hold
// it longer.
const logGrace = 5 * time.Second

// child is one started command line with the agent's ends of its pipes.
type child struct {
	cmd     *exec.Cmd
	exited  chan error // receives the outcome of Wait once
	log     *os.File   // read end of standard output and error
	started *os.File   // read end of fdStarted
	tree    tree
}

// Run runs one command and returns when all its processes are dead, whether it ended, ran out of time or ctx ended. An
// error means that the agent could not do its part (infra-error): the sandbox could not be set up, the log could not be
// stored, ctx ended, or a process survived. Only [ErrNoShell] and [ErrNoTool] are no fault of the agent.
func (s *Slot) Run(ctx context.Context, spec Spec) (Result, error) {
	spec = spec.withDefaults()
	if err := spec.validate(); err != nil {
		return Result{}, err
	}
	argv, err := s.argv(spec)
	if err != nil {
		return Result{}, err
	}
	result := Result{Started: time.Now(), UID: s.seenID(spec)}
	machine := s.watch(ctx, spec)
	defer machine.stop()
	c, err := s.start(slices.Concat(s.box.cfg.Launcher, argv))
	if err != nil {
		return Result{}, fmt.Errorf("starting the sandbox: %w", err)
	}
	defer c.close()

	logged := make(chan error, 1)
	log := newCappedLog(spec.Log, spec.LogLimit)
	go func() {
		_, err := io.Copy(log, c.log)
		logged <- err
	}()
	begun := make(chan bool, 1)
	go func() {
		n, _ := c.started.Read(make([]byte, 1))
		begun <- n == 1
	}()

	waitErr := s.supervise(ctx, spec, c, &result)

	// Cleaning up must not be cut short by the end of ctx, which may be why it happens.
	if err := c.tree.kill(context.WithoutCancel(ctx)); err != nil {
		return Result{}, fmt.Errorf("killing the build: %w", err)
	}
	if err := c.log.SetReadDeadline(time.Now().Add(logGrace)); err != nil {
		return Result{}, fmt.Errorf("closing the build log: %w", err)
	}
	if err := <-logged; err != nil {
		return Result{}, fmt.Errorf("the build log is still open, so a process of the build is still running: %w", err)
	}
	result.Finished = time.Now()
	result.LogDigest = log.digest()
	result.LogBytes = log.total
	result.LogTruncated = log.total > log.size

	if err := ctx.Err(); err != nil {
		return result, fmt.Errorf("build interrupted: %w", context.Cause(ctx))
	}
	if log.err != nil {
		return result, fmt.Errorf("storing the build log: %w", log.err)
	}
	if result.ExitCode, err = exitCode(waitErr); err != nil {
		return result, fmt.Errorf("waiting for the build: %w", err)
	}
	if !<-begun && !result.TimedOut {
		return result, startFailure(spec, result.ExitCode, log.heard)
	}
	if used, err := disk.Use(spec.written()...); err != nil {
		return result, fmt.Errorf("measuring what the build wrote: %w", err)
	} else if used > spec.Limits.DiskBytes {
		result.OverDisk = true
	}
	result.Fault = machine.explain(result, log.heard)
	return result, nil
}

// supervise waits for the command, and ends it when its time, its disk or ctx is used up.
func (s *Slot) supervise(ctx context.Context, spec Spec, c *child, result *Result) error {
	timeout := time.NewTimer(spec.Timeout)
	defer timeout.Stop()
	watchCtx, stopWatch := context.WithCancel(ctx)
	defer stopWatch()
	full := watchDisk(watchCtx, spec.written(), spec.Limits.DiskBytes, s.box.diskInterval)

	var kill <-chan time.Time
	done := ctx.Done()
	for {
		select {
		case err := <-c.exited:
			return err
		case <-timeout.C:
			result.TimedOut = true
			c.tree.terminate(ctx)
			kill = time.After(TermGrace)
		case <-kill:
			s.killNow(ctx, c)
		case <-full:
			result.OverDisk, full = true, nil
			s.killNow(ctx, c)
		case <-done:
			done = nil
			s.killNow(ctx, c)
		}
	}
}

// killNow leaves it to Run to report what could not be killed.
func (s *Slot) killNow(ctx context.Context, c *child) {
	if err := c.tree.kill(context.WithoutCancel(ctx)); err != nil {
		s.box.cfg.Log.WarnContext(ctx, "killing a build failed", slog.Any("error", err))
		// The outermost program at least, so that Wait returns.
		_ = c.cmd.Process.Kill()
	}
}

// start runs argv with its output on a pipe. In namespaces it hands the first process of the namespace to the returned
// tree before anything of the command runs.
func (s *Slot) start(argv []string) (_ *child, err error) {
	var childEnds []*os.File
	c := &child{exited: make(chan error, 1)}
	defer func() {
		for _, f := range childEnds {
			_ = f.Close()
		}
		if err != nil {
			c.close()
		}
	}()
	pipe := func() (r, w *os.File) {
		if err == nil {
			r, w, err = os.Pipe()
		}
		return r, w
	}
	var logW, startedW, infoW, blockW *os.File
	var info, block *os.File
	c.log, logW = pipe()
	c.started, startedW = pipe()
	info, infoW = pipe()
	block, blockW = pipe()
	childEnds = []*os.File{logW, startedW, infoW, block}
	defer info.Close()
	defer blockW.Close()
	if err != nil {
		return nil, fmt.Errorf("creating pipes: %w", err)
	}

	// Whatever the agent inherited without close-on-exec, from a shell or a service manager, must not reach a build.
	if err := unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC); err != nil {
		return nil, fmt.Errorf("marking descriptors close-on-exec: %w", err)
	}
	// The agent itself ends the command; a context could only kill the outermost program.
	c.cmd = exec.Command(argv[0], argv[1:]...) //nolint:noctx // see above
	c.cmd.Env = []string{"PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8", markerName + "=" + s.marker}
	c.cmd.Dir = "/"
	c.cmd.Stdout, c.cmd.Stderr = logW, logW
	c.cmd.ExtraFiles = []*os.File{fdInfo - 3: infoW, fdBlock - 3: block, fdStarted - 3: startedW}
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := c.startLocked(); err != nil {
		return nil, err
	}

	switch {
	case namespaces(s.box.level):
		_ = infoW.Close()
		if c.tree, err = namespaceOf(info); err != nil {
			// bubblewrap says on its standard error what went wrong.
			_ = logW.Close()
			said, _ := io.ReadAll(io.LimitReader(c.log, 4096))
			return nil, errors.Join(fmt.Errorf("%w: %s", err, said), c.cmd.Process.Kill(), <-c.exited)
		}
		// Closing blockW, deferred above, lets bubblewrap go on.
	case s.box.level == attest.IsolationUID:
		c.tree = uidTree{s.uid}
	default:
		c.tree = markedTree{pgid: c.cmd.Process.Pid, entry: markerName + "=" + s.marker}
	}
	return c, nil
}

// startLocked starts and awaits the command on a thread of its own: the kernel ties the parent-death signal to the thread
// that forked, and Go ends idle threads as it likes.
func (c *child) startLocked() error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := c.cmd.Start()
		started <- err
		if err == nil {
			c.exited <- c.cmd.Wait()
		}
	}()
	return <-started
}

func (c *child) close() {
	for _, f := range []*os.File{c.log, c.started} {
		if f != nil {
			_ = f.Close()
		}
	}
	if t, ok := c.tree.(*namespaceTree); ok {
		t.close()
	}
}

// namespaceOf reads which process bubblewrap made the first of the new pid namespace, and takes hold of it. The process is
// still blocked, so its pid cannot have passed to another.
func namespaceOf(info io.Reader) (tree, error) {
	var first struct {
		Pid int `json:"child-pid"`
	}
	if err := json.UnmarshalDecode(jsontext.NewDecoder(info), &first); err != nil {
		return nil, fmt.Errorf("bubblewrap created no namespaces (%w)", err)
	}
	fd, err := unix.PidfdOpen(first.Pid, 0)
	if err != nil {
		return nil, fmt.Errorf("opening a pidfd for process %d: %w", first.Pid, err)
	}
	return &namespaceTree{init: first.Pid, pidfd: fd}, nil
}

func exitCode(waitErr error) (int, error) {
	var exit *exec.ExitError
	switch {
	case waitErr == nil:
		return 0, nil
	case !errors.As(waitErr, &exit):
		return -1, waitErr
	}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal()), nil
	}
	return exit.ExitCode(), nil
}

// Between two looks at what a build wrote: at least diskInterval, and so much that looking takes a small part of the time.
const (
	diskInterval = 2 * time.Second
	diskShare    = 20
)

// watchDisk closes the returned channel when the directories hold more than limit bytes.
func watchDisk(ctx context.Context, dirs []string, limit int64, interval time.Duration) <-chan struct{} {
	full := make(chan struct{})
	go func() {
		wait := interval
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(wait):
			}
			began := time.Now()
			// A tree that changes while it is walked is the normal case: what cannot be read now is counted at the end.
			if used, _ := disk.Use(dirs...); used > limit {
				close(full)
				return
			}
			wait = max(interval, diskShare*time.Since(began))
		}
	}()
	return full
}

// cappedLog keeps the first limit bytes of a stream and counts the rest.
type cappedLog struct {
	w     io.Writer
	limit int64
	kept  hash.Hash
	size  int64 // bytes kept
	total int64 // bytes seen
	err   error // first error of w; nothing is kept after it

	listener // to all of it
}

func newCappedLog(w io.Writer, limit int64) *cappedLog {
	return &cappedLog{w: w, limit: limit, kept: sha256.New()}
}

// Write never fails: a writer that cannot store the log must not stop the build's output from being drained.
func (l *cappedLog) Write(p []byte) (int, error) {
	l.total += int64(len(p))
	l.hear(p)
	keep := p[:min(int64(len(p)), l.limit-l.size)]
	if l.err == nil && len(keep) > 0 {
		var n int
		n, l.err = l.w.Write(keep)
		l.kept.Write(keep[:n])
		l.size += int64(n)
	}
	return len(p), nil
}

func (l *cappedLog) digest() (d [32]byte) {
	l.kept.Sum(d[:0])
	return d
}

// symptoms are the messages that programs print on a fault of the machine, in the sandbox's
// default locale. Most entries omit the first letter, because its case varies between
// programs.
var symptoms = []struct {
	words string
	cause attest.Cause
}{
	{"o space left on device", attest.CauseDisk},
	{"isk quota exceeded", attest.CauseDisk},
	{"ile size limit exceeded", attest.CauseDisk},
	{"annot allocate memory", attest.CauseMemory},
	{"irtual memory exhausted", attest.CauseMemory},
	{"] Killed", attest.CauseKilled}, // make
	{"] Terminated", attest.CauseKilled},
	{"Killed signal terminated program", attest.CauseKilled}, // gcc
	{"signal: killed", attest.CauseKilled},                   // go
	{"annot fork", attest.CauseOther},
	{"ork: Resource temporarily unavailable", attest.CauseOther},
	{"ork: retry", attest.CauseOther},
}

// longestSymptom is an upper bound on the length of a symptom, in bytes.
const longestSymptom = 64

// listener scans a command's output for a symptom, even if it spans two writes. heard is
// the cause of the first symptom that it finds, or "" until then.
type listener struct {
	heard attest.Cause
	rest  []byte // the end of the earlier output, where a symptom may begin
}

// hear scans p, the next part of the output.
func (l *listener) hear(p []byte) {
	if l.heard != "" {
		return
	}
	// Search across the boundary with the earlier output first, and then in all of p.
	edge := append(l.rest, p[:min(len(p), longestSymptom)]...)
	l.heard = symptomIn(edge)
	if l.heard == "" {
		l.heard = symptomIn(p)
	}
	// Keep the last longestSymptom bytes of the output. If p is shorter, edge has all of
	// p and the bytes before it.
	if len(p) >= longestSymptom {
		edge = p
	}
	l.rest = bytes.Clone(edge[max(0, len(edge)-longestSymptom):])
}

// symptomIn returns the cause of the first entry of symptoms that occurs in p, or "". It
// ignores a match that is followed by a quotation mark or a backslash, which is probably a
// line of source code that a compiler printed with an error.
func symptomIn(p []byte) attest.Cause {
	for _, s := range symptoms {
		for rest, found := p, true; found; {
			_, rest, found = bytes.Cut(rest, []byte(s.words))
			if found && (len(rest) == 0 || !bytes.ContainsRune([]byte(`"'\`), rune(rest[0]))) {
				return s.cause
			}
		}
	}
	return ""
}

// tree is all processes of one build, however they forked.
type tree interface {
	// terminate asks every process to end (SIGTERM).
	terminate(ctx context.Context)
	// kill returns when every process is dead. It may be called again and after the tree ended.
	kill(ctx context.Context) error
}

const (
	killDeadline = 30 * time.Second      // processes stuck in the kernel longer than this are reported
	killInterval = 20 * time.Millisecond // between two looks at the process table
)

var errSurvivors = errors.New("processes survive SIGKILL")

// namespaceTree is a pid namespace, held by its first process. When that dies the kernel kills all others, and it counts
// as dead only after they are: so waiting for one process is waiting for all.
type namespaceTree struct{ init, pidfd int }

func (t *namespaceTree) kill(context.Context) error {
	if err := unix.PidfdSendSignal(t.pidfd, unix.SIGKILL, nil, 0); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("killing the pid namespace: %w", err)
	}
	deadline := time.Now().Add(killDeadline)
	for {
		left := time.Until(deadline)
		if left <= 0 {
			return fmt.Errorf("pid namespace: %w", errSurvivors)
		}
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(t.pidfd), Events: unix.POLLIN}}, int(left.Milliseconds())+1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return fmt.Errorf("waiting for the pid namespace to end: %w", err)
		}
		if n > 0 {
			return nil
		}
	}
}

// terminate signals each descendant through a pidfd that is checked after it was opened, since by then the number may have
// passed to a process that is none of ours.
func (t *namespaceTree) terminate(context.Context) {
	parents := parentTable()
	for pid := range parents {
		if !descends(parents, pid, t.init) {
			continue
		}
		fd, err := unix.PidfdOpen(pid, 0)
		if err != nil {
			continue
		}
		if parent, ok := parentOf(pid); ok && (parent == t.init || descends(parents, parent, t.init)) {
			_ = unix.PidfdSendSignal(fd, unix.SIGTERM, nil, 0)
		}
		_ = unix.Close(fd)
	}
}

func (t *namespaceTree) close() { _ = unix.Close(t.pidfd) }

// uidTree is all processes of a uid that nothing else uses. A helper process of that same uid signals "all I may signal",
// which the kernel does in one step: a fork bomb cannot outrun it, and root's processes are out of its reach.
type uidTree struct{ uid uint32 }

func (t uidTree) terminate(ctx context.Context) { _ = t.signal(ctx, "TERM") }

func (t uidTree) kill(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, killDeadline, errSurvivors)
	defer cancel()
	return untilNone(ctx, t.has, func(pids []int) error {
		if err := t.signal(ctx, "KILL"); err != nil {
			t.strike(pids)
		}
		return nil
	})
}

// strike is for when no helper can be started, as when the process table is full. It stops all before it kills any: a place
// that one of them frees would be taken by the next.
func (t uidTree) strike(pids []int) {
	for _, signal := range []unix.Signal{unix.SIGSTOP, unix.SIGKILL} {
		for _, pid := range pids {
			fd, err := unix.PidfdOpen(pid, 0)
			if err != nil {
				continue
			}
			if t.has(pid) {
				_ = unix.PidfdSendSignal(fd, signal, nil, 0)
			}
			_ = unix.Close(fd)
		}
	}
}

func (t uidTree) has(pid int) bool { return uidOf(pid) == int64(t.uid) }

func (t uidTree) alive() bool { return len(liveProcesses(t.has)) > 0 }

func (t uidTree) signal(ctx context.Context, name string) error {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", "kill -"+name+" -1")
	cmd.Env, cmd.Dir = []string{}, "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: t.uid, Gid: t.uid}}
	// Its status says only whether there was anything to signal.
	var exit *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &exit) {
		return fmt.Errorf("signalling uid %d: %w", t.uid, err)
	}
	return nil
}

// markerName is set in the environment at level none, where a build's processes have nothing else in common once they fork
// and change their session. A build can take it off; that level promises nothing.
const markerName = "REPROSIGN_BUILD"

type markedTree struct {
	pgid  int    // of the first process
	entry string // name=value
}

func (t markedTree) terminate(context.Context) { _ = syscall.Kill(-t.pgid, syscall.SIGTERM) }

func (t markedTree) kill(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, killDeadline, errSurvivors)
	defer cancel()
	return untilNone(ctx, t.has, func(pids []int) error {
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		return nil
	})
}

func (t markedTree) has(pid int) bool {
	environ, err := os.ReadFile(procFile(pid, "environ"))
	return err == nil && bytes.Contains(append([]byte{0}, environ...), []byte("\x00"+t.entry+"\x00"))
}

// untilNone repeats strike until no live process matches.
func untilNone(ctx context.Context, match func(pid int) bool, strike func(pids []int) error) error {
	for {
		alive := liveProcesses(match)
		if len(alive) == 0 {
			return nil
		}
		if err := strike(alive); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(killInterval):
		}
	}
}

// allProcesses lists the pids in /proc. Some may be gone by now.
func allProcesses() []int {
	entries, _ := os.ReadDir("/proc") // what it read before an error is all there is to know
	var pids []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// liveProcesses lists the live processes that match. It asks match first, since few do.
func liveProcesses(match func(pid int) bool) []int {
	return slices.DeleteFunc(allProcesses(), func(pid int) bool {
		if !match(pid) {
			return true
		}
		_, alive := parentOf(pid)
		return !alive
	})
}

// parentTable maps every live process to its parent.
func parentTable() map[int]int {
	table := map[int]int{}
	for _, pid := range allProcesses() {
		if parent, ok := parentOf(pid); ok {
			table[pid] = parent
		}
	}
	return table
}

// parentOf reports false for a dead process. Zombies are dead: whether their parent looks is not ours to await.
func parentOf(pid int) (int, bool) {
	stat, err := os.ReadFile(procFile(pid, "stat"))
	if err != nil {
		return 0, false
	}
	// "pid (name) state ppid …", and a name may hold anything, ") R 1" too.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 2 || fields[0] == "Z" || fields[0] == "X" {
		return 0, false
	}
	parent, err := strconv.Atoi(fields[1])
	return parent, err == nil
}

func descends(parents map[int]int, pid, from int) bool {
	for range len(parents) {
		parent, ok := parents[pid]
		if !ok {
			return false
		}
		if parent == from {
			return true
		}
		pid = parent
	}
	return false
}

// uidOf and gidOf are the real uid and gid of a process, or -1.
func uidOf(pid int) int64 { return idOf(pid, "\nUid:") }
func gidOf(pid int) int64 { return idOf(pid, "\nGid:") }

func idOf(pid int, field string) int64 {
	status, err := os.ReadFile(procFile(pid, "status"))
	if err != nil {
		return -1
	}
	_, rest, _ := strings.Cut(string(status), field)
	fields := strings.Fields(rest)
	if len(fields) == 0 {
		return -1
	}
	id, err := strconv.ParseInt(fields[0], 10, 64)
	if err != nil {
		return -1
	}
	return id
}

func procFile(pid int, name string) string {
	return "/proc/" + strconv.Itoa(pid) + "/" + name
}
