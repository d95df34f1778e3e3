//go:build e2e

package backend_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestE2EAParentModuleIsAnInputOnlyIfItIsPartOfTheBuild(t *testing.T) {
	t.Parallel()
	const (
		modSum  = "example.org/mono VERSION/go.mod h1:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n"
		zipSum  = "example.org/mono VERSION SUM\n"
		require = "\nrequire example.org/mono VERSION\n"
		own     = "func main() { println(1) }\n"
		parents = "import \"example.org/mono\"\n\nfunc main() { println(mono.Word) }\n"
	)
	s := newFixture(t)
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

// nestedJob is a program in a module below example.org/mono, which go looks into too. go.mod, go.sum and code are the nested
// module's, with SUM for the sum of the one above it.
func nestedJob(t *testing.T, version, goMod, goSum, code string) (backend.GolangConfig, backend.Job) {
	t.Helper()
	const mod = "example.org/mono/hello"
	p := proxy{t, sandboxtest.Dir(t)}
	_, sum := p.add("example.org/mono", version, map[string]string{"go.mod": "module example.org/mono\n\ngo 1.21\n", "lib.go": "package mono\n\nconst Word = \"mono\"\n"})
	content, _ := p.add(mod, version, map[string]string{
		"go.mod": "module " + mod + "\n\ngo 1.21\n" + goMod, "go.sum": strings.ReplaceAll(goSum, "SUM", sum), "main.go": "package main\n\n" + code,
	})
	job := backend.Job{Source: mod, Version: version, Architecture: "x86_64", Recipe: attest.Recipe{
		Backend:    "golang",
		Parameters: map[string]string{"module": mod, "version": version, "packages": mod},
		Sources:    []attest.Source{{Name: version + ".zip", SHA256: attest.SHA256(content), Size: int64(len(content)), URLs: []string{}}},
	}}
	return backend.GolangConfig{Go: goCommand(t), Proxy: "file://" + p.dir, SumDB: "off"}, job
}

// The long tests compare builds that compile everything, with a cache and without one.
func TestE2EAGoModuleBuildsEquallyOnTwoAgents(t *testing.T) {
	t.Parallel()
	a, job := golangJob(t, right)
	b := a
	one := newFixture(t)
	two := separateSite(t)
	a.Cache = one.warmCache("linux/amd64")
	b.Cache = two.warmCache("linux/amd64")
	first := one.built(backend.Golang(a), job)
	second := two.built(backend.Golang(b), job)
	if diff := cmp.Diff(first.Artifacts, second.Artifacts); diff != "" {
		t.Errorf("two agents differ:\n%s", diff)
	}
	if diff := cmp.Diff(first.Inputs, second.Inputs); diff != "" {
		t.Errorf("input manifests differ:\n%s", diff)
	}
	// The same agent again, in another slot, with what the first build left in the cache.
	if again := one.built(backend.Golang(a), job); cmp.Diff(first.Artifacts, again.Artifacts) != "" {
		t.Error("a warm cache changes the artifact")
	}
}

func TestE2EAModuleThatIsNotTheRecipesIsFetchFailed(t *testing.T) {
	t.Parallel()
	cfg, job := golangJob(t, right)
	s := newFixture(t)
	changed := job
	changed.Recipe.Sources = []attest.Source{job.Recipe.Sources[0]}
	changed.Recipe.Sources[0].SHA256[0] ^= 1
	wantOutcome(t, s.run(backend.Golang(cfg), changed), attest.FetchFailed, "not the recipe's")

	cfg.Proxy = "file://" + sandboxtest.Dir(t) // holds nothing
	wantOutcome(t, s.run(backend.Golang(cfg), job), attest.FetchFailed, "go found no modules")
}

func TestE2EADependencyMustMatchTheModulesGoSum(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	cfg, job := golangJob(t, func(string) string { return "h1:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=" })
	wantOutcome(t, s.run(backend.Golang(cfg), job), attest.FetchFailed, "but go.sum has")
	cfg, job = golangJob(t, func(string) string { return "" })
	wantOutcome(t, s.run(backend.Golang(cfg), job), attest.BuildFailed, "does not pin example.org/dep")
}
