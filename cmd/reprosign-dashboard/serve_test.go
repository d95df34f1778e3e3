package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func TestMain(m *testing.M) { postgrestest.Main(m) }

func migrate(dsn string) error { return store.Migrate(context.Background(), dsn) }

// get asks until somebody answers or the test is over.
func get(t *testing.T, url string, want int) string {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	last := errors.New("nobody answered")
	for ctx.Err() == nil {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		response, err := client.Do(r)
		if err != nil {
			continue // not listening yet
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err == nil && response.StatusCode == want {
			return string(body)
		}
		last = fmt.Errorf("status %d, %w", response.StatusCode, err)
	}
	t.Fatalf("%s: %v", url, last)
	return ""
}

func TestCheckAsksTheDatabaseOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dashboard.dsn")
	check := func() (string, error) {
		var said strings.Builder
		cmd := newCommand(nil)
		cmd.SetOut(&said)
		cmd.SetArgs([]string{"check", "--database-dsn-file", file})
		err := cmd.ExecuteContext(t.Context())
		return said.String(), err
	}
	if said, err := check(); err == nil || !strings.Contains(said, "FAILED  database: reading a secret: open "+file) {
		t.Errorf("without its file: %v\n%s", err, said)
	}
	if err := os.WriteFile(file, []byte(postgrestest.Database(t, migrate)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if said, err := check(); err != nil || !strings.Contains(said, "ok      database: ") {
		t.Errorf("got %v\n%s", err, said)
	}
}

func TestStopEndsTheWaitForADatabase(t *testing.T) {
	metrics := postgrestest.Address(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := newCommand(nil)
	cmd.SetArgs([]string{"--database-dsn-file", filepath.Join(t.TempDir(), "none"), "--metrics", metrics, "--log-level", "error"})
	ended := make(chan error, 1)
	go func() { ended <- cmd.ExecuteContext(ctx) }()
	get(t, "http://"+metrics+"/livez", 200)
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("stopping: %v", err)
	}
}

func TestSettingsNameOneDatabase(t *testing.T) {
	for _, args := range [][]string{nil, {"--log-format", "xml"}, {"--database-dsn", "x"}} {
		cmd := newCommand(nil)
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs(args)
		if err := cmd.ExecuteContext(t.Context()); err == nil {
			t.Errorf("%q was accepted", args)
		}
	}
}

// signal is a log that passes on what is written first.
type signal chan string

func (s signal) Write(line []byte) (int, error) {
	select {
	case s <- string(line):
	default:
	}
	return len(line), nil
}

func TestAMistakenConnectionStringIsNamedAndNotLogged(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dashboard.dsn")
	if err := os.WriteFile(file, []byte("host=localhost password = hunter2 port=x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var inSettings, inFile settings.Dashboard
	inSettings.Database.DSN, inFile.Database.DSNFile = "host=localhost password = hunter2 port=x", file
	for from, s := range map[string]settings.Dashboard{"database.dsn": inSettings, file: inFile} {
		ctx, cancel := context.WithCancel(t.Context())
		said, ended := make(signal, 1), make(chan error, 1)
		go func() {
			_, err := openReader(ctx, s, slog.New(slog.NewTextHandler(said, nil)))
			ended <- err
		}()
		if line := <-said; strings.Contains(line, "hunter2") || !strings.Contains(line, "reading "+from) {
			t.Errorf("logged: %s", line)
		}
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("stopping: %v", err)
		}
	}
}
