package backend

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnInstalledCommandRunsWhileOtherProcessesStart(t *testing.T) {
	program, err := os.ReadFile("/bin/true")
	testkit.Check(t, err)
	dir := t.TempDir()
	var slots sync.WaitGroup
	for slot := range 8 {
		slots.Go(func() {
			for build := range 40 {
				path := filepath.Join(dir, strconv.Itoa(slot)+"-"+strconv.Itoa(build))
				_, err := installPinned(Executable{Path: "/bin/true", SHA256: attest.SHA256(program)}, path)
				if err == nil {
					err = exec.CommandContext(t.Context(), path).Run()
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	slots.Wait()
}
