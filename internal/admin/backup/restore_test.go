package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARestoreThatChoseANextLogNeverBecomesAMove(t *testing.T) {
	programs := t.TempDir() // a restore requires that they exist, and runs none
	for _, name := range []string{"", "-coordinator", "-dashboard", "-rebuilder", "-signer", "-softhsm"} {
		if err := os.WriteFile(filepath.Join(programs, "reprosign"+name), nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))
	for name, begunAsMove := range map[string]bool{"at once": false, "after an interrupted move": true} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			first := f.world.Policy
			first.Issued, first.Expires = attest.At(time.Now().Add(-time.Hour)), attest.At(time.Now().Add(24*time.Hour))
			sealed := f.world.Seal(t, first)
			put(t, filepath.Join(f.Dir, "policy.json"), testkit.Must(sealed.Encode()))
			put(t, filepath.Join(f.Dir, setup.ProcessesFile), []byte("[[process]]\nname = 'coordinator'\nprogram = 'reprosign-coordinator'\n"))
			put(t, filepath.Join(f.Dir, "coordinator.toml"), fmt.Appendf(nil, "policy = %q\n", filepath.Join(f.Dir, "policy.json")))
			o := RestoreOptions{Dir: shortDir(t), Note: t.Logf, Hint: t.Logf, Warn: t.Logf}
			f.MoveTo = testkit.Must(Prepare(t.Context(), RestoreOptions{Dir: o.Dir}))
			file := testkit.Must(Write(t.Context(), f.Options)).File
			if begunAsMove {
				r := &restore{RestoreOptions: o, file: testkit.Must(os.Open(file))}
				defer r.file.Close()
				if err := r.check(t.Context()); err != nil || !r.result.Moved {
					t.Fatalf("moved: %v, %v", r.result.Moved, err)
				}
				if err := errors.Join(testkit.Must(r.lock()).Close(), r.unpack(t.Context())); err != nil {
					t.Fatal(err)
				}
			}
			newer := first
			newer.Serial, newer.Previous = 2, sealed.Digest()
			for _, o.Trust = range [][]string{{put(t, filepath.Join(t.TempDir(), "newer.json"), testkit.Must(f.world.Seal(t, newer).Encode()))}, nil} {
				if r, err := Restore(t.Context(), file, o); err != nil || r.Moved || r.Next.Missing == "" {
					t.Fatalf("--trust %v: moved %v, missing signatures %q, %v", o.Trust, r.Moved, r.Next.Missing, err)
				}
			}
		})
	}
}

// shortDir returns a directory that has room for the socket of PostgreSQL, whose user can enter it.
func shortDir(t *testing.T) string {
	t.Helper()
	dir := testkit.Must(os.MkdirTemp("/tmp", "restore")) //nolint:usetesting // the path of t.TempDir is too long
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}
