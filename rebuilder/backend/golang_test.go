package backend_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/mod/sumdb/dirhash"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// proxy is a directory that serves as GOPROXY.
type proxy struct {
	t   *testing.T
	dir string
}

// add publishes a module version and returns its zip file and that file's h1 sum.
func (p proxy) add(mod, version string, files map[string]string) (content []byte, sum string) {
	p.t.Helper()
	var buf bytes.Buffer
	z := zip.NewWriter(&buf)
	for _, name := range []string{"go.mod", "go.sum", "main.go", "lib.go", "cmd/hello/main.go"} {
		if files[name] == "" {
			continue
		}
		w, err := z.Create(mod + "@" + version + "/" + name)
		testkit.Check(p.t, err)
		if _, err := w.Write([]byte(files[name])); err != nil {
			p.t.Fatal(err)
		}
	}
	testkit.Check(p.t, z.Close())
	at := filepath.Join(p.dir, mod, "@v")
	testkit.Check(p.t, os.MkdirAll(at, 0o755))
	for ext, content := range map[string]string{
		".zip": buf.String(), ".mod": files["go.mod"], ".info": fmt.Sprintf(`{"Version":%q,"Time":"2024-01-01T00:00:00Z"}`, version),
	} {
		testkit.Check(p.t, os.WriteFile(filepath.Join(at, version+ext), []byte(content), 0o644))
	}
	testkit.Check(p.t, os.WriteFile(filepath.Join(at, "list"), []byte(version+"\n"), 0o644))
	sum, err := dirhash.HashZip(filepath.Join(at, version+".zip"), dirhash.Hash1)
	testkit.Check(p.t, err)
	return buf.Bytes(), sum
}

// golangJob publishes a program with one dependency, which go.sum pins with depSum unless that is empty.
func golangJob(t *testing.T, depSum func(right string) string) (backend.GolangConfig, backend.Job) {
	t.Helper()
	p := proxy{t, sandboxtest.Dir(t)}
	const depMod = "module example.org/dep\n\ngo 1.21\n"
	_, sum := p.add("example.org/dep", "v1.0.0", map[string]string{"go.mod": depMod, "lib.go": "package dep\n\nconst Word = \"hello\"\n"})
	goSum := ""
	sum = depSum(sum)
	if sum != "" {
		goSum = "example.org/dep v1.0.0 " + sum + "\n"
	}
	content, _ := p.add("example.org/hello", "v1.2.3", map[string]string{
		"go.mod": "module example.org/hello\n\ngo 1.21\n\nrequire example.org/dep v1.0.0\n",
		"go.sum": goSum,
		// Without fmt, a cold cache needs the runtime only.
		"cmd/hello/main.go": "package main\n\nimport \"example.org/dep\"\n\nfunc main() { println(dep.Word) }\n",
	})
	job := backend.Job{Source: "hello", Version: "1.2.3", Architecture: "amd64", Recipe: attest.Recipe{
		Backend: "golang",
		Parameters: map[string]string{
			"module": "example.org/hello", "version": "v1.2.3", "packages": "example.org/hello/cmd/hello",
		},
		Sources: []attest.Source{{Name: "v1.2.3.zip", SHA256: attest.SHA256(content), Size: int64(len(content)), URLs: []string{}}},
	}}
	return backend.GolangConfig{Go: goCommand(t), Proxy: "file://" + p.dir, SumDB: "off"}, job
}

// goCommand is the go that runs the tests.
func goCommand(t *testing.T) string {
	t.Helper()
	exe, err := exec.LookPath("go")
	testkit.Check(t, err)
	return exe
}

func right(sum string) string { return sum }

func TestAGoModuleIsBuiltFromInputsThatTheReportNames(t *testing.T) {
	t.Parallel()
	cfg, job := golangJob(t, right)
	s := newFixture(t)
	cfg.Cache = s.warmCache("linux/amd64")
	report := s.built(backend.Golang(cfg), job)
	if len(report.Artifacts) != 1 || report.Artifacts[0].Name != "hello" || report.Artifacts[0].Kind != packaging.Executable {
		t.Errorf("artifacts: %v", report.Artifacts)
	}
	if !strings.HasPrefix(report.Environment["go"], "go1.") {
		t.Errorf("environment does not name the toolchain: %v", report.Environment)
	}
	var zips []string
	for _, in := range report.Inputs {
		if strings.HasPrefix(in.Sum, "h1:") {
			zips = append(zips, in.Name)
		}
	}
	if diff := cmp.Diff([]string{"example.org/dep/@v/v1.0.0.zip", "example.org/hello/@v/v1.2.3.zip"}, zips); diff != "" {
		t.Errorf("modules in the input manifest (-want +got):\n%s", diff)
	}
}

