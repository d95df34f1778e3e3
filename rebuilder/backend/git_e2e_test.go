//go:build e2e

package backend_test

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// members lists a compressed tar archive.
func members(t *testing.T, path string) []*tar.Header {
	t.Helper()
	f, err := os.Open(path)
	testkit.Check(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	testkit.Check(t, err)
	var all []*tar.Header
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return all
		}
		testkit.Check(t, err)
		all = append(all, h)
	}
}

func TestE2EEveryRepositoryGivesASourceTarball(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{
		"run": "#!/bin/sh\n", "secret": "", "PKG-INFO": "Name: other\nVersion: 0\n", ".gitattributes": "secret export-ignore\nskipped export-ignore\n",
	})
	lib := gitsourcetest.New(t, map[string]string{"lib.c": ""})
	r.Submodule("lib", lib)
	r.Submodule("skipped", lib)
	r.Tag("v1.2")
	g, s := planOf(t, r, "v1.2", project.Options{Source: "hello"}), newFixture(t)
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

func TestE2EATagMustBeSignedByAKeyOfThePolicy(t *testing.T) {
	t.Parallel()
	maintainer, stranger := gitsourcetest.NewSSHKey(t), gitsourcetest.NewSSHKey(t)
	keys, err := gitsource.ReadKeys(maintainer.Public)
	testkit.Check(t, err)
	r := gitsourcetest.New(t, map[string]string{"README": ""})
	r.SignTag("v1", maintainer)
	r.SignTag("v2", stranger)
	r.Tag("v3")
	for tag, cause := range map[string]string{"v1": "", "v2": stranger.Fingerprint, "v3": "not signed"} {
		g := planOf(t, r, tag, project.Options{Source: "hello"})
		job := g.job()
		job.TagKeys = keys
		if cause == "" {
			newFixture(t).built(g.backend(), job)
		} else {
			wantRefusal(t, newFixture(t).run(g.backend(), job), cause)
		}
	}
}

func TestE2EABuildThatCannotSucceedEndsWithItsCause(t *testing.T) {
	t.Parallel()
	for cause, file := range map[string]string{
		"matches no file":          "command: touch a\noutputs: [a, b*]",
		"same file name":           "command: mkdir a b; touch a/x b/x\noutputs: ['*/x']",
		"link that leaves":         "command: ln -s /etc/passwd a\noutputs: a",
		`"a/passwd" matches no`:    "command: ln -s /etc a\noutputs: a/passwd",
		"is a directory":           "command: mkdir a\noutputs: a",
		"not a readable regular":   "command: mkfifo a\noutputs: a",
		"replaced its checkout":    "command: cd ..; rm -r source; mkfifo source\noutputs: a",
		"a file that the built-in": "command: touch hello-1.2.tar.gz\noutputs: hello-*\ntarball: true",
		"ended with status 1":      "command: false; touch a\noutputs: a",
		"tried to use the network": "command: echo No matching distribution found for six; false\noutputs: a",
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			g := hello(t, map[string]string{project.FileName: file})
			wantRefusal(t, newFixture(t).run(g.backend(), g.job()), cause)
		})
	}
}

func TestE2EWhatTheOperatorCanFixIsAFaultOfTheMachine(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{project.FileName: "command: no-such-program\noutputs: a"})
	for rules, remedy := range map[string]string{project.NewestRules.String(): "install the program no-such-program", "999": "upgrade reprosign-rebuilder"} {
		job := g.job()
		job.Recipe.Parameters[project.ParamRules] = rules
		report := newFixture(t).run(g.backend(), job)
		if got := report.Environment[attest.EnvironmentRemedy]; report.Outcome != attest.InfraError || !strings.HasPrefix(got, remedy) {
			t.Errorf("%s with the remedy %q, want %q", report.Outcome, got, remedy)
		}
	}
}

func TestE2EAnOutputWithAReservedNameIsRefused(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{"README": ""})
	job := g.job()
	job.CheckFileName = func(_, file string) error { return errors.New(file + " is reserved") }
	wantRefusal(t, newFixture(t).run(g.backend(), job), "is reserved")
}
