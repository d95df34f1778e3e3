package sealed_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// The script runs the blocks of the page as they are written.
func TestAFileOpensWithoutReprosignAsTheSpecificationSays(t *testing.T) {
	blocks := regexp.MustCompile("(?ms)^```(?:sh|python)\n(.*?)^```$").FindAllStringSubmatch(read(t, "../../../docs/spec/sealed-file.md"), -1)
	if len(blocks) != 3 {
		t.Fatalf("the page has %d blocks of code, expected 3", len(blocks))
	}
	h := three(t)
	path := seal(t, "recovered\n", h.Group)
	files := map[string]string{
		"file.sealed":   read(t, path),
		"wrong.share":   forge(read(t, h.Shares(t, path, "second").Files[0]), valuePart, strings.Repeat("0", 64)),
		"first.key":     read(t, h.Dir+"/first.key"),
		"second.key":    read(t, h.Dir+"/second.key"),
		"shares.sh":     blocks[0][1] + strings.ReplaceAll(blocks[0][1], "first", "second"),
		"passphrase.py": blocks[1][1],
	}
	files["passphrase.sh"], files["content.sh"], _ = strings.Cut(blocks[2][1], "\n")
	testscript.Run(t, testscript.Params{Files: []string{"testdata/recovery.txtar"}, Setup: func(env *testscript.Env) error {
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(env.WorkDir, name), []byte(text), 0o600); err != nil {
				return err
			}
		}
		return nil
	}})
}
