package sandbox

import (
	"context"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
)

// Fault describes a problem of the machine that explains how a command ended. The zero
// value means that no such problem was found.
//
// A build failure that is blamed on the source code can end its release for everybody,
// whereas a fault of the machine only costs time. So a doubtful case counts as a fault of
// the machine. A build can fake such a fault, but is then only repeated, at most until its
// own release's deadline.
type Fault struct {
	Cause  attest.Cause
	Remedy string // what the operator has to do
}

const (
	// diskPollInterval is the time between two checks of the free space. It is short,
	// because a build that runs out of space may clean up at once.
	diskPollInterval = 50 * time.Millisecond
	// A file system with less free space or fewer free inodes counts as full, because some
	// refuse writes before they reach zero.
	minFreeBytes  = 1 << 20
	minFreeInodes = 16
)

// machineWatch watches for full disks and out-of-memory kills while a command runs.
type machineWatch struct {
	slot   *Slot
	limits Limits
	full   chan string // receives the result of firstFull
	stop   context.CancelFunc
	// vmstat is the path of /proc/vmstat, or of a substitute in tests.
	vmstat string
	kills  int64 // the kernel's count of out-of-memory kills before the command
}

// watch starts to watch the machine for a command with spec. Call explain to end the watch.
func (s *Slot) watch(ctx context.Context, spec Spec) *machineWatch {
	w := &machineWatch{slot: s, limits: spec.Limits, full: make(chan string, 1), vmstat: s.box.vmstat}
	w.kills = oomKills(w.vmstat)
	dirs := spec.written()
	if !namespaces(s.box.level) {
		dirs = append(dirs, "/tmp") // without namespaces, the command uses the host's /tmp
	}
	ctx, w.stop = context.WithCancel(ctx)
	go func() { w.full <- firstFull(ctx, dirs) }()
	return w
}

// firstFull polls dirs until one is on a full file system, and returns that directory. When
// ctx is done, it checks once more, and returns "" if none is full.
func firstFull(ctx context.Context, dirs []string) string {
	ticker := time.NewTicker(diskPollInterval)
	defer ticker.Stop()
	for {
		last := ctx.Err() != nil
		if i := slices.IndexFunc(dirs, isFull); i >= 0 {
			return dirs[i]
		}
		if last {
			return ""
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// explain stops the watch, and returns the fault of the machine that explains r, if any.
// symptom is the cause that was found in the command's output, or "".
func (w *machineWatch) explain(r Result, symptom attest.Cause) Fault {
	w.stop()
	if full := <-w.full; full != "" {
		// This is a fault even if the command succeeded, because its output may be
		// truncated.
		return Fault{attest.CauseDisk, "free space or inodes on " + w.slot.displayDir(full)}
	}
	// The exit code of a command that a signal ended is 128 plus the signal's number.
	// SIGXFSZ enforces the limit on the size of a file.
	if r.OverDisk || r.ExitCode == 128+int(syscall.SIGXFSZ) {
		return Fault{attest.CauseDisk, "build it where builds may write more than " + strconv.FormatInt(w.limits.DiskBytes, 10) +
			" bytes, and " + strconv.FormatUint(w.limits.FileBytes, 10) + " in one file"}
	}
	if r.ExitCode == 0 {
		return Fault{}
	}
	// An out-of-memory kill during the command overrides the symptom. A kill signal
	// counts only if there is no other explanation.
	if oomKills(w.vmstat) > w.kills {
		symptom = attest.CauseMemory
	}
	if symptom == "" && slices.Contains(killSignals, syscall.Signal(r.ExitCode-128)) {
		symptom = attest.CauseKilled
	}
	// CauseOther comes from messages about a failed fork. Without a symptom, this is the
	// zero Fault.
	return Fault{symptom, map[attest.Cause]string{
		attest.CauseDisk:   "free space on " + w.slot.box.cfg.WorkDir + ", or on the disk that the build log names",
		attest.CauseMemory: "give builds more memory, or a higher limit of the rebuilder's control group (MemoryMax)",
		attest.CauseKilled: "find out what kills build processes, such as an out-of-memory daemon",
		attest.CauseOther:  "let builds start more processes (TasksMax), or run fewer at one time",
	}[symptom]}
}

// killSignals are the signals with which people and programs stop a process. Other signals,
// such as SIGSEGV, are attributed to the process itself.
var killSignals = []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGKILL, syscall.SIGTERM}

// displayDir returns the name of dir for a message to the operator. It returns the work
// directory in place of a slot's directory, which is gone by the time the operator looks.
func (s *Slot) displayDir(dir string) string {
	if strings.HasPrefix(dir, s.dir) {
		return s.box.cfg.WorkDir
	}
	return dir
}

func isFull(dir string) bool {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return false
	}
	// File systems without a fixed size, or a fixed number of inodes, report a total of
	// zero.
	return fs.Blocks > 0 && fs.Bavail*uint64(fs.Bsize) < minFreeBytes || fs.Files > 0 && fs.Ffree < minFreeInodes
}

// oomKills returns the machine-wide count of out-of-memory kills from the file vmstat,
// including kills for the limit of a control group. It returns 0 if the count cannot be
// read.
func oomKills(vmstat string) int64 {
	data, err := os.ReadFile(vmstat)
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(data), "\noom_kill ")
	number, _, _ := strings.Cut(rest, "\n")
	n, _ := strconv.ParseInt(number, 10, 64)
	return n
}
