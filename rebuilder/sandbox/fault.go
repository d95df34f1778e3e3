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

// Fault is what of the machine explains how a command ended. The zero value says that nothing does but the command.
//
// A failure of the source ends a release for everybody, a fault of the machine costs time. So whatever may be the
// machine's counts as its. A source can pretend such faults: then it is built again until its own release has expired.
type Fault struct {
	Cause  attest.Cause
	Remedy string // what the operator has to do
}

const (
	// diskPollInterval is between two looks at the free space. A build that fails for want of it may clean up at once.
	diskPollInterval = 50 * time.Millisecond
	// A file system with less than this is full: some refuse to write before nothing at all is left.
	minFreeBytes  = 1 << 20
	minFreeInodes = 16
)

// machineWatch watches the machine while a command runs.
type machineWatch struct {
	slot   *Slot
	limits Limits
	full   chan string // receives what firstFull returns
	stop   context.CancelFunc
	vmstat string
	kills  int64 // by the kernel for want of memory, before the command
}

func (s *Slot) watch(ctx context.Context, spec Spec) *machineWatch {
	w := &machineWatch{slot: s, limits: spec.Limits, full: make(chan string, 1), vmstat: s.box.vmstat}
	w.kills = oomKills(w.vmstat)
	dirs := spec.written()
	if !namespaces(s.box.level) {
		dirs = append(dirs, "/tmp") // the host's
	}
	ctx, w.stop = context.WithCancel(ctx)
	go func() { w.full <- firstFull(ctx, dirs) }()
	return w
}

// firstFull waits until one of the directories has no room, and returns it. When ctx ends it looks a last time.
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

// explain ends the watch and says what of the machine explains a result.
func (w *machineWatch) explain(r Result, symptom attest.Cause) Fault {
	w.stop()
	if full := <-w.full; full != "" {
		// Also if the command did not mind: what it then wrote may be cut off.
		return Fault{attest.CauseDisk, "free space or inodes on " + w.slot.displayDir(full)}
	}
	if r.OverDisk || r.ExitCode == 128+int(syscall.SIGXFSZ) {
		return Fault{attest.CauseDisk, "build it where builds may write more than " + strconv.FormatInt(w.limits.DiskBytes, 10) +
			" bytes, and " + strconv.FormatUint(w.limits.FileBytes, 10) + " in one file"}
	}
	if r.ExitCode == 0 {
		return Fault{}
	}
	if oomKills(w.vmstat) > w.kills {
		symptom = attest.CauseMemory
	}
	if symptom == "" && slices.Contains(killSignals, syscall.Signal(r.ExitCode-128)) {
		symptom = attest.CauseKilled
	}
	return Fault{symptom, map[attest.Cause]string{
		attest.CauseDisk:   "free space on " + w.slot.box.cfg.WorkDir + ", or on the disk that the build log names",
		attest.CauseMemory: "give builds more memory, or a higher limit of the rebuilder's control group (MemoryMax)",
		attest.CauseKilled: "find out what kills build processes, such as an out-of-memory daemon",
		attest.CauseOther:  "let builds start more processes (TasksMax), or run fewer at one time",
	}[symptom]}
}

// killSignals are the signals by which people and programs end a process. Others, such as SIGSEGV, are its own doing.
var killSignals = []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGKILL, syscall.SIGTERM}

// displayDir names a directory as the operator knows it. It returns the work directory in place of a
// slot's directory, which is gone by the time the operator looks.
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
	// File systems without a fixed size, or a fixed number of inodes, say zero.
	return fs.Blocks > 0 && fs.Bavail*uint64(fs.Bsize) < minFreeBytes || fs.Files > 0 && fs.Ffree < minFreeInodes
}

// oomKills is how many processes of the whole machine the kernel has killed for want of memory, also within the limits of a
// control group.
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
