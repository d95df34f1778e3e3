//go:build e2e

package postgres_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// stuckUpgrade is a pg_upgrade that starts the old server as the real one does, and never goes on.
const stuckUpgrade = `#!/bin/sh
"$2/pg_ctl" -w -l log -D "$6" -o "-b -c listen_addresses='' -c unix_socket_directories='${12}'" start >/dev/null 2>&1
head -n 1 "$6/postmaster.pid" >"${12}/pid.new"
mv "${12}/pid.new" "${12}/upgrading"
exec sleep 600
`

func TestE2EAClusterStartsAfterItsOwnerWasKilledDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	options := postgres.Options{Dir: filepath.Join(shortDir(t), "pg"), Durable: true}
	first := start(t, options)
	query(t, first, "postgres", "CREATE TABLE kept (n int); INSERT INTO kept VALUES (7)")
	stop(t, first)

	newer := fakePrograms(t, "postgres (PostgreSQL) 98.1")
	testkit.Check(t, os.WriteFile(filepath.Join(newer, "initdb"), []byte("#!/bin/sh\nmkdir \"$2\"\n"), 0o755))
	testkit.Check(t, os.WriteFile(filepath.Join(newer, "pg_upgrade"), []byte(stuckUpgrade), 0o755))
	owner := exec.CommandContext(t.Context(), testkit.Must(os.Executable()))
	owner.Env = append(os.Environ(), ownerVariable+"="+options.Dir, "PG_BINDIR="+newer)
	testkit.Check(t, owner.Start())
	var server int
	testkit.Eventually(t, "the server of pg_upgrade", func() bool {
		text, _ := os.ReadFile(filepath.Join(options.Dir, "upgrading"))
		_, err := fmt.Sscan(string(text), &server)
		return err == nil
	})
	t.Cleanup(func() {
		if t.Failed() {
			_ = syscall.Kill(server, syscall.SIGQUIT)
		}
	})

	brief, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := postgres.StartPostgres(brief, options); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("starting beside a running upgrade: got %v", err)
	}
	if gone(fmt.Sprint(server)) {
		t.Fatal("the server of a running upgrade was stopped")
	}

	kill(t, owner)
	if got := query(t, start(t, options), "postgres", "SELECT n FROM kept"); got != "7" {
		t.Errorf("row after the kill: got %q, want 7", got)
	}
}
