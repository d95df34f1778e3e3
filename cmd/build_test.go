package cmd_test

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// linked keeps the programs between tests. Go links one again only if its source has changed,
// and linking all of them takes ten seconds.
const linked = "../bin/.test/"

// buildInto builds packages, and copies what of them into a directory: a program, or "." for all.
func buildInto(t *testing.T, dir, packages, what string) {
	t.Helper()
	// A file that this process writes cannot be run while another test starts a program.
	for _, c := range [][]string{{"go", "build", "-o", linked, packages}, {"mkdir", "-p", dir}, {"cp", "-R", linked + what, dir}} {
		// Several test processes share the directory.
		if out, err := exec.CommandContext(t.Context(), "flock", append([]string{"build_test.go"}, c...)...).CombinedOutput(); err != nil {
			t.Fatalf("building %s: %v\n%s", packages, err, out)
		}
	}
}

// buildCommand builds reprosign into a directory, and returns its path.
func buildCommand(t *testing.T, dir string) string {
	t.Helper()
	buildInto(t, dir, "./reprosign", "reprosign")
	return filepath.Join(dir, "reprosign")
}

// buildPrograms builds the processes into a directory.
func buildPrograms(t *testing.T, dir string) {
	t.Helper()
	buildInto(t, dir, "./...", ".")
}
