package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestACacheThatOthersCouldChangeIsRefused(t *testing.T) {
	t.Parallel()
	open, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	own, err := ensureOwnDirectory(filepath.Join(t.TempDir(), "new"))
	testkit.Check(t, errors.Join(err, os.Chmod(open, 0o777), os.Symlink(own, link)))
	for dir, usable := range map[string]bool{own: true, open: false, link: false, link + "/": false} {
		if _, err := ensureOwnDirectory(dir); (err == nil) != usable {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
