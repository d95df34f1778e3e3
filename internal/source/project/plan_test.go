package project_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/pure/savedtext/savedtexttest"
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

func TestOnlyLocksThatNeedRules3AskForThem(t *testing.T) {
	t.Parallel()
	for resolved, want := range map[string]project.Rules{
		"https://registry.npmjs.org/a/-/a-1.0.0.tgz": project.Rules2,
		"https://example.org/a.tgz":                  project.Rules3,
		"file:a.tgz":                                 project.Rules3,
	} {
		r := gitsourcetest.New(t, files{
			project.FileName: "name: hello\ncommand: npm ci\noutputs: [a]\nlocks: [package-lock.json]",
			"package-lock.json": `{"lockfileVersion": 3, "packages": {"node_modules/a":
				{"version": "1.0.0", "resolved": "` + resolved + `", "integrity": "sha1-qUqP5cyxm6YcTAhz05Hph5gvu9M="}}}`,
		})
		r.Tag("v1.2")
		src, err := gitsource.Fetch(t.Context(), gitsource.Target{Dir: r.Dir, Tag: "v1.2"}, t.TempDir(), gitsource.Options{})
		testkit.Check(t, err)
		plan, err := project.NewPlan(t.Context(), src, project.Options{})
		testkit.Check(t, err, src.Close())
		if got := project.RulesOf(plan.Recipe); got != want {
			t.Errorf("%s: got rules %v, want %v", resolved, got, want)
		}
	}
}

func TestABuildFileIsReadInEverySavedFormAndAsksForRules4OnlyIfNeeded(t *testing.T) {
	t.Parallel()
	readByRules2 := []string{"plain", "byte-order mark", "CRLF", "mixed line ends", "no final line end", "blank lines after it"}
	for form, saved := range savedtexttest.Forms("# How to build.\nname: sesame\nhistory: false\n") {
		r := gitsourcetest.New(t, files{project.FileName: string(saved)})
		r.Tag("v1.2")
		src, err := gitsource.Fetch(t.Context(), gitsource.Target{Dir: r.Dir, Tag: "v1.2"}, t.TempDir(), gitsource.Options{Select: project.Selector(0, "")})
		testkit.Check(t, err)
		plan, err := project.NewPlan(t.Context(), src, project.Options{})
		testkit.Check(t, err, src.Close())
		if plan.Source != "sesame" {
			t.Errorf("%s: the source is %q", form, plan.Source)
		}
		want := project.Rules4
		if slices.Contains(readByRules2, form) {
			want = project.Rules2
		}
		if got := project.RulesOf(plan.Recipe); got != want {
			t.Errorf("%s: got rules %v, want %v", form, got, want)
		}
	}
}

func TestRules3StillRefuseABuildFileInUTF16(t *testing.T) {
	t.Parallel()
	tree := fstest.MapFS{project.FileName: {Data: savedtexttest.PowerShell("name: sesame\n")}}
	if _, err := project.Read(t.Context(), tree, project.Rules3); err == nil {
		t.Error("the file was read")
	}
}
