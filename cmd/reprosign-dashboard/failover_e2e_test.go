//go:build e2e

package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

func TestE2EPagesGoOnFromTheNextServerWhenOneHangs(t *testing.T) {
	dsn, servers := postgrestest.Proxies(t, postgrestest.Database(t, migrate), 2)
	file := filepath.Join(t.TempDir(), "dashboard.dsn")
	if err := os.WriteFile(file, []byte(dsn+" target_session_attrs=read-write\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	public, metrics := postgrestest.Address(t), postgrestest.Address(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := newCommand(nil)
	cmd.SetArgs([]string{"--database-dsn-file", file, "--listen", public, "--metrics", metrics, "--log-level", "error"})
	ended := make(chan error, 1)
	go func() { ended <- cmd.ExecuteContext(ctx) }()
	get(t, "http://"+metrics+"/readyz", 200)

	defer servers[0].Close()
	servers[0].Hang()
	if body := get(t, "http://"+metrics+"/readyz?verbose", 503); !strings.Contains(body, "database unavailable: timeout") {
		t.Errorf("while it hangs: %q", body)
	}
	get(t, "http://"+metrics+"/readyz", 200)
	get(t, "http://"+public+"/", 200)
	servers[0].Close()
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("stopping: %v", err)
	}
}
