package backend_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestArchLinuxRecipesAreReadStrictly(t *testing.T) {
	t.Parallel()
	b := backend.Archlinux(backend.GitConfig{})
	recipe := func() attest.Recipe {
		return attest.Recipe{
			Parameters: map[string]string{
				"source_date_epoch": "1700000000", "packager": "Jérôme O'Person <person@example.org>", "builddir": "/build", "startdir": "/home/person/sesame",
				"buildenv": "!distcc check", "options": "", "buildtool": "devtools", "buildtoolver": "1:1.3.2-1-any",
			},
			Sources: []attest.Source{{Name: "PKGBUILD"}, {Name: "build-environment.json"}},
		}
	}
	if err := b.Check(backend.Job{Recipe: recipe()}); err != nil {
		t.Fatalf("the good recipe: %v", err)
	}
	for name, change := range map[string]func(*attest.Recipe){
		"no build environment":         func(r *attest.Recipe) { r.Sources = r.Sources[:1] },
		"no PKGBUILD":                  func(r *attest.Recipe) { r.Sources = r.Sources[1:] },
		"no time":                      func(r *attest.Recipe) { delete(r.Parameters, "source_date_epoch") },
		"unknown parameter":            func(r *attest.Recipe) { r.Parameters["pkgext"] = ".pkg.tar.gz" },
		"executable that is not there": func(r *attest.Recipe) { r.Parameters["executable"] = "run.sh" },
		"file outside of startdir": func(r *attest.Recipe) {
			r.Parameters["escaped"], r.Sources = "yes", append(r.Sources, attest.Source{Name: "escaped-..%2F.profile"})
		},
		"pin without a name": func(r *attest.Recipe) {
			r.Parameters["git"], r.Parameters["escaped"] = "fixed", "yes"
			r.Sources = append(r.Sources, attest.Source{Name: "escaped-...git.refs"})
		},
		"huge pin": func(r *attest.Recipe) {
			r.Parameters["git"], r.Sources = "fixed", append(r.Sources, attest.Source{Name: "sesame.git.refs", Size: 1 << 30})
		},
		"lock file of no source":  func(r *attest.Recipe) { r.Parameters["locks"] = "a.tar/Cargo.lock" },
		"lock file that leads up": func(r *attest.Recipe) { r.Parameters["locks"] = "PKGBUILD/../Cargo.lock" },
		"command in an option":    func(r *attest.Recipe) { r.Parameters["options"] = "strip $(id)" },
		"directory of the system": func(r *attest.Recipe) { r.Parameters["startdir"] = "/usr/src/sesame" },
		"directory that leads up": func(r *attest.Recipe) { r.Parameters["builddir"] = "/build/../usr" },
	} {
		r := recipe()
		change(&r)
		if got := backend.OutcomeOf(b.Check(backend.Job{Recipe: r})); got != attest.BuildFailed {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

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
