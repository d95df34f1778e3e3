package sandbox

import (
	"strings"
	"testing"
)

type files = map[string]string

// hostWith is a machine with these files, and with every program but one.
func hostWith(uid int, missing string, content files) host {
	return host{
		uid:    uid,
		user:   "ann",
		has:    func(program string) bool { return program != missing },
		exists: func(file string) bool { return content[file] != "" },
		read:   func(file string) string { return content[file] },
	}
}

const (
	appArmor = "/proc/sys/kernel/apparmor_restrict_unprivileged_userns"
	uidMap   = "/proc/self/uid_map"
	gidMap   = "/proc/self/gid_map"
	lxcMap   = "0 100000 65536"
)

func TestAdviceOnNamespacesFitsTheMachine(t *testing.T) {
	for _, c := range []struct {
		uid     int
		message string
		files   files
		want    string
	}{
		{1000, "Unknown option --disable-userns", nil, "bubblewrap 0.8"},
		{1000, "", files{appArmor: "1"}, "install reprosign's own profile"},
		{1000, "", files{appArmor: "1", "/.dockerenv": "x"}, "root of the container"},
		{0, "", files{appArmor: "1"}, "CAP_SYS_ADMIN"},
		{1000, "", files{"/proc/sys/kernel/unprivileged_userns_clone": "0"}, "unprivileged_userns_clone=1"},
		{1000, "", files{"/proc/sys/user/max_user_namespaces": "0"}, "max_user_namespaces="},
		{1000, "", files{appArmor: "0"}, "most containers"},
	} {
		if got := hostWith(c.uid, "", c.files).namespaceAdvice(c.message); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestAdviceOnSubordinateIDsFitsTheMachine(t *testing.T) {
	const ids = "ann:100000:65536"
	for _, c := range []struct {
		missing string
		files   files
		want    string
	}{
		{"", files{"/proc/self/status": "NoNewPrivs:\t1"}, "root-agent.conf"},
		{"", files{uidMap: lxcMap}, "too few user ids"},
		{"newuidmap", nil, "package uidmap"},
		{"", files{"/etc/subuid": "jo" + ids, "/etc/subgid": ids}, "--add-subgids 1000000-1065535 ann"},
		{"", files{"/etc/subuid": ids, "/etc/subgid": ids, appArmor: "1"}, "AppArmor"},
		{"", files{"/etc/subuid": "bob:1:1\n" + ids, "/etc/subgid": "1000:100000:65536"}, "find out why"},
	} {
		if got := hostWith(1000, c.missing, c.files).subordinateAdvice(); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestThePackagedProfileIsAdvisedOnlyForThePackagedPrograms(t *testing.T) {
	for dir, want := range map[string]string{
		"/usr/bin":           "sudo cp " + packagedProfile,
		"/opt/reprosign/bin": "for the programs in /opt/reprosign/bin",
	} {
		h := hostWith(0, "", files{packagedProfile: "x"})
		h.programDir = dir
		if got := h.capabilityAdvice(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDefaultUIDsExistAndBelongToNobodyElse(t *testing.T) {
	for name, c := range map[string]struct {
		files   files
		base    uint32
		refusal string
	}{
		"host":               {files{uidMap: "0 0 4294967295"}, DefaultUIDBase, ""},
		"no user namespaces": {nil, DefaultUIDBase, ""},
		"LXC":                {files{uidMap: lxcMap, "/etc/subuid": "ann:100000:65536"}, 60_800, ""},
		"rootless Podman":    {files{uidMap: "0 1000 1\n1 100000 65536"}, 60_800, ""},
		"few groups":         {files{gidMap: lxcMap}, 60_800, ""},
		"neighbours":         {files{uidMap: lxcMap, "/etc/passwd": "a:x:60799:1\nb:x:60864:1"}, 60_800, ""},
		"one id":             {files{uidMap: "0 1000 1"}, 60_800, "do not exist"},
		"an account":         {files{uidMap: lxcMap, "/etc/passwd": "bob:x:60863:1"}, 60_800, "/etc/passwd gives"},
		"a group":            {files{uidMap: lxcMap, "/etc/group": "staff:x:60800:"}, 60_800, "/etc/group gives"},
		"subordinate ids":    {files{uidMap: lxcMap, "/etc/subuid": "bob:1001:64535"}, 60_800, "/etc/subuid gives"},
	} {
		h := hostWith(0, "", c.files)
		base := h.defaultUIDBase(DefaultUIDCount)
		err := h.checkUIDs(idRange{uint64(base), DefaultUIDCount})
		if base != c.base || (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got %d, %v; want %d, %q", name, base, err, c.base, c.refusal)
		}
	}
}

func TestUIDsOfPeopleAndServicesAreRefused(t *testing.T) {
	for base, want := range map[uint32]bool{1000: false, 60_799: false, 60_800: true, 61_120: true, 61_121: false, 65_535: false, 65_536: true, 1<<31 - 63: false} {
		if _, err := (Config{WorkDir: "/", UIDBase: base}).withDefaults(); (err == nil) != want {
			t.Errorf("uids from %d: got %v, want accepted: %v", base, err, want)
		}
	}
}
