package sandbox

import (
	"strconv"

	"github.com/reprosign/reprosign/attest"
)

// uniformLimits are the soft limits that Linux starts with. The stack limit sets the maximum length
// of command lines, by which xargs and libtool divide their work.
var uniformLimits = []string{"--nofile=1024:", "--stack=8388608:"}

// seenID is the uid and gid that a command sees itself as.
func (s *Slot) seenID(spec Spec) uint32 {
	switch {
	case spec.Uniform && namespaces(s.box.level):
		return unprivilegedUID
	case spec.Install, spec.RootInside && spec.Root == "" && s.box.level == attest.IsolationUserns:
		return 0
	}
	return s.insideID()
}

// uniformArgs give up root for the slot's uid, and enter a user namespace in which that uid is
// unprivilegedUID and no other exists. options are further ones for unshare.
//
// To the host the command still has the slot's uid, which also pays for what it uses. The user
// namespace comes last, so it owns neither the mounts nor any other namespace.
//
// Only programs of the host run with CAP_SYS_ADMIN, without which some hosts allow no user
// namespace. It ends on entering the namespace, and the capabilities in there end when unshare
// starts the next program. No file brings them back: every mount is nosuid.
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

// Lend makes a file of the agent seem to be the build's own, as it does anyway at level userns.
// Commands must see the file only through a read-only mount. Without mounts, Lend does nothing.
func (s *Slot) Lend(file string) error {
	if !namespaces(s.box.level) {
		return nil
	}
	return s.Give(file)
}
