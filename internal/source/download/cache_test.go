package download

import (
	"bytes"
	"os"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestCacheRemovesWhatWasUnusedForLongest(t *testing.T) {
	c := cache(t.TempDir())
	for i, key := range []string{"used", "old", "new"} {
		testkit.Check(t, c.put(key, bytes.NewReader(make([]byte, 5000))))
		testkit.Check(t, os.Chtimes(c.path(key), time.Time{}, time.Unix(int64(i+1), 0)))
	}
	f, err := c.open("used")
	testkit.Check(t, err)
	f.Close()
	testkit.Check(t, c.trim(10_000))
	for key, want := range map[string]bool{"used": true, "old": false, "new": true} {
		if _, err := os.Stat(c.path(key)); (err == nil) != want {
			t.Errorf("%s: %v, want kept = %v", key, err, want)
		}
	}
}
