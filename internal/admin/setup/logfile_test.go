package setup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAFullLogFileBeginsAnew(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "a.log")
	for _, data := range [][]byte{make([]byte, maxLogFile), []byte("one "), []byte("two")} {
		_, err := LogFile(file).Write(data)
		testkit.Check(t, err)
	}
	got, err := os.ReadFile(file)
	testkit.Check(t, err)
	if string(got) != "one two" {
		t.Errorf("the file has %d bytes, want only the last two writes", len(got))
	}
}
