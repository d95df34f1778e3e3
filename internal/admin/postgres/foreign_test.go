package postgres_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOnlySmallRegularFilesOfTheCoordinatorAreRead(t *testing.T) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(secret, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for kind, create := range map[string]func(string) error{
		"link":  func(path string) error { return os.Symlink(secret, path) },
		"pipe":  func(path string) error { return syscall.Mkfifo(path, 0o600) },
		"large": func(path string) error { return os.WriteFile(path, []byte(strings.Repeat("secret", 1<<14)), 0o600) },
	} {
		state := t.TempDir()
		data := filepath.Join(state, "postgresql", "data")
		if err := errors.Join(os.MkdirAll(data, 0o700), create(filepath.Join(state, "blocked.txt")), create(filepath.Join(data, "PG_VERSION"))); err != nil {
			t.Fatal(err)
		}
		_, opening := postgres.OpenCluster(t.Context(), filepath.Dir(data))
		for _, err := range []error{config.CheckBlocked(state), opening} {
			if err == nil || !strings.Contains(err.Error(), "not a small regular file") {
				t.Fatalf("%s: %.200v", kind, err)
			}
		}
		if err := config.Block(state, "moved"); (err != nil) != (kind == "pipe") {
			t.Errorf("blocking with a %s: %v", kind, err)
		}
	}
	if got := testkit.Must(os.ReadFile(secret)); string(got) != "secret" {
		t.Errorf("the link was followed: its target has %q", got)
	}
}

func TestTheCoordinatorsUserCannotChooseWhoRunsPostgres(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Root)
	const coordinator, other = 60001, 60002
	state, foreign := t.TempDir(), t.TempDir()
	link := filepath.Join(state, "postgresql")
	err := errors.Join(os.Mkdir(filepath.Join(foreign, "data"), 0o700), os.WriteFile(filepath.Join(foreign, "data", "PG_VERSION"), []byte("1\n"), 0o600),
		os.Symlink(foreign, link), os.Chown(state, coordinator, coordinator))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := postgres.OpenCluster(t.Context(), foreign); err == nil || !strings.Contains(err.Error(), "belongs to root") {
		t.Errorf("a cluster of root: %v", err)
	}
	if err := os.Chown(foreign, other, other); err != nil {
		t.Fatal(err)
	}
	if _, err := postgres.OpenCluster(t.Context(), link); err == nil || !strings.Contains(err.Error(), "is a link") {
		t.Errorf("a link to the cluster of another user: %v", err)
	}
}
