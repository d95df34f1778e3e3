package backend_test

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// tagged is a release as a publisher requests it, with the files that it uploads.
type tagged struct {
	plan    *project.Plan
	uploads string
}

func planOf(t *testing.T, r *gitsourcetest.Repository, tag string, o project.Options) tagged {
	t.Helper()
	return planOfTarget(t, gitsource.Target{Dir: r.Dir, Tag: tag}, o)
}

func planOfTarget(t *testing.T, target gitsource.Target, o project.Options) tagged {
	t.Helper()
	dir := t.TempDir()
	src, err := gitsource.Fetch(t.Context(), target, dir, gitsource.Options{Select: project.Selector(target.Subdirectory)})
	testkit.Check(t, err)
	defer src.Close()
	o.Architecture = runtime.GOARCH
	plan, err := project.NewPlan(t.Context(), src, o)
	testkit.Check(t, err)
	return tagged{plan, dir}
}

// hello is the release hello 1.2 of a repository with these files.
func hello(t *testing.T, files map[string]string) tagged {
	t.Helper()
	r := gitsourcetest.New(t, files)
	r.Tag("v1.2")
	return planOf(t, r, "v1.2", project.Options{Source: "hello"})
}

func (g tagged) job() backend.Job {
	p := g.plan
	recipe := attest.Recipe{Backend: p.Recipe.Backend, Parameters: maps.Clone(p.Recipe.Parameters), Sources: slices.Clone(p.Recipe.Sources)}
	return backend.Job{Source: p.Source, Version: p.Version, Architecture: p.Architecture, Recipe: recipe}
}

func (g tagged) backend() backend.Backend {
	return backend.Git(backend.GitConfig{Fetcher: backend.Fetcher{Open: func(_ context.Context, s attest.Source) (io.ReadCloser, error) {
		f, err := os.Open(filepath.Join(g.uploads, s.Name))
		if err != nil {
			return nil, bus.Errorf(bus.KindNotFound, "no such file")
		}
		return f, nil
	}}})
}

// wantRefusal checks that a report is final, and tells the publisher the cause.
func wantRefusal(t *testing.T, report backend.Report, cause string) {
	t.Helper()
	if report.Outcome != attest.BuildFailed || !strings.Contains(report.Environment[attest.EnvironmentFound], cause) {
		t.Errorf("%s: %v, stated as %q; want build-failed because of …%s…", report.Outcome, report.Err, report.Environment[attest.EnvironmentFound], cause)
	}
}

// withInput is a release whose build file has an input, and a command that writes what it sees.
func withInput(t *testing.T) (*gitsourcetest.Repository, tagged) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "data") }))
	t.Cleanup(server.Close)
	r := gitsourcetest.New(t, map[string]string{project.FileName: `name: hello
command: |
  mkdir dist && touch dist/.gitignore
  echo "$REPROSIGN_NAME $REPROSIGN_TAG $(git describe --dirty) $SOURCE_DATE_EPOCH $(cat "$REPROSIGN_INPUTS/data.bin")" >seen
  ln -s ../seen "dist/hello-$REPROSIGN_VERSION.txt"
outputs: [dist/*, dist/hello-$REPROSIGN_VERSION.txt]
inputs:
  - url: ` + server.URL + `/data.bin
    sha256: ` + attest.SHA256([]byte("data")).String()})
	r.Tag("v1.2")
	return r, planOf(t, r, "v1.2", project.Options{})
}

func TestACommandSeesTheTagAndItsInputs(t *testing.T) {
	t.Parallel()
	r, g := withInput(t)
	report := newFixture(t).built(g.backend(), g.job())
	want := "hello v1.2 v1.2 " + r.Git("log", "-1", "--format=%ct") + " data\n"
	if a := report.Artifacts; len(a) != 1 || a[0].Name != "hello-1.2.txt" || a[0].SHA256 != attest.SHA256([]byte(want)) {
		t.Errorf("built %v, want one file with %q", a, want)
	}
}

