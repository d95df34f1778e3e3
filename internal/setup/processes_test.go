package setup_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/setup"
)

func TestAnInstallationThatRunsIsNotStartedAgain(t *testing.T) {
	t.Parallel()
	running, dir := httptest.NewServer(http.NotFoundHandler()), t.TempDir()
	defer running.Close()
	list := fmt.Sprintf("[[process]]\nname = 'signer'\nprogram = 'reprosign-signer'\nhealth = '%s'\n", running.Listener.Addr())
	if err := os.WriteFile(filepath.Join(dir, setup.ProcessesFile), []byte(list), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := setup.Programs(t.Context(), dir, nil); err == nil || !strings.Contains(err.Error(), "address already in use") {
		t.Errorf("got %v", err)
	}
}
