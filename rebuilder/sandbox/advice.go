package sandbox

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// advisedError is an error with advice on how to fix it on this machine.
type advisedError struct {
	error
	advice string
}

// Unwrap implements errors.Unwrap.
func (e *advisedError) Unwrap() error { return e.error }

// Advice returns the text that commands print after the error. It may be empty.
func (e *advisedError) Advice() string { return e.advice }

// requireTool fails unless a program is installed.
func requireTool(program, pkg string) error {
	if thisHost().has(program) {
		return nil
	}
	return &advisedError{fmt.Errorf("%s is not installed", program), "install the package " + pkg}
}

// packagedProfile is where reprosign's packages install its AppArmor profile,
// deploy/apparmor/reprosign. AppArmor does not load it from there.
const packagedProfile = "/usr/share/apparmor/extra-profiles/reprosign"

// appArmorRemedy returns instructions for installing reprosign's AppArmor profile. The
// sandbox never works around the confinement: only the machine's administrator may lift it.
func (h host) appArmorRemedy() string {
	const manual = `docs/reference/rebuilder-machine.md, "AppArmor"`
	if h.programDir == "/usr/bin" && h.exists(packagedProfile) {
		return "the machine's administrator can exempt reprosign with `sudo cp " + packagedProfile +
			" /etc/apparmor.d/ && sudo apparmor_parser -r /etc/apparmor.d/reprosign`; see " + manual
	}
	return "the machine's administrator can install reprosign's own profile for the programs in " + h.programDir + "; see " + manual
}

// capabilityAdvice returns advice for programs that are denied their capabilities inside
// bubblewrap. It blames Ubuntu's AppArmor profile without checking that it exists, because
// the profile also confines a privileged container, which cannot see the host's profiles.
func (h host) capabilityAdvice() string {
	return "the usual cause is Ubuntu's AppArmor profile bwrap-userns-restrict: " + h.appArmorRemedy()
}

func (h host) restrictedNamespacesAdvice() string {
	return "AppArmor restricts user namespaces, with the profiles unprivileged_userns and bwrap-userns-restrict: " + h.appArmorRemedy()
}

func (h host) restrictedByAppArmor() bool {
	return h.read("/proc/sys/kernel/apparmor_restrict_unprivileged_userns") == "1"
}

// namespaceAdvice returns advice for the most likely reason why bubblewrap failed with
// message.
func (h host) namespaceAdvice(message string) string {
	switch {
	case strings.Contains(message, "Unknown option"):
		return "install bubblewrap 0.8 or later"
	case h.uid == 0:
		return "root requires CAP_SYS_ADMIN and the right to mount: start a container with --privileged"
	case h.exists("/.dockerenv") || h.exists("/run/.containerenv"):
		// A container shows the kernel's settings too, but changing them would not lift its own limits.
		return "run this as root of the container; for build environments, also start it with --privileged"
	case h.restrictedByAppArmor():
		return h.restrictedNamespacesAdvice()
	case h.read("/proc/sys/kernel/unprivileged_userns_clone") == "0":
		return "user namespaces are turned off: allow them with `sudo sysctl kernel.unprivileged_userns_clone=1`, or run this as root"
	case h.read("/proc/sys/user/max_user_namespaces") == "0":
		return "user namespaces are turned off: allow them with `sudo sysctl user.max_user_namespaces=10000`, or run this as root"
	}
	return "this user may not create namespaces, as in most containers: run this as root"
}

// subordinateAdvice returns advice for the most likely reason why the user cannot use
// subordinate ids, the additional uids and gids that /etc/subuid and /etc/subgid assign.
func (h host) subordinateAdvice() string {
	// The advice suggests this range. If it does not exist here, this is a container with
	// few ids.
	example := idRange{1_000_000, 65_536}
	switch {
	case strings.Contains(h.read("/proc/self/status"), "NoNewPrivs:\t1"):
		return "newuidmap may not gain privileges here: run this as root; for a rebuilder under systemd, install root-agent.conf"
	case !h.maps(example):
		return "this container has too few user ids to give some to a user: run this as root"
	case !h.has("newuidmap") || !h.has("newgidmap"):
		return "install the programs newuidmap and newgidmap (package uidmap on Debian and Ubuntu)"
	case !h.listedIn("/etc/subuid") || !h.listedIn("/etc/subgid"):
		return fmt.Sprintf("add an unused range to /etc/subuid and /etc/subgid, for example with "+
			"`sudo usermod --add-subuids %v --add-subgids %v %s`", example, example, h.user)
	case h.restrictedByAppArmor():
		return h.restrictedNamespacesAdvice()
	}
	return "find out why `unshare --map-auto --map-root-user true` fails, or run this as root"
}

// listedIn reports whether file, such as /etc/subuid, has a row for this user's name or
// uid.
func (h host) listedIn(file string) bool {
	return slices.ContainsFunc(h.table(file), func(row []string) bool { return row[0] == h.user || row[0] == strconv.Itoa(h.uid) })
}
