package box

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// CheckPostgres returns why [StartPostgres] could not make a cluster in a directory, as far as
// that can be known before: PostgreSQL is not installed, the path is too long, or the user that
// runs PostgreSQL cannot reach it. It changes nothing.
func CheckPostgres(ctx context.Context, dir string) error {
	if err := CheckPrograms(ctx); err != nil {
		return err
	}
	if err := checkLength(dir); err != nil {
		return err
	}
	as, err := currentAccount()
	if err != nil {
		return err
	}
	for { // the directories that are missing will be made passable
		parent := filepath.Dir(dir)
		if _, err := os.Stat(parent); err == nil {
			return as.canReach(dir)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("checking the parent directories of the cluster: %w", err)
		}
		dir = parent
	}
}
