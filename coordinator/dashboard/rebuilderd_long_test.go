//go:build long

package dashboard_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The rebuildctl of trixie speaks version 0 of the API, and the rebuildctl of forky speaks version 1.
func TestLongProgramsForRebuilderdWork(t *testing.T) {
	t.Parallel()
	for _, suite := range []string{"trixie", "forky"} {
		t.Run(suite, func(t *testing.T) {
			t.Parallel()
			runClients(t, postgrestest.DebianRoot(t, suite, "debian-repro-status", "rebuildctl"))
		})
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
	testkit.Check(t, os.WriteFile(filepath.Join(root, "installed"), []byte(installed), 0o600))
	wantText(t, run("debian-repro-status", "--dpkg-query-output", "/installed"),
		"hello amd64 1:1.0-1 GOOD", "hello-doc all 1:1.0-1 GOOD", "world amd64 3.0 UNKWN", "1/3 package could not be reproduced")

	wantText(t, run("rebuildctl", "pkgs", "ls"), "GOOD", "BAD", "hello 1:1.0-1", "age 2.0-1", "/releases/"+split.ID.String())
	if list := run("rebuildctl", "pkgs", "ls", "--status", "BAD"); !strings.Contains(list, "age") || strings.Contains(list, "hello") {
		t.Errorf("what differs: %s", list)
	}
	wantText(t, run("rebuildctl", "pkgs", "log", "--name", "age"), "age 2.0 for amd64", "different files")
	wantText(t, run("rebuildctl", "pkgs", "diffoscope", "--name", "age"), differenceOf(ageFile))
	wantText(t, run("rebuildctl", "queue", "ls"), "world 3.0")
}

func TestLongAllPackagesOfDebianAreReadOnceForEachChange(t *testing.T) {
	t.Parallel()
	d := &distribution{}
	server := serve(t, d, io.Discard)
	for change := range 2 {
		d.changed.Store(int64(change))
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				a := sendRequest(t, server, http.MethodGet, "/api/v0/pkgs/list", "Accept-Encoding", "gzip")
				if a.status != http.StatusOK || len(a.body) > 2<<20 {
					t.Errorf("status %d with %d bytes", a.status, len(a.body))
				}
			})
		}
		all.Wait()
		if got := d.read.Load(); got != int64(change+1) {
			t.Errorf("after %d changes the packages were read %d times", change+1, got)
		}
	}
	// As rebuildctl reads them.
	seen := 0
	for after := ""; ; {
		var page struct {
			Records []struct {
				ID int `json:"id"`
			} `json:"records"`
		}
		testkit.Check(t, json.Unmarshal([]byte(sendRequest(t, server, http.MethodGet, "/api/v1/packages/binary?limit=1000&sort=name"+after).body), &page))
		if len(page.Records) == 0 {
			break
		}
		seen += len(page.Records)
		after = fmt.Sprintf("&after=%d", page.Records[len(page.Records)-1].ID)
	}
	if seen != 65000 {
		t.Errorf("%d packages on all pages, want 65000", seen)
	}
}
