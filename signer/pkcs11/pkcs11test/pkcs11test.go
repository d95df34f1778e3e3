// Package pkcs11test gives tests a SoftHSM 2 of their own, and the program that loads its module.
package pkcs11test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// PIN is the user's PIN of every token.
const PIN = "correct-pin"

// buildProgram builds reprosign-pkcs11 once per process, and returns its path. The file is
// kept between runs, so Go links it again only if its source has changed.
var buildProgram = sync.OnceValues(func() (string, error) {
	mod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", err
	}
	root := filepath.Dir(strings.TrimSpace(string(mod)))
	path := filepath.Join(root, "bin", ".test-cgo", "reprosign-pkcs11")
	source := testkit.Input(filepath.Join(root, "cmd", "reprosign-pkcs11"))
	// Several test processes share the file. Without -buildvcs=false each commit would replace it.
	build := exec.Command("flock", source, "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", path, source)
	build.Dir, build.Env = root, append(os.Environ(), "CGO_ENABLED=1")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building reprosign-pkcs11: %w\n%s", err, out)
	}
	return path, nil
})

// Program builds reprosign-pkcs11 and returns its path.
func Program(t *testing.T) string {
	t.Helper()
	path, err := buildProgram()
	testkit.Check(t, err)
	return path
}

// SoftHSM is a directory of tokens.
type SoftHSM struct {
	Module string // path of libsofthsm2.so
	Config string // the value for SOFTHSM2_CONF
	Tokens string // directory with one directory for each token
}

// New returns a SoftHSM 2 with a token for each label.
func New(t *testing.T, labels ...string) SoftHSM {
	t.Helper()
	dir := t.TempDir()
	s := SoftHSM{Config: filepath.Join(dir, "softhsm2.conf"), Tokens: filepath.Join(dir, "tokens")}
	for _, path := range []string{"/usr/lib/softhsm/libsofthsm2.so", "/usr/lib64/pkcs11/libsofthsm2.so"} {
		if _, err := os.Stat(path); err == nil {
			s.Module = path
		}
	}
	if s.Module == "" {
		t.Fatal("SoftHSM 2 is not installed; run .ci/setup test")
	}
	testkit.Check(t, os.Mkdir(s.Tokens, 0o700))
	testkit.Check(t, os.WriteFile(s.Config, []byte("directories.tokendir = "+s.Tokens+"\nlog.level = ERROR\n"), 0o600))
	for _, label := range labels {
		s.run(t, "softhsm2-util", "--init-token", "--free", "--label", label, "--pin", PIN, "--so-pin", "officer-pin")
	}
	return s
}

// URI returns the URI of the tokens that a selection such as "token=signing" matches.
func (s SoftHSM) URI(selection string) string {
	return "pkcs11:" + selection + "?module-path=" + s.Module + "&module-env=SOFTHSM2_CONF=" + s.Config
}

// Tool runs OpenSC's pkcs11-tool, logged in to the first token, and returns what it printed.
func (s SoftHSM) Tool(t *testing.T, args ...string) string {
	t.Helper()
	return s.run(t, "pkcs11-tool", append([]string{"--module", s.Module, "--login", "--pin", PIN}, args...)...)
}

// Slots returns the list of slots and tokens that pkcs11-tool prints.
func (s SoftHSM) Slots(t *testing.T) string {
	t.Helper()
	return s.run(t, "pkcs11-tool", "--module", s.Module, "--list-slots")
}

func (s SoftHSM) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "SOFTHSM2_CONF="+s.Config)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	return string(out)
}
