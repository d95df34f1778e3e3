package backend_test

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/gitsource"
	"github.com/reprosign/reprosign/internal/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/project"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// tagged is a release as a publisher requests it, with the files that it uploads.
type tagged struct {
	plan    *project.Plan
	uploads string
}

func planOf(t *testing.T, r *gitsourcetest.Repository, tag string, o project.Options) tagged {
	t.Helper()
	dir := t.TempDir()
	src, err := gitsource.Fetch(t.Context(), gitsource.Target{Dir: r.Dir, Tag: tag}, dir, gitsource.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	o.Architecture = "amd64"
	plan, err := project.NewPlan(t.Context(), src, o)
	if err != nil {
		t.Fatal(err)
	}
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

// members lists a compressed tar archive.
func members(t *testing.T, path string) []*tar.Header {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	var all []*tar.Header
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, h)
	}
}

// wantRefusal checks that a report is final, and tells the publisher the cause.
func wantRefusal(t *testing.T, report backend.Report, cause string) {
	t.Helper()
	if report.Outcome != attest.BuildFailed || !strings.Contains(report.Environment[attest.EnvironmentFound], cause) {
		t.Errorf("%s: %v, stated as %q; want build-failed because of …%s…", report.Outcome, report.Err, report.Environment[attest.EnvironmentFound], cause)
	}
}

func TestEveryRepositoryGivesASourceTarball(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{
		"run": "#!/bin/sh\n", "secret": "", "PKG-INFO": "Name: other\nVersion: 0\n", ".gitattributes": "secret export-ignore\nskipped export-ignore\n",
	})
	lib := gitsourcetest.New(t, map[string]string{"lib.c": ""})
	r.Submodule("lib", lib)
	r.Submodule("skipped", lib)
	r.Tag("v1.2")
	g, s := planOf(t, r, "v1.2", project.Options{Source: "hello"}), newSite(t)
	if report := s.built(g.backend(), g.job()); len(report.Artifacts) != 1 || report.Artifacts[0].Kind != "file" {
		t.Errorf("built %v", report.Artifacts)
	}
	var got []string
	for _, h := range members(t, filepath.Join(s.keep, "hello-1.2.tar.gz")) {
		got = append(got, fmt.Sprintf("%o %s", h.Mode, strings.TrimPrefix(h.Name, "hello-1.2")))
		if when := r.Git("log", "-1", "--format=%ct"); strconv.FormatInt(h.ModTime.Unix(), 10) != when || h.Uid != 0 || h.Uname != "" {
			t.Errorf("%+v, want the time %s and no owner", h, when)
		}
	}
	if want := []string{"755 /", "644 /.gitattributes", "644 /.gitmodules", "755 /lib/", "644 /lib/lib.c", "755 /run"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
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
	report := newSite(t).built(g.backend(), g.job())
	want := "hello v1.2 v1.2 " + r.Git("log", "-1", "--format=%ct") + " data\n"
	if a := report.Artifacts; len(a) != 1 || a[0].Name != "hello-1.2.txt" || a[0].SHA256 != attest.SHA256([]byte(want)) {
		t.Errorf("built %v, want one file with %q", a, want)
	}
}

