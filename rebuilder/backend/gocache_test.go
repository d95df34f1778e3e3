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

// warmCache returns a build cache for the fixture's builds that is prefilled with Go's
// runtime for targets, such as linux/amd64. Compiling the runtime takes nine seconds for
// each target, which is nearly all of a small program's build time.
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

// compiledRuntime returns the files of the host's Go build cache that hold the compiled
// runtime for target. Each package has two: the compiled output, and an index entry that is
// named after the action ID, whose prefix is the first part of the build ID.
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
