//go:build e2e

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

func TestE2EDashboardWaitsForItsDatabaseAndStopsWhenAsked(t *testing.T) {
	dir := t.TempDir()
	public, metrics := postgrestest.Address(t), postgrestest.Address(t)
	file := filepath.Join(dir, "dashboard.toml")
	dsnFile := filepath.Join(dir, "dashboard.dsn")
	text := fmt.Sprintf("listen = %q\nmetrics = %q\n[database]\ndsn_file = %q\n[log]\nlevel = \"error\"\n", public, metrics, dsnFile)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := newCommand(nil)
	cmd.SetArgs([]string{"--config", file})
	ended := make(chan error, 1)
	go func() { ended <- cmd.ExecuteContext(ctx) }()

	if body := get(t, "http://"+metrics+"/readyz?verbose", 503); !strings.Contains(body, "database: not open") {
		t.Errorf("before its database: %q", body)
	}
	dsn := postgrestest.Database(t, migrate)
	if err := os.WriteFile(dsnFile, []byte(dsn+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if body := get(t, "http://"+public+"/", 200); !strings.Contains(body, "No release was opened yet.") {
		t.Errorf("first page: %q", body)
	}
	get(t, "http://"+metrics+"/readyz", 200)
	if body := get(t, "http://"+metrics+"/metrics", 200); !strings.Contains(body, `reprosign_dashboard_request_seconds_count{route="/{$}",status="200"}`) {
		t.Errorf("metrics: %q", body)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("stopping: %v", err)
	}
}
