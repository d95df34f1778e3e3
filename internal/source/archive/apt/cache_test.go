package apt

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/archive"
)

func TestOnlyDownloadsAreRemovedFromTheCacheAfterAMonth(t *testing.T) {
	t.Parallel()
	for name, stays := range map[string]bool{attest.SHA256(nil).String(): false, ".new-1": false, "import-stable": true, "import-stable.open": true} {
		file := filepath.Join(t.TempDir(), name)
		if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Chtimes(file, time.Time{}, time.Now().AddDate(0, 0, -31))); err != nil {
			t.Fatal(err)
		}
		if _, err := openCache(archive.Config{Cache: filepath.Dir(file)}); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(file); (err == nil) != stays {
			t.Errorf("%s stays: %t, want %t", name, err == nil, stays)
		}
	}
}
