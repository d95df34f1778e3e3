// Package deploy_test checks the files that operators copy from this directory against the
// programs that read them: systemd, NATS, PostgreSQL and reprosign itself.
package deploy_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

func TestMain(m *testing.M) { postgrestest.Main(m) }

func read(t *testing.T, path ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
