// Package bubblewrap builds the command that probes whether programs in a bubblewrap
// sandbox can use capabilities, and the arguments that this probe shares with real builds.
//
// The sandbox runs the probe to learn what it can build, and the tests run it to learn what
// they must skip. So the package imports no other package of this module.
package bubblewrap

import (
	"os"
	"slices"
	"strconv"
)

// BuildUID is the uid and gid that a build has inside a user namespace.
const BuildUID = 1000

// SystemLinks are the directories beside /usr that hold programs and libraries.
var SystemLinks = []string{"/bin", "/lib", "/lib32", "/lib64", "/libx32", "/sbin"}

// SystemArgs returns the bwrap arguments that make the host's programs and libraries
// available read-only in a sandbox.
func SystemArgs() []string {
	args := []string{"--ro-bind", "/usr", "/usr"}
	for _, dir := range SystemLinks {
		// Merged-usr systems have symbolic links here, and older systems have directories.
		if target, err := os.Readlink(dir); err == nil {
			args = append(args, "--symlink", target, dir)
		} else {
			args = append(args, "--ro-bind-try", dir, dir)
		}
	}
	return args
}

// AsRoot returns a command line that runs a command as root. An ordinary user becomes root of a new user
// namespace, in which the user's own files belong to [BuildUID]. All other uids come from the user's
// subordinate ids, so that a directory can have files of several users.
func AsRoot(command ...string) []string {
	if os.Geteuid() == 0 {
		return command
	}
	id := strconv.Itoa(BuildUID)
	unshare := []string{"/usr/bin/unshare", "--user", "--map-auto", "--map-user=" + id, "--map-group=" + id, "--setuid=0", "--setgid=0", "--"}
	return append(unshare, command...)
}

// PrivilegedStep returns the probe command, which changes the user inside a sandbox, as a
// build does when it drops root. Run it with [AsRoot].
//
// It is not enough to create namespaces, or to read a program's capabilities: AppArmor
// leaves the capabilities in place, and denies them only when the program uses them.
func PrivilegedStep(bwrap, setpriv string) []string {
	id := strconv.Itoa(BuildUID)
	return slices.Concat(
		[]string{bwrap, "--die-with-parent", "--new-session", "--unshare-pid", "--unshare-net"},
		[]string{"--cap-drop", "ALL", "--cap-add", "CAP_SETUID", "--cap-add", "CAP_SETGID"},
		SystemArgs(),
		[]string{"--proc", "/proc", "--chdir", "/", "--"},
		[]string{setpriv, "--reuid", id, "--regid", id, "--clear-groups", "--", "/bin/true"},
	)
}
