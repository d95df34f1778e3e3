package backend_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// debianSource makes a native source package that needs no build system, and returns its recipe.
func debianSource(t *testing.T, rules string, fields ...string) (backend.Backend, backend.Job) {
	t.Helper()
	dir := sandboxtest.Dir(t)
	tree := filepath.Join(dir, "tiny-1.0")
	for name, content := range map[string]string{
		"debian/changelog": "tiny (1.0) unstable; urgency=low\n\n  * Test.\n\n -- A Person <person@example.org>  Tue, 14 Nov 2023 22:13:20 +0000\n",
		"debian/control": "Source: tiny\nSection: misc\nPriority: optional\nMaintainer: A Person <person@example.org>\nStandards-Version: 4.6.2\n" +
			"Rules-Requires-Root: binary-targets\n" + strings.Join(fields, "\n") + "\n" +
			"Package: tiny\nArchitecture: all\nDescription: nothing much\n Nothing at all.\n",
		"debian/rules":         "#!/usr/bin/make -f\n" + rules,
		"debian/source/format": "3.0 (native)\n",
		"content":              "tiny\n",
	} {
		file := filepath.Join(tree, name)
		testkit.Check(t, os.MkdirAll(filepath.Dir(file), 0o755))
		testkit.Check(t, os.WriteFile(file, []byte(content), 0o755))
	}
	cmd := exec.CommandContext(t.Context(), "dpkg-source", "-b", tree)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("dpkg-source: %v\n%s", err, out)
	}
	job := backend.Job{Source: "tiny", Version: "1.0", Architecture: "all", Recipe: attest.Recipe{Backend: "debian", Parameters: map[string]string{}}}
	for _, name := range []string{"tiny_1.0.dsc", "tiny_1.0.tar.xz"} {
		content, err := os.ReadFile(filepath.Join(dir, name))
		testkit.Check(t, err)
		job.Recipe.Sources = append(job.Recipe.Sources, sourceFile(t, dir, name, content))
	}
	return backend.Debian(backend.Fetcher{FileRoots: []string{dir}}), job
}

const tinyRules = `
build clean:
binary-arch:
binary binary-indep:
	install -d debian/tiny/DEBIAN debian/tiny/usr/share/tiny
	install -m644 content debian/tiny/usr/share/tiny/
	chown -R root:root debian/tiny
	dpkg-gencontrol -ptiny -Pdebian/tiny
	dpkg-deb --build debian/tiny ..
`

func TestADebianSourceThatWasNotRequestedNeverRuns(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	b, good := debianSource(t, tinyRules)
	for requested, change := range map[string]func(*backend.Job){
		"source hello-world": func(j *backend.Job) { j.Source = "hello-world" },
		"version 1:1.0":      func(j *backend.Job) { j.Version = "1:1.0" },
	} {
		job := good
		change(&job)
		report := s.run(b, job)
		wantContradiction(t, report.Err, requested)
		if s.log.Len() != 0 || report.Environment[attest.EnvironmentRequested] != requested {
			t.Errorf("something ran, or the statement does not say why nothing did: %s, %v", s.log.String(), report.Environment)
		}
	}
	b, good = debianSource(t, tinyRules)
	good.Recipe.Sources[0] = good.Recipe.Sources[1]
	good.Recipe.Sources[0].Name = "tiny_1.0.dsc"
	wantOutcome(t, s.run(b, good), attest.BuildFailed, "not a .dsc")
}

// The .dsc can say one thing and what is packed another.
func TestADebianSourceCannotBuildAPackageOfAnother(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	b, job := debianSource(t, strings.Replace(tinyRules, "dpkg-deb --build debian/tiny ..",
		`sed -i 's/^Package:.*/Package: openssh-server\nSource: openssh/' debian/tiny/DEBIAN/control
	dpkg-deb --build debian/tiny ../tiny_1.0_all.deb`, 1))
	report := s.run(b, job)
	wantOutcome(t, report, attest.BuildFailed, "tiny_1.0_all.deb")
	wantContradiction(t, report.Err, "source tiny")
}

func TestUnmetDependenciesAreReadInEitherCase(t *testing.T) {
	t.Parallel()
	for _, unmet := range []string{"Unmet", "unmet"} {
		line := "dpkg-checkbuilddeps: error: " + unmet
		got := backend.DebianRemedy(line + " build dependencies: flex\n" + line + " build conflicts: bison\n")
		if want := "install flex; remove bison"; got != want {
			t.Errorf("%s: got %q, want %q", unmet, got, want)
		}
	}
}

func TestDebianRecipesAreReadStrictly(t *testing.T) {
	t.Parallel()
	b, good := debianSource(t, tinyRules)
	for name, change := range map[string]func(*attest.Recipe){
		"free build options": func(r *attest.Recipe) { r.Parameters["build_options"] = "nocheck hardening=-all" },
		"unknown parameter":  func(r *attest.Recipe) { r.Parameters["profiles"] = "nocheck" },
		"option as profile":  func(r *attest.Recipe) { r.Parameters["build_profiles"] = "noudeb --hook-init=x" },
		"path as locale":     func(r *attest.Recipe) { r.Parameters["build_locale"] = "../../in/locale" },
		"no .dsc":            func(r *attest.Recipe) { r.Sources = r.Sources[1:] },
		"two .dsc":           func(r *attest.Recipe) { r.Sources = append(r.Sources, attest.Source{Name: "x.dsc"}) },
		"shell in a name":    func(r *attest.Recipe) { r.Sources[1].Name = "a;b.tar.xz" },
	} {
		job := good
		job.Recipe.Parameters = map[string]string{"build": "binary", "build_options": "nocheck parallel=4", "build_profiles": "noudeb pkg.x.y", "build_locale": "de_DE.UTF-8"}
		job.Recipe.Sources = append([]attest.Source(nil), good.Recipe.Sources...)
		if err := b.Check(job); err != nil {
			t.Fatalf("the good recipe: %v", err)
		}
		change(&job.Recipe)
		if got := backend.OutcomeOf(b.Check(job)); got != attest.BuildFailed {
			t.Errorf("%s: got %s", name, got)
		}
	}
}