func TestThePublisherCannotDepartFromTheTree(t *testing.T) {
	t.Parallel()
	_, g := withInput(t)
	at := slices.IndexFunc(g.plan.Recipe.Sources, func(s attest.Source) bool { return s.Name == "data.bin" })
	for cause, change := range map[string]func(*backend.Job){
		"source hello":                        func(j *backend.Job) { j.Source = "other" },
		"1.3":                                 func(j *backend.Job) { j.Version = "1.3" },
		"v1.4":                                func(j *backend.Job) { j.Version, j.Recipe.Parameters["tag"] = "1.4", "v1.4" },
		"no source is named":                  func(j *backend.Job) { j.Recipe.Parameters["commit"] = strings.Repeat("a", 40) },
		`unknown parameter "command"`:         func(j *backend.Job) { j.Recipe.Parameters["command"] = "true" },
		"image is not the one":                func(j *backend.Job) { j.Recipe.Parameters["image"] = "example.org/a@sha256:" + strings.Repeat("a", 64) },
		"not built with Go":                   func(j *backend.Job) { j.Recipe.Parameters["go"] = "go1.26.0" },
		"does not have the input data.bin":    func(j *backend.Job) { j.Recipe.Sources = slices.Delete(j.Recipe.Sources, at, at+1) },
		"data.bin with the URL and SHA-256":   func(j *backend.Job) { j.Recipe.Sources[at].SHA256[0] ^= 1 },
		"the input data.bin with the URL and": func(j *backend.Job) { j.Recipe.Sources[at].URLs = nil },
		"has the input more": func(j *backend.Job) {
			j.Recipe.Sources = append(j.Recipe.Sources, attest.Source{Name: "more", SHA256: attest.SHA256(nil)})
		},
		"is reserved": func(j *backend.Job) {
			j.CheckFileName = func(_, file string) error { return errors.New(file + " is reserved") }
		},
	} {
		job := g.job()
		change(&job)
		wantRefusal(t, newSite(t).run(g.backend(), job), cause)
	}
}

func TestATagMustBeSignedByAKeyOfThePolicy(t *testing.T) {
	t.Parallel()
	maintainer, stranger := gitsourcetest.NewSSHKey(t), gitsourcetest.NewSSHKey(t)
	keys, err := gitsource.ReadKeys(maintainer.Public)
	if err != nil {
		t.Fatal(err)
	}
	r := gitsourcetest.New(t, map[string]string{"README": ""})
	r.SignTag("v1", maintainer)
	r.SignTag("v2", stranger)
	r.Tag("v3")
	for tag, cause := range map[string]string{"v1": "", "v2": stranger.Fingerprint, "v3": "not signed"} {
		g := planOf(t, r, tag, project.Options{Source: "hello"})
		job := g.job()
		job.TagKeys = keys
		if cause == "" {
			newSite(t).built(g.backend(), job)
		} else {
			wantRefusal(t, newSite(t).run(g.backend(), job), cause)
		}
	}
}

func TestABuildThatCannotSucceedEndsWithItsCause(t *testing.T) {
	t.Parallel()
	for cause, file := range map[string]string{
		"matches no file":          "command: touch a\noutputs: [a, b*]",
		"same file name":           "command: mkdir a b; touch a/x b/x\noutputs: ['*/x']",
		"link that leaves":         "command: ln -s /etc/passwd a\noutputs: a",
		`"a/passwd" matches no`:    "command: ln -s /etc a\noutputs: a/passwd",
		"is a directory":           "command: mkdir a\noutputs: a",
		"not a readable regular":   "command: mkfifo a\noutputs: a",
		"replaced its checkout":    "command: cd ..; rm -r source; mkfifo source\noutputs: a",
		"a file of the built-in":   "command: touch hello-1.2.tar.gz\noutputs: hello-*\ntarball: true",
		"ended with status 1":      "command: false; touch a\noutputs: a",
		"tried to use the network": "command: echo No matching distribution found for six; false\noutputs: a",
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			g := hello(t, map[string]string{project.FileName: file})
			wantRefusal(t, newSite(t).run(g.backend(), g.job()), cause)
		})
	}
}

func TestAPackThatWasNeverUploadedIsNotRetried(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{"README": ""})
	g.uploads = t.TempDir()
	wantRefusal(t, newSite(t).run(g.backend(), g.job()), "the coordinators do not have it")
}

func TestWhatTheOperatorCanFixIsAFaultOfTheMachine(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{project.FileName: "command: no-such-program\noutputs: a"})
	for rules, remedy := range map[string]string{project.Rules: "install the program no-such-program", "999": "upgrade reprosign-rebuilder"} {
		job := g.job()
		job.Recipe.Parameters[project.ParamRules] = rules
		report := newSite(t).run(g.backend(), job)
		if got := report.Environment[attest.EnvironmentRemedy]; report.Outcome != attest.InfraError || !strings.HasPrefix(got, remedy) {
			t.Errorf("%s with the remedy %q, want %q", report.Outcome, got, remedy)
		}
	}
}
