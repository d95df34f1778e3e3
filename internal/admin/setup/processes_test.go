package setup_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnInstallationWhosePortIsInUseIsNotStarted(t *testing.T) {
	t.Parallel()
	running, dir := httptest.NewServer(http.NotFoundHandler()), t.TempDir()
	defer running.Close()
	list := fmt.Sprintf("[[process]]\nname = 'signer'\nprogram = 'reprosign-signer'\nhealth = '%s'\n", running.Listener.Addr())
	testkit.Check(t, os.WriteFile(filepath.Join(dir, setup.ProcessesFile), []byte(list), 0o600))
	if _, err := setup.Programs(t.Context(), dir, nil); err == nil || !strings.Contains(err.Error(), "address already in use") {
		t.Errorf("got %v", err)
	}
}

func TestASecondRunOfTheSameProcessesIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	list := "[[process]]\nname = 'softhsm'\nprogram = 'reprosign-softhsm'\n[[process]]\nname = 'signer'\nprogram = 'reprosign-signer'\n"
	testkit.Check(t, os.WriteFile(filepath.Join(dir, setup.ProcessesFile), []byte(list), 0o600))
	lock := func(expected error, names ...string) (release func()) {
		t.Helper()
		release, err := setup.LockRun(dir, names)
		if !errors.Is(err, expected) {
			t.Fatalf("running %v: %v, expected %v", names, err, expected)
		}
		return release
	}
	stopSigner := lock(nil, "signer")
	lock(durable.ErrInUse, "signer")
	lock(durable.ErrInUse)
	stopHSM := lock(nil, "softhsm") // the refused run has kept no lock
	stopSigner()
	stopHSM()
	lock(nil)()
}
