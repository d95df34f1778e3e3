package backend_test

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// warmCache returns a compile cache for the site's builds that holds Go's runtime for some targets, such as linux/amd64.
// Compiling it takes nine seconds for each, and is nearly all that a small program's build does.
func (s *fixture) warmCache(targets ...string) string {
	s.t.Helper()
	var files []string
	for _, target := range targets {
		files = append(files, compiledRuntime(s.t, target)...)
	}
	cache := sandboxtest.Dir(s.t)
	s.prepare = func(slot *sandbox.Slot) {
		dir, err := slot.SharedDir(cache)
		testkit.Check(s.t, err)
		for _, file := range files {
			to := filepath.Join(dir, filepath.Base(filepath.Dir(file)), filepath.Base(file))
			if _, err := os.Stat(to); err == nil {
				continue
			}
			content, err := os.ReadFile(file)
			testkit.Check(s.t, errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o755), slot.Give(filepath.Dir(to)), os.WriteFile(to, content, 0o644), slot.Give(to)))
		}
	}
	return cache
}

// compiledRuntime returns the files in which the build cache of the tests' own go command holds the runtime. For each package
// they are the result, and an entry that is named after the action. A build ID begins as that name does.
func compiledRuntime(t *testing.T, target string) []string {
	t.Helper()
	goos, goarch, _ := strings.Cut(target, "/")
	cmd := exec.CommandContext(t.Context(), goCommand(t), "list", "-export", "-deps", "-trimpath", "-f", "{{if .Export}}{{.BuildID}} {{.Export}}\n{{end}}", "runtime")
	cmd.Dir = t.TempDir() // outside of any module
	cmd.Env = append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0", "GOFLAGS=")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("compiling the runtime for %s: %v", target, err)
	}
	var files []string
	for line := range strings.Lines(string(out)) {
		id, result, _ := strings.Cut(strings.TrimSpace(line), " ")
		id, _, _ = strings.Cut(id, "/")
		action, err := base64.RawURLEncoding.DecodeString(id)
		if err != nil || len(action) == 0 {
			t.Fatalf("no build ID in %q", line)
		}
		name := hex.EncodeToString(action)
		// If a later Go names entries otherwise, there are none, and the tests are only slower.
		entries, _ := filepath.Glob(filepath.Join(result, "../..", name[:2], name+"*-a"))
		files = append(append(files, result), entries...)
	}
	return files
}
