package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"
)

// Limits that hold where a Spec leaves them zero.
const (
	DefaultLogLimit  = 10 << 20      // bytes of log kept
	DefaultTimeout   = 6 * time.Hour // wall clock of one command
	DefaultProcesses = 2048          // processes and threads of one build at once
	DefaultFileBytes = 16 << 30      // size of one file
	DefaultDiskBytes = 64 << 30      // sum over all writable mounts

	// TermGrace is how long a build may go on after SIGTERM before SIGKILL.
	TermGrace = 10 * time.Second

	tmpBytes = 1 << 30  // size of /tmp, in memory
	shmBytes = 64 << 20 // size of /dev/shm, in memory
)

// Spec is one command to run in a slot. The zero value of every field but Command is usable.
type Spec struct {
	// Command is the program, by absolute path inside the sandbox, and its arguments.
	Command []string
	// Dir is the working directory inside the sandbox. It defaults to the first mount, or "/".
	Dir string
	// Mounts are the only parts of the host, besides the read-only system, that the command sees. At levels none and uid
	// nothing is mounted: use Slot.Path to name what lies under a mount.
	Mounts []Mount
	// Env is added to the fixed environment (see baseEnvironment) and may override it, except for names that begin with LD_.
	Env map[string]string
	// Root is a directory with a whole system, made from a build environment. The command then sees that instead of the
	// host's, read-only, with the users and groups in it. Of empty directories that everybody may write to, it gets
	// its own. Only levels with namespaces can do this.
	Root string
	// Account is who the command is in Root. It requires a Root that is no image, and excludes Install.
	Account Account
	// Image is set if Root is a container image. It excludes Install.
	Image *Image
	// Install runs the command as root of Root, which it may change. It gives no access to anything else: neither to the
	// host nor to a network. It is for installing packages that an archive vouches for.
	Install bool
	// InMemory are directories of Root that are empty and in memory while Install runs: what is written there is gone
	// afterwards, and nobody waits for a disk.
	InMemory []string
	// Network leaves the host's network visible, for fetching inputs. Builds leave it false.
	Network bool
	// RootInside asks that the command see itself as uid 0 at level userns, where the only other choice is a uid that
	// cannot chown at all. It grants no privilege. At other levels it means nothing.
	RootInside bool
	// Uniform hides who runs the agent, and in which slot. With namespaces the command has uid and gid 1000, and
	// files of all other users belong to nobody; that requires user namespaces also of a root agent. At every level
	// the soft limits of stack and open files are fixed. It excludes Install, Account and RootInside.
	Uniform bool
	// Log receives standard output and standard error, up to LogLimit bytes. The rest is read and thrown away, so the
	// command never blocks on its log and never dies from it.
	Log      io.Writer
	LogLimit int64
	// Timeout bounds the wall clock. At its end every process gets SIGTERM, and TermGrace later SIGKILL.
	Timeout time.Duration
	Limits  Limits
}

// Limits bounds what a command may use.
type Limits struct {
	Processes uint64        // processes and threads at once
	FileBytes uint64        // size of any one file
	DiskBytes int64         // sum over the writable mounts; watched while the command runs and checked at its end
	CPU       time.Duration // processor time of any one process; zero is unlimited
	Memory    uint64        // address space of any one process in bytes; zero is unlimited
}

// Mount shows one directory or file of the host to the command.
type Mount struct {
	Host     string // absolute path on the host
	Inside   string // absolute path inside the sandbox
	Writable bool
}

// written lists the directories of the host that the command may write to.
func (s Spec) written() []string {
	var dirs []string
	for _, m := range s.Mounts {
		if m.Writable {
			dirs = append(dirs, m.Host)
		}
	}
	if s.Install {
		dirs = append(dirs, s.Root)
	}
	return dirs
}

// chrooted reports whether programs of the host enter Root, so that none of its own runs with privileges.
func (s Spec) chrooted() bool { return s.Image != nil || s.Uniform && s.Root != "" }

// Result is how a command ended. A non-zero exit, a timeout and a full disk are results, not errors.
type Result struct {
	// ExitCode is the command's status, or 128 plus the number of the signal that ended it.
	ExitCode int
	TimedOut bool
	// UID is the user id that the command saw as its own.
	UID uint32
	// OverDisk is set when the writable mounts exceeded Limits.DiskBytes, whatever the exit code.
	OverDisk bool
	// Fault is what of the machine explains this end, even if the command says that all went well on a full disk.
	Fault Fault
	// LogDigest is the SHA-256 of exactly the bytes that were written to Spec.Log. LogBytes counts what the command
	// wrote; LogTruncated says that not all of it was kept.
	LogDigest    [32]byte
	LogBytes     int64
	LogTruncated bool
	Started      time.Time
	Finished     time.Time
}

// OK reports whether the command ended by itself, with status 0 and within its limits.
func (r Result) OK() bool { return r.ExitCode == 0 && !r.TimedOut && !r.OverDisk }

func (s Spec) withDefaults() Spec {
	if s.Dir == "" {
		s.Dir = "/"
		if len(s.Mounts) > 0 {
			s.Dir = s.Mounts[0].Inside
		}
	}
	if s.Log == nil {
		s.Log = io.Discard
	}
	s.LogLimit = cmp.Or(s.LogLimit, DefaultLogLimit)
	s.Timeout = cmp.Or(s.Timeout, DefaultTimeout)
	s.Limits.Processes = cmp.Or(s.Limits.Processes, DefaultProcesses)
	s.Limits.FileBytes = cmp.Or(s.Limits.FileBytes, DefaultFileBytes)
	s.Limits.DiskBytes = cmp.Or(s.Limits.DiskBytes, DefaultDiskBytes)
	return s
}

func (s Spec) validate() error {
	if len(s.Command) == 0 || !path.IsAbs(s.Command[0]) {
		return errors.New("sandbox command without an absolute path")
	}
	for _, m := range s.Mounts {
		if !path.IsAbs(m.Host) || !path.IsAbs(m.Inside) || path.Clean(m.Inside) != m.Inside || m.Inside == "/" {
			return fmt.Errorf("mount of %q at %q: both must be absolute and clean", m.Host, m.Inside)
		}
	}
	if s.Root != "" && !path.IsAbs(s.Root) || s.Install && (s.Root == "" || s.Network) {
		return fmt.Errorf("root directory %q: it must be absolute; an installation requires a root directory and must not use the network", s.Root)
	}
	if s.Image != nil && (s.Root == "" || s.Install) {
		return errors.New("an image requires a root directory, and nothing can be installed in it")
	}
	if s.Account != (Account{}) && (s.Root == "" || s.Install || s.Image != nil) {
		return errors.New("an account requires a root directory of packages, and nothing can be installed with it")
	}
	if s.Uniform && (s.Install || s.RootInside || s.Account != Account{}) {
		return errors.New("a uniform command cannot be root or have another account")
	}
	if err := s.Account.validate(); err != nil {
		return err
	}
	for name, value := range s.Env {
		if name == "" || strings.ContainsAny(name, "=\x00") || strings.Contains(value, "\x00") {
			return fmt.Errorf("environment variable %q is invalid", name)
		}
		// The loader reads these in every program, also in those that set the sandbox up.
		if strings.HasPrefix(name, "LD_") {
			return fmt.Errorf("environment variable %q is not allowed", name)
		}
	}
	return nil
}
