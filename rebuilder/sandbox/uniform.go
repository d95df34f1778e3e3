package sandbox

import (
	"strconv"

	"github.com/reprosign/reprosign/attest"
)

// uniformLimits are the soft limits of a uniform command, one that gets the same uid and
// limits on every rebuilder ([Spec].Uniform). They are the limits that Linux starts with.
// The stack limit sets the maximum length of command lines, by which xargs and libtool
// divide their work.
var uniformLimits = []string{"--nofile=1024:", "--stack=8388608:"}

// seenID returns the uid and gid that a command sees as its own.
func (s *Slot) seenID(spec Spec) uint32 {
	switch {
	case spec.Uniform && namespaces(s.box.level):
		return unprivilegedUID
	// A command that installs packages runs as root. RootInside takes effect only at the
	// level userns, and without a root directory.
	case spec.Install, spec.RootInside && spec.Root == "" && s.box.level == attest.IsolationUserns:
		return 0
	}
	return s.insideID()
}

// uniformArgs returns the command line that switches from root to the uid of the slot (the
// place for one build), and then enters a user namespace that maps only that uid, as
// unprivilegedUID. options are passed to unshare.
//
// On the host the command still has the slot's uid, to which its resources are charged. The
// user namespace is created last, so it owns neither the mounts nor any other namespace.
//
// Some hosts allow a user namespace only with CAP_SYS_ADMIN, so the host's own programs env
// and unshare run with it. That capability is lost on entering the namespace, and the
// capabilities inside are lost when unshare starts the next program. No executable can
// regain them, because every mount is nosuid.
func (s *Slot) uniformArgs(options ...string) []string {
	tools := s.box.tools
	outer := strconv.FormatUint(uint64(s.insideID()), 10)
	inner := strconv.Itoa(unprivilegedUID)
	args := []string{
		tools.setpriv, "--reuid", outer, "--regid", outer, "--clear-groups", "--no-new-privs",
		"--inh-caps=-all,+sys_admin", "--ambient-caps=+sys_admin", "--bounding-set=-all,+sys_admin", "--",
		tools.env, "-i", tools.unshare, "--user", "--map-user=" + inner, "--map-group=" + inner,
	}
	return append(append(args, options...), "--")
}

// Lend makes a file of the rebuilder appear to belong to the build. That changes the file's
// owner at the isolation level bwrap; at the level userns it appears so already. Commands
// must see the file only through a read-only mount. At levels without namespaces, Lend does
// nothing.
func (s *Slot) Lend(file string) error {
	if !namespaces(s.box.level) {
		return nil
	}
	return s.Give(file)
}