func TestAnInputWithAQueryMayBeUploaded(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "data") }))
	digest := attest.SHA256([]byte("data"))
	g := hello(t, map[string]string{project.FileName: `command: cp "$REPROSIGN_INPUTS/data.bin" hello-1.2.txt
outputs: [hello-1.2.txt]
inputs: [{url: '` + server.URL + `/data.bin?token=hush', sha256: ` + digest.String() + `}]`})
	server.Close()
	testkit.Check(t, os.WriteFile(filepath.Join(g.uploads, "data.bin"), []byte("data"), 0o600))
	job := g.job()
	for i := range job.Recipe.Sources {
		job.Recipe.Sources[i].URLs = nil
	}
	if a := newFixture(t).built(g.backend(), job).Artifacts; len(a) != 1 || a[0].SHA256 != digest {
		t.Errorf("built %v, want a copy of the input", a)
	}
}

func TestAFailureReportRepeatsNoPassword(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{"README": ""})
	job := g.job()
	job.Recipe.Parameters["https://ann:hush@example.org/"] = "unknown"
	wantRefusal(t, newFixture(t).run(g.backend(), job), "https://SECRET@example.org/")
}

func TestThePublisherCannotDepartFromTheTree(t *testing.T) {
	t.Parallel()
	_, g := withInput(t)
	at := slices.IndexFunc(g.plan.Recipe.Sources, func(s attest.Source) bool { return s.Name == "data.bin" })
	pack, keys := 1-at, make([]policy.TagKey, 1)
	for cause, change := range map[string]func(*backend.Job){
		"source hello":                        func(j *backend.Job) { j.Source = "other" },
		"1.3":                                 func(j *backend.Job) { j.Version = "1.3" },
		"v1.4":                                func(j *backend.Job) { j.Version, j.Recipe.Parameters["tag"] = "1.4", "v1.4" },
		"no source is named":                  func(j *backend.Job) { j.Recipe.Parameters["commit"] = strings.Repeat("a", 40) },
		`unknown parameter "command"`:         func(j *backend.Job) { j.Recipe.Parameters["command"] = "true" },
		"image is not the image":              func(j *backend.Job) { j.Recipe.Parameters["image"] = "example.org/a@sha256:" + strings.Repeat("a", 64) },
		"not built with Go":                   func(j *backend.Job) { j.Recipe.Parameters["go"] = "go1.26.0" },
		"does not have the input data.bin":    func(j *backend.Job) { j.Recipe.Sources = slices.Delete(j.Recipe.Sources, at, at+1) },
		"data.bin with the URL and SHA-256":   func(j *backend.Job) { j.Recipe.Sources[at].SHA256[0] ^= 1 },
		"the input data.bin with the URL and": func(j *backend.Job) { j.Recipe.Sources[at].URLs = nil },
		"has the input more": func(j *backend.Job) {
			j.Recipe.Sources = append(j.Recipe.Sources, attest.Source{Name: "more", SHA256: attest.SHA256(nil)})
		},
		"has a URL":       func(j *backend.Job) { j.Recipe.Sources[pack].URLs = j.Recipe.Sources[at].URLs },
		"data.bin has 42": func(j *backend.Job) { j.Recipe.Sources[at].Size = project.MaxInput + 1 },
		"the packs have more than": func(j *backend.Job) {
			more := attest.Source{Name: gitsource.PackName(strings.Repeat("f", 40)), SHA256: attest.SHA256(nil), Size: gitsource.MaxBytes}
			j.Recipe.Sources = append(j.Recipe.Sources, more)
		},
		"another source":     func(j *backend.Job) { j.TagKeys, j.Recipe.Parameters["tag"] = keys, "sdk/v1.2" },
		"spells the version": func(j *backend.Job) { j.TagKeys, j.Version = keys, "1.2.0" },
		"with the packages":  func(j *backend.Job) { j.TagKeys, j.Archives = keys, []policy.Archive{{Format: policy.IndexApt}} },
	} {
		job := g.job()
		change(&job)
		wantRefusal(t, newFixture(t).run(g.backend(), job), cause)
	}
}

func TestAPackThatWasNeverUploadedIsNotRetried(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{"README": ""})
	g.uploads = t.TempDir()
	wantRefusal(t, newFixture(t).run(g.backend(), g.job()), "the coordinators do not have it")
}

func TestAHostDoesNotBuildForAnotherArchitecture(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{"README": ""})
	job := g.job()
	for architecture, want := range map[string]bool{runtime.GOARCH: true, "all": true, "m68k": false} {
		job.Architecture = architecture
		if err := g.backend().Check(job); (err == nil) != want || err != nil && backend.OutcomeOf(err) != attest.InfraError {
			t.Errorf("%s: %v", architecture, err)
		}
	}
}
