package gomodules

import (
	"fmt"
	"io/fs"
	"maps"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

const (
	mainGo  = "package main\nfunc main() {}\n"
	cgoMain = "package main\nimport \"C\"\nfunc main() {}\n"
	goMod   = "module example.org/hello/v2\ngo 1.22\n"
)

type files = map[string]string

// treeOf returns the files, with goMod unless they have a go.mod.
func treeOf(some files) fstest.MapFS {
	all, tree := files{"go.mod": goMod}, fstest.MapFS{}
	maps.Copy(all, some)
	for name, content := range all {
		tree[name] = &fstest.MapFile{Data: []byte(content)}
	}
	return tree
}

func TestProgramsAreThoseThatUsersExpect(t *testing.T) {
	for name, c := range map[string]struct {
		files    files
		packages []string
		want     []Program
	}{
		"the top and cmd": {files: files{
			"main.go": mainGo, "cmd/a/main.go": mainGo, "cmd/build/main.go": mainGo, "cmd/a/lib/lib.go": "package lib",
			"cmd/internal/b/main.go": mainGo, "cmd/a/testdata/main.go": mainGo, "cmd/_old/main.go": mainGo, "maketables/main.go": mainGo,
			"cmd/other/go.mod": "module other", "cmd/other/main.go": mainGo,
		}, want: []Program{{".", "hello"}, {"cmd/a", "a"}, {"cmd/build", "build"}}},
		"elsewhere, if there are none": {
			files: files{"lib.go": "package hello", "protoc-gen-x/main.go": mainGo, "examples/a/main.go": mainGo, "tools/b/main.go": mainGo},
			want:  []Program{{"protoc-gen-x", "protoc-gen-x"}},
		},
		"a library with a generator and a wrong replace": {files: files{
			"go.mod": goMod + "require example.org/a v1.0.0\nreplace example.org/a => ../a\n",
			"lib.go": "package hello", "gen.go": "//go:build ignore\n\n" + mainGo, "internal/x/main.go": mainGo, "x/main_test.go": mainGo,
		}},
		"cgo is optional": {
			files: files{"c.go": cgoMain, "pure.go": "//go:build !cgo && go1.21\n\n" + mainGo},
			want:  []Program{{".", "hello"}},
		},
		"listed": {files: files{"main.go": mainGo, "tools/b/main.go": mainGo}, packages: []string{"./tools/b/"}, want: []Program{{"tools/b", "b"}}},
	} {
		m, err := Read(treeOf(c.files), Options{Packages: c.packages})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if diff := cmp.Diff(c.want, m.Programs); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestWhatCannotBeBuiltIsRefusedWithItsCause(t *testing.T) {
	const requires = goMod + "require example.org/a v1.0.0\n"
	for want, c := range map[string]struct {
		files   files
		options Options
	}{
		`go.sum has no line for "example.org/a@v1.0.0"`: {files: files{"go.mod": requires}},
		`replaced by "../a", which is outside`:          {files: files{"go.mod": requires + "replace example.org/a => ../a"}},
		`replaced by "/src/a", which is outside`:        {files: files{"go.mod": requires + "replace example.org/a v1.0.0 => /src/a"}},
		`go.work uses "../b", which is outside`:         {files: files{"go.work": "go 1.22\nuse .\nuse ../b"}},
		`go.work uses "./b": open b/go.mod`:             {files: files{"go.work": "go 1.22\nuse ./b"}},
		"second sum for example.org/a":                  {files: files{"go.sum": "example.org/a v1.0.0 h1:a\nexample.org/a v1.0.0 h1:b"}},
		"program c requires cgo":                        {files: files{"cmd/c/main.go": cgoMain}},
		"are both called hello":                         {files: files{"cmd/hello/main.go": mainGo}},
		"has a name that go does not allow":             {files: files{"cmd/a b/main.go": mainGo}},
		"go.mod:3: unknown directive":                   {files: files{"go.mod": goMod + "fly high"}},
		`"go1.23.1-custom" is not a release`:            {files: files{"go.mod": goMod + "toolchain go1.23.1-custom"}},
		`"go1.20.1" is not a release`:                   {options: Options{Toolchain: "go1.20.1"}},
		"but the module requires go 1.22":               {options: Options{Toolchain: "go1.21.5"}},
		"directory lib has no main package":             {options: Options{Packages: []string{"lib"}}},
		`"../x" is not a directory of the repository`:   {options: Options{Packages: []string{"../x"}}},
		`"linux/$(id)" is not GOOS/GOARCH`:              {options: Options{Platforms: []string{"linux/$(id)"}}},
	} {
		tree := treeOf(c.files)
		tree["main.go"] = &fstest.MapFile{Data: []byte(mainGo)}
		if _, err := Read(tree, c.options); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestLinksCannotMultiplyWhatIsRead(t *testing.T) {
	large := func(start string, size int) string { return start + strings.Repeat(" ", size) }
	for want, c := range map[string]struct {
		files files
		uses  int
	}{
		"more than 256 use lines":                  {nil, maxUses + 1},
		"go.mod and go.work files are larger than": {files{"go.mod": large(goMod, maxModBytes/8)}, 8},
		"go.sum files are larger than":             {files{"go.sum": large("", MaxSumBytes/64)}, 64},
	} {
		tree, work := treeOf(c.files), []byte("go 1.22\n")
		for i := range c.uses {
			work = fmt.Appendf(work, "use ./m%d\n", i)
			for _, name := range []string{"go.mod", "go.sum"} {
				tree[fmt.Sprintf("m%d/%s", i, name)] = &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte("../" + name)}
			}
		}
		tree["go.work"] = &fstest.MapFile{Data: work}
		if _, err := ReadRequirements(tree, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestOnlyTheBeginningOfASourceFileIsRead(t *testing.T) {
	tree := treeOf(files{"data": mainGo + strings.Repeat(" ", 4*maxHeader)})
	tree["main.go"] = &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte("data")}
	s := newScanner(tree)
	s.budget.limit = maxHeader
	if kind, err := s.kindOf("."); kind != pureProgram || err != nil {
		t.Errorf("got kind %v, %v", kind, err)
	}
	if _, err := s.kindOf("."); err == nil {
		t.Error("more than the limit was read")
	}
}

func TestPublisherCannotChooseAnotherToolchain(t *testing.T) {
	for _, c := range []struct {
		lines, option, want string
		accepted, refused   []string
	}{
		{lines: "", want: defaultToolchain},
		{lines: "go 1.13", want: defaultToolchain, accepted: []string{"go1.99.1"}, refused: []string{"go1.21.0", "go1.99rc1", "go1.99", ""}},
		{lines: "go 1.22\ntoolchain default", want: defaultToolchain},
		{lines: "go 1.98", want: "go1.98.0", accepted: []string{"go1.98.1"}, refused: []string{defaultToolchain}},
		{lines: "go 1.98rc1", want: "go1.98rc1"},
		{lines: "go 1.22\ntoolchain go1.23.4", want: "go1.23.4", refused: []string{"go1.23.5", defaultToolchain}},
		{lines: "go 1.24.1\ntoolchain go1.23.4", want: "go1.24.1", refused: []string{"go1.23.4"}},
		{lines: "go 1.24.1", option: "go1.24.1", want: "go1.24.1", refused: []string{defaultToolchain}},
	} {
		m, err := ReadRequirements(treeOf(files{"go.mod": "module a\n" + c.lines}), Options{Toolchain: c.option})
		if err != nil {
			t.Fatalf("%q: %v", c.lines, err)
		}
		if got := m.Toolchain(); got != c.want {
			t.Errorf("%q: got %s, want %s", c.lines, got, c.want)
		}
		for _, pinned := range append(c.accepted, c.want) {
			if err := m.CheckToolchain(pinned); err != nil {
				t.Errorf("%q: %v", c.lines, err)
			}
		}
		for _, pinned := range c.refused {
			if m.CheckToolchain(pinned) == nil {
				t.Errorf("%q: toolchain %q is accepted", c.lines, pinned)
			}
		}
	}
}

func TestOnlyWhatABuildCanUseIsDownloaded(t *testing.T) {
	const (
		requires = "require example.org/A v1.0.0\n"
		sums     = "example.org/A v1.0.0 h1:a\nexample.org/A v1.0.0/go.mod h1:b\nexample.org/t v1.0.0 h1:c\n../x v1.0.0 h1:d\n"
		mod, zip = "example.org/!a/@v/v1.0.0.mod", "example.org/!a/@v/v1.0.0.zip"
		other    = "example.org/t/@v/v1.0.0.zip"
	)
	for name, c := range map[string]struct {
		files files
		want  []string
	}{
		"required":       {files{"go.mod": goMod + requires, "go.sum": sums}, []string{mod, zip}},
		"before Go 1.17": {files{"go.mod": "module a\ngo 1.16\n" + requires, "go.sum": sums}, []string{mod, zip, other}},
		"replaced":       {files{"go.mod": goMod + requires + "replace example.org/A => example.org/t v1.0.0", "go.sum": sums}, []string{mod, other}},
		"in the tree":    {files{"go.mod": goMod + requires + "replace example.org/A => ./a\nreplace example.org/unused => ../b"}, nil},
		"vendored":       {files{"go.mod": goMod + requires + "replace example.org/A => ../a", "go.sum": sums, "vendor/modules.txt": ""}, nil},
		"workspace": {
			files{"go.work": "go 1.22\nuse (\n.\n./b\n)", "b/go.mod": "module b\ngo 1.22\n" + requires, "b/go.sum": sums, "vendor/modules.txt": ""},
			[]string{mod, zip},
		},
	} {
		m, err := ReadRequirements(treeOf(c.files), Options{})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var got []string
		for _, f := range m.dependencies {
			got = append(got, f.Name())
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// What Read returns becomes paths, URLs and words of a shell script.
func FuzzRead(f *testing.F) {
	f.Add(goMod+"toolchain go1.23.4\nrequire a.b/c v1.0.0\nreplace a.b/d => ./d", "a.b/c v1.0.0 h1:x\n", "", mainGo)
	f.Add(goMod, "", "go 1.22\nuse .\nreplace a.b/c => a.b/d v1.0.0", cgoMain)
	f.Fuzz(func(t *testing.T, mod, sum, work, source string) {
		tree := treeOf(files{"go.mod": mod, "go.sum": sum, "go.work": work, "main.go": source})
		if work == "" {
			delete(tree, "go.work")
		}
		m, err := Read(tree, Options{})
		if err != nil || len(m.Programs) == 0 {
			return
		}
		if err := m.CheckToolchain(m.Toolchain()); err != nil {
			t.Error(err)
		}
		if name := m.Programs[0].Name; strings.ContainsAny(name, " \n/:*$'\"") {
			t.Errorf("program %q", name)
		}
		for _, d := range m.dependencies {
			if !fs.ValidPath(d.Name()) {
				t.Errorf("dependency %q", d.Name())
			}
		}
	})
}
