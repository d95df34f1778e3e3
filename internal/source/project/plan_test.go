package project_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/savedtext/savedtexttest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAPublisherLearnsAtOnceWhatAgentsWouldRefuse(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "changed") }))
	defer server.Close()
	r := gitsourcetest.New(t, files{project.FileName: "name: hello\ninputs: {url: " + server.URL + "/a, sha256: " + digits + "}"})
	r.Tag("v1.2")
	src, err := gitsource.Fetch(t.Context(), gitsource.Target{Dir: r.Dir, Tag: "v1.2"}, t.TempDir(), gitsource.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	for want, o := range map[string]project.Options{
		`"other" was requested, but found "hello"`:                     {Source: "other"},
		`names version "1.2", not "1.3"`:                               {Version: "1.3"},
		"has the SHA-256 " + attest.SHA256([]byte("changed")).String(): {},
	} {
		_, err := project.NewPlan(t.Context(), src, o)
		wantError(t, err, want)
	}
}

func TestOnlyABuildFileWithoutAnyTextIsWarnedOf(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tree         files
		wantWarnings int
	}{
		"an empty file":     {files{project.FileName: ""}, 1},
		"a byte-order mark": {files{project.FileName: "\ufeff\r\n"}, 1},
		"only a comment":    {files{project.FileName: "# The built-in rules suffice.\n"}, 0},
		"no file":           {files{"README": ""}, 0},
	} {
		r := gitsourcetest.New(t, c.tree)
		r.Tag("v1.2")
		src := testkit.Must(gitsource.Fetch(t.Context(), gitsource.Target{Dir: r.Dir, Tag: "v1.2"}, t.TempDir(), gitsource.Options{}))
		plan := testkit.Must(project.NewPlan(t.Context(), src, project.Options{Source: "hello"}))
		testkit.Check(t, src.Close())
		if got := plan.Warnings(); len(got) != c.wantWarnings {
			t.Errorf("%s: got %q, want %d warnings", name, got, c.wantWarnings)
		}
	}
}

func TestNobodyHasToNameAnArchitecture(t *testing.T) {
	t.Parallel()
	var p policy.Policy
	suite := policy.Suite{Threshold: 2}
	for name, architectures := range map[string][]string{"a": {"all", "arm64", "x86_64", "riscv64"}, "b": {"all", "arm64", "x86_64"}} {
		key := evidencetest.Ed25519Key(t, "rebuilder", name).VerifierKey
		p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{Key: key, Operator: name, Architectures: architectures})
		suite.Rebuilders = append(suite.Rebuilders, key.Name())
	}
	for machine, want := range map[string]string{"amd64": "x86_64", "arm64": "arm64", "riscv64": "arm64", "s390x": "arm64"} {
		if got := project.Architecture(&p, &suite, machine); got != want {
			t.Errorf("on %s: got %s, want %s", machine, got, want)
		}
	}
}

// planOf plans the release of a tag whose build file is text.
func planOf(t *testing.T, text string, o project.Options) *project.Plan {
	t.Helper()
	r := gitsourcetest.New(t, files{project.FileName: text})
	r.Tag("v1.2")
	src := testkit.Must(gitsource.Fetch(t.Context(), gitsource.Target{Dir: r.Dir, Tag: "v1.2"}, t.TempDir(), gitsource.Options{Select: project.Selector("")}))
	plan, err := project.NewPlan(t.Context(), src, o)
	testkit.Check(t, err, src.Close())
	return plan
}

func TestAPlanHasRules5UnlessOthersAreRequested(t *testing.T) {
	t.Parallel()
	for rules, want := range map[project.Rules]string{0: "5", 2: "2"} {
		if got := planOf(t, "history: full", project.Options{Rules: rules}).Recipe.Parameters[project.ParamRules]; got != want {
			t.Errorf("for %v, the recipe has the rules %s, want %s", rules, got, want)
		}
	}
}

func TestASwitchWordInPlaceOfANameIsASlip(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"checksums: no":               "line 1: checksums: no would be used as a name",
		"\nchecksums: False # !":      "line 2: checksums: False would",
		"checksums: 0":                "checksums: 0 would",
		"name: off":                   "name: off would",
		"name: 'off'":                 "",
		`checksums: "no"`:             "",
		"checksums: notes":            "",
		"command: true\noutputs: yes": "",
	} {
		err := planOf(t, text, project.Options{}).CheckSlips()
		if want != "" {
			wantError(t, err, want)
		} else if err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestABuildFileIsReadInEverySavedForm(t *testing.T) {
	t.Parallel()
	for form, saved := range savedtexttest.Forms("# How to build.\nname: sesame\nhistory: false\n") {
		if plan := planOf(t, string(saved), project.Options{}); plan.Source != "sesame" {
			t.Errorf("%s: the source is %q", form, plan.Source)
		}
	}
}
