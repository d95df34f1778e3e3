package installed_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/installed"
)

// bookworm returns a system with a merged /usr, an alternative and a diversion.
func bookworm(t *testing.T) (s installed.System, root string) {
	t.Helper()
	var status strings.Builder
	for _, p := range [][3]string{
		{"coreutils", "amd64"}, {"mawk", "amd64"}, {"wrapper", "all"}, {"libc6", "amd64", "glibc"}, {"libc6", "i386", "glibc"}, {"libc-bin", "amd64", "glibc (2.36-9)"},
	} {
		fmt.Fprintf(&status, "Package: %s\nStatus: install ok installed\nArchitecture: %s\nVersion: 1:1.0\n", p[0], p[1])
		if p[2] != "" {
			fmt.Fprintf(&status, "Source: %s\n", p[2])
		}
		status.WriteString("\n")
	}
	root = system(t, map[string]string{
		"var/lib/dpkg/status":               status.String(),
		"var/lib/dpkg/info/coreutils.list":  "/.\n/bin\n/bin/ls\n/usr/bin/yes\n",
		"var/lib/dpkg/info/mawk.list":       "/usr/bin/mawk\n",
		"var/lib/dpkg/info/wrapper.list":    "/usr/bin/yes\n/usr/bin/list\n",
		"var/lib/dpkg/info/libc6:i386.list": "/lib/ld-linux.so.2\n",
		"var/lib/dpkg/diversions":           "/usr/bin/yes\n/usr/bin/yes.real\nwrapper\n",
		"usr/lib/os-release":                "PRETTY_NAME=\"Debian GNU/Linux 12 (bookworm)\"\nID=debian\nVERSION_ID=\"12\"\nVERSION_CODENAME=bookworm\n",
		"usr/bin/ls":                        "",
		"etc/alternatives/README":           "",
	})
	for link, target := range map[string]string{
		"bin": "usr/bin", "lib": "/usr/lib", "usr/bin/awk": "/etc/alternatives/awk", "etc/alternatives/awk": "/usr/bin/mawk", "usr/bin/list": "ls",
		"etc/os-release": "../usr/lib/os-release", "loop": "loop",
	} {
		if err := os.Symlink(target, filepath.Join(root, link)); err != nil {
			t.Fatal(err)
		}
	}
	s, err := installed.Read(root)
	if err != nil {
		t.Fatal(err)
	}
	return s, root
}

func TestArgumentsSelectPackagesByNameAndByFile(t *testing.T) {
	t.Parallel()
	s, root := bookworm(t)
	for args, want := range map[string]string{
		"mawk mawk=1:1.0 mawk=1.0":        "mawk:amd64",
		"libc6":                           "libc6:amd64 libc6:i386",
		"libc6:i386":                      "libc6:i386",
		"lib*:amd64":                      "libc6:amd64 libc-bin:amd64",
		"glibc":                           "libc6:amd64 libc6:i386 libc-bin:amd64",
		"pkg:deb/debian/libc6?arch=i386":  "libc6:i386",
		"pkg:deb/debian/mawk?arch=source": "mawk:amd64",
		"pkg:deb/debian/mawk?distro=12":   "mawk:amd64",
		"/usr/bin/ls":                     "coreutils:amd64",
		"/bin/mawk":                       "mawk:amd64",
		"/bin/awk":                        "mawk:amd64",
		"/usr/bin/list":                   "coreutils:amd64 wrapper:all",
		"/usr/bin/yes":                    "wrapper:all",
		"/usr/bin/yes.real":               "coreutils:amd64",
		"/usr/lib/ld-linux.so.2":          "libc6:i386",
		filepath.Join(root, "bin/ls"):     "coreutils:amd64",
	} {
		found, err := s.Select(strings.Fields(args), t.Errorf)
		var got []string
		for _, p := range found {
			got = append(got, p.Name+":"+p.Architecture)
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v; want %s", args, got, err, want)
		}
	}
}

func TestAnArgumentThatSelectsNothingIsAnError(t *testing.T) {
	t.Parallel()
	s, _ := bookworm(t)
	for arg, want := range map[string]string{
		"":                                  "contains no package name",
		"gawk":                              "is not installed",
		"mawk=2":                            "is not installed",
		"mawk:all":                          "is not installed",
		"[":                                 "is not installed",
		"pkg:deb/ubuntu/mawk":               "this system, which is Debian GNU/Linux 12",
		"pkg:deb/debian/mawk?distro=trixie": "this system, which is Debian GNU/Linux 12",
		"pkg:deb/mawk":                      "one vendor",
		"/opt/ls":                           "belongs to no installed package",
		"/loop":                             "belongs to no installed package",
		"/loop/ls":                          "belongs to no installed package",
	} {
		if _, err := s.Select([]string{"mawk", arg}, t.Errorf); failure.StatusOf(err) != failure.Usage || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want a usage error with %q", arg, err, want)
		}
	}
}
