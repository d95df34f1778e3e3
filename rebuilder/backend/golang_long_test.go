//go:build long

package backend_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestLongAParentModuleIsAnInputOnlyIfItIsPartOfTheBuild(t *testing.T) {
	t.Parallel()
	const (
		modSum  = "example.org/mono VERSION/go.mod h1:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n"
		zipSum  = "example.org/mono VERSION SUM\n"
		require = "\nrequire example.org/mono VERSION\n"
		own     = "func main() { println(1) }\n"
		parents = "import \"example.org/mono\"\n\nfunc main() { println(mono.Word) }\n"
	)
	s := newSite(t)
	cache := s.warmCache("linux/amd64")
	// A version for each, since go's cache takes it that the content of a version never changes.
	for version, c := range map[string]struct {
		goMod, goSum, code string
		parent             []string // files of the module above that are inputs
	}{
		"v1.0.0": {"", "", own, nil},
		"v1.0.1": {require, modSum + zipSum, parents, []string{".info", ".mod", ".zip"}},
		"v1.0.2": {require, modSum, own, []string{".info"}},
	} {
		at := func(s string) string { return strings.ReplaceAll(s, "VERSION", version) }
		cfg, job := nestedJob(t, version, at(c.goMod), at(c.goSum), c.code)
		cfg.Cache = cache
		var got []string
		for _, in := range s.built(backend.Golang(cfg), job).Inputs {
			if end, ok := strings.CutPrefix(in.Name, "example.org/mono/@v/"+version); ok {
				got = append(got, end)
			}
		}
		if diff := cmp.Diff(c.parent, got); diff != "" {
			t.Errorf("%+v: inputs of the parent module (-want +got):\n%s", c, diff)
		}
	}
	cfg, job := nestedJob(t, "v1.0.3", "\nrequire example.org/mono v1.0.3\n", "", parents)
	cfg.Cache = cache
	wantOutcome(t, s.run(backend.Golang(cfg), job), attest.BuildFailed, "status 1")
}

func TestLongEachVersionOfAGoProgramCanHaveAFileNameOfItsOwn(t *testing.T) {
	t.Parallel()
	cfg, job := golangJob(t, right)
	s := newSite(t)
	cfg.Cache = s.warmCache("linux/amd64", "windows/arm64")
	for _, c := range []struct{ goos, architecture, want string }{
		{"", "x86_64", "hello_v1.2.3_linux_amd64"},
		{"windows", "aarch64", "hello_v1.2.3_windows_arm64.exe"},
	} {
		job.Architecture = c.architecture
		job.Recipe.Parameters["names"] = "versioned"
		if c.goos != "" {
			job.Recipe.Parameters["goos"] = c.goos
		}
		if got := s.built(backend.Golang(cfg), job).Artifacts; len(got) != 1 || got[0].Name != c.want || got[0].Kind != packaging.Executable {
			t.Errorf("got %v, want %s", got, c.want)
		}
	}
}
