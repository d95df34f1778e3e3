package backup

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// checkStopped fails if coordinator, signer or rebuilder runs. Each holds a lock on its data.
func checkStopped(in setup.Existing, db database) error {
	if (db.cluster == nil || !db.cluster.Shared) && !locked(filepath.Join(in.Data.Signer, promisesName)) && !locked(filepath.Join(in.Data.Spool, "lock")) {
		return nil
	}
	how := "press Ctrl-C in reprosign run"
	if in.System() {
		how = "systemctl stop 'reprosign-*'"
	}
	return failure.Advise(fmt.Errorf("the installation in %s is running", in.Public("")), "stop it first: %s; nothing was changed", how)
}

func locked(path string) bool { return errors.Is(durable.CheckUnlocked(path), durable.ErrInUse) }

// inPlaceCommand returns the command for [RestoreInPlace], for a shell.
func inPlaceCommand(p setup.Place) string {
	if p.System() {
		return "reprosign restore --in-place"
	}
	return "reprosign restore --in-place --dir " + words.ShellQuote(p.Dir)
}
