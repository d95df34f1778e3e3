//go:build long

package dashboard_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/box/boxtest"
)

// The rebuildctl of trixie speaks version 0 of the API, that of forky version 1.
func TestLongProgramsForRebuilderdWork(t *testing.T) {
	for _, suite := range []string{"trixie", "forky"} {
		t.Run(suite, func(t *testing.T) { runClients(t, boxtest.DebianRoot(t, suite, "debian-repro-status", "rebuildctl")) })
	}
}

func runClients(t *testing.T, root string) {
	t.Helper()
	h, _, split, _ := archive(t)
	h.compare(split.ID, ageFile)
	run := func(program string, args ...string) string {
		t.Helper()
		// Each is told the address of this test's server: without it they would ask others.
		args = append([]string{root, "/usr/bin/" + program, "-H", h.server.URL}, args...)
		out, err := exec.CommandContext(t.Context(), "chroot", args...).CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", args, err, out)
		}
		return string(out)
	}
	// As dpkg-query writes it.
	installed := "installed hello:amd64 amd64 1:1.0-1\ninstalled hello-doc all 1:1.0-1\ninstalled world amd64 3.0\n"
	must(t, os.WriteFile(filepath.Join(root, "installed"), []byte(installed), 0o600))
	wantText(t, run("debian-repro-status", "--dpkg-query-output", "/installed"),
		"hello amd64 1:1.0-1 GOOD", "hello-doc all 1:1.0-1 GOOD", "world amd64 3.0 UNKWN", "1/3 package could not be reproduced")

	wantText(t, run("rebuildctl", "pkgs", "ls"), "GOOD", "BAD", "hello 1:1.0-1", "age 2.0-1", "/releases/"+split.ID.String())
	if list := run("rebuildctl", "pkgs", "ls", "--status", "BAD"); !strings.Contains(list, "age") || strings.Contains(list, "hello") {
		t.Errorf("what differs: %s", list)
	}
	wantText(t, run("rebuildctl", "pkgs", "log", "--name", "age"), "age 2.0 for amd64", "differs")
	wantText(t, run("rebuildctl", "pkgs", "diffoscope", "--name", "age"), differenceOf(ageFile))
	wantText(t, run("rebuildctl", "queue", "ls"), "world 3.0")
}