func TestAGoModuleIsRequestedUnderItsOwnNameAndVersion(t *testing.T) {
	t.Parallel()
	cfg, good := golangJob(t, right)
	for _, c := range []struct{ module, packages, source, version, architecture, goarch, what string }{
		{"github.com/rogpeppe/go-internal", "/cmd/txtar-x", "txtar-x", "v1.16.0", "amd64", "", ""},
		{"github.com/rogpeppe/go-internal", "/cmd/txtar-x", "go-internal", "1.16.0", "amd64", "amd64", ""},
		{"mvdan.cc/gofumpt", "", "mvdan.cc/gofumpt", "1.16.0", "aarch64", "arm64", ""},
		{"example.org/tool/v2", "", "tool", "2.0.0", "i686", "386", ""},
		{"example.org/tool/v2", "/cmd/a /cmd/b", "b", "2.0.0", "amd64", "", ""},
		{"example.org/tool", "", "tool", "1.0.0", "all", "amd64", ""},
		{"example.org/tool", "", "hello-world", "1.0.0", "amd64", "", "source hello-world"},
		{"example.org/tool/v2", "", "v2", "2.0.0", "amd64", "", "source v2"},
		{"example.org/tool", "", "tool", "1.0.1", "amd64", "", "version 1.0.1"},
		{"example.org/tool", "", "tool", "1.0.0", "arm64", "amd64", "architecture arm64"},
		{"example.org/tool", "", "tool", "1.0.0", "armel", "amd64", "architecture armel"},
		{"example.org/tool", "", "tool", "1.0.0", "mipsel", "amd64", "architecture mipsel"},
		{"example.org/tool", "", "tool", "1.0.0", "mips64le", "amd64", "architecture mips64le"},
		{"example.org/tool", "", "tool", "1.0.0", "ppc64", "amd64", "architecture ppc64"},
		{"example.org/tool", "", "tool", "1.0.0", "m68k", "amd64", "architecture m68k"},
		{"example.org/tool", "", "tool", "1.0.0", "armel", "arm", ""},
		{"example.org/tool", "", "tool", "1.0.0", "mipsel", "mipsle", ""},
		{"example.org/tool", "", "tool", "1.0.0", "mips64el", "mips64le", ""},
		{"example.org/tool", "", "tool", "1.0.0", "ppc64", "ppc64", ""},
	} {
		version := map[bool]string{true: "v2.0.0", false: "v1.0.0"}[strings.HasSuffix(c.module, "/v2")]
		if strings.HasSuffix(c.version, "1.16.0") {
			version = "v1.16.0"
		}
		job := good
		job.Source, job.Version, job.Architecture = c.source, c.version, c.architecture
		job.Recipe.Parameters = map[string]string{
			"module": c.module, "version": version, "packages": c.module + strings.ReplaceAll(c.packages, " ", " "+c.module),
		}
		if c.goarch != "" {
			job.Recipe.Parameters["goarch"] = c.goarch
		}
		err := backend.Golang(cfg).Check(job)
		if c.what == "" {
			if err != nil {
				t.Errorf("%v: %v", c, err)
			}
			continue
		}
		wantContradiction(t, err, c.what)
	}
}

func TestGoRecipesAreReadStrictly(t *testing.T) {
	t.Parallel()
	cfg, good := golangJob(t, right)
	b := backend.Golang(cfg)
	if err := b.Check(good); err != nil {
		t.Fatalf("the good recipe: %v", err)
	}
	for name, change := range map[string]func(p map[string]string){
		"a flag as a package":         func(p map[string]string) { p["packages"] = "-toolexec=/bin/sh" },
		"a package of another module": func(p map[string]string) { p["packages"] = "example.org/dep" },
		"a query as a version":        func(p map[string]string) { p["version"] = "v1" },
		"linker flags":                func(p map[string]string) { p["ldflags"] = "-X main.v=1" },
		"no module":                   func(p map[string]string) { delete(p, "module") },
		"unknown names":               func(p map[string]string) { p["names"] = "short" },
		"a list with two spaces":      func(p map[string]string) { p["packages"] += "  example.org/hello" },
	} {
		job := good
		job.Recipe.Parameters = map[string]string{}
		maps.Copy(job.Recipe.Parameters, good.Recipe.Parameters)
		change(job.Recipe.Parameters)
		if got := backend.OutcomeOf(b.Check(job)); got != attest.BuildFailed {
			t.Errorf("%s: got %s", name, got)
		}
	}
	strange := good
	strange.Architecture = "pdp11"
	if got := backend.OutcomeOf(b.Check(strange)); got != attest.BuildFailed {
		t.Errorf("unknown architecture: got %s", got)
	}
}

func TestGoModulesAreAskedForThroughTheRebuildersProxy(t *testing.T) {
	var asked atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Store(r.Host == "modules.invalid:443" && r.Header.Get("Proxy-Authorization") != "")
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	t.Setenv("HTTPS_PROXY", "http://gamma:open-sesame@"+server.Listener.Addr().String())
	cfg, job := golangJob(t, right)
	cfg.Proxy = "https://modules.invalid"
	s := newFixture(t)
	report := s.run(backend.Golang(cfg), job)
	wantOutcome(t, report, attest.FetchFailed, "Forbidden")
	if !asked.Load() || strings.Contains(report.Err.Error()+s.log.String(), "open-sesame") {
		t.Errorf("the proxy was asked: %v; the error is %v", asked.Load(), report.Err)
	}
}
