package backend_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestARebuilderRefusesALockFileOfAPKGBUILDThatItCannotVerify(t *testing.T) {
	const lock = "[[package]]\nname = 'a'\nversion = '1.0.0'\nsource = 'sparse+https://index.crates.io/'\n"
	b := backend.Archlinux(backend.GitConfig{Fetcher: backend.Fetcher{Open: func(context.Context, attest.Source) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(lock)), nil
	}}})
	recipe := attest.Recipe{Backend: "archlinux", Parameters: map[string]string{"source_date_epoch": "1", "packager": "A", "builddir": "/build"}}
	for _, name := range []string{"Cargo.lock", "PKGBUILD", "build-environment.json"} {
		recipe.Sources = append(recipe.Sources, attest.Source{Name: name, SHA256: attest.SHA256([]byte(lock)), Size: int64(len(lock))})
	}
	for locks, want := range map[string]string{"Cargo.lock/Cargo.lock": "a has no valid checksum", "PKGBUILD/Cargo.lock": "no such lock file"} {
		recipe.Parameters["locks"] = locks
		wantOutcome(t, newFixture(t).run(b, backend.Job{Recipe: recipe}), attest.BuildFailed, want)
	}
}
