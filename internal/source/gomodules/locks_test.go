package gomodules

import (
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func lockedTree() files {
	tree := files{"work/go.work": "go 1.23.0\nuse (\n./a\n./b\n)", "work/go.work.sum": "example.org/work v1.0.0/go.mod h1:x\n"}
	for name, dependency := range map[string]string{"nested/go": "nested", "tools/lint": "lint", "work/a/go": "a"} {
		tree[name+".mod"] = "module example.org/m\ngo 1.22\nrequire example.org/" + dependency + " v1.0.0\n"
		tree[name+".sum"] = "example.org/" + dependency + " v1.0.0 h1:x\r\nexample.org/unused v1.0.0 h1:x\r\n"
	}
	tree["work/b/go.mod"] = "module example.org/b\ngo 1.22\nrequire example.org/m v1.0.0\n"
	return tree
}

func TestAnySumsFileCanBeLocked(t *testing.T) {
	for names, want := range map[string]string{
		"nested/go.sum tools/lint.sum":   "lint nested",
		"work/go.work.sum work/a/go.sum": "a work",
		"work/b/go.sum":                  "a work",
	} {
		l, err := ReadLocks(treeOf(lockedTree()), strings.Fields(names))
		testkit.Check(t, err)
		m, err := l.Extend(nil, Options{})
		testkit.Check(t, err)
		var got []string
		for _, f := range m.dependencies {
			got = append(got, path.Base(f.Module.Path))
		}
		if strings.Join(got, " ") != want || m.Toolchain() != defaultToolchain {
			t.Errorf("%s: got %q with %s, want %s", names, got, m.Toolchain(), want)
		}
	}
}

func TestBadLockedSumsAreRefusedWithFileAndLine(t *testing.T) {
	for want, changes := range map[string]files{
		"tools/lint.sum: line 2: expected a module":          {"tools/lint.sum": "\nexample.org/lint v1.0.0\n"},
		"tools/lint.mod: line 3: tools/lint.sum has no line": {"tools/lint.sum": ""},
		"tools/lint.mod requires go1.24.0":                   {"tools/lint.mod": "module m\ngo 1.24"},
		"tools/lint.sum: line 1: example.org/nested@v1.0.0 has a different sum than in nested/go.sum: line 1": {
			"tools/lint.mod": "module m", "tools/lint.sum": "example.org/nested v1.0.0 h1:y",
		},
	} {
		tree := lockedTree()
		maps.Copy(tree, changes)
		l, err := ReadLocks(treeOf(tree), []string{"nested/go.sum", "tools/lint.sum"})
		if err == nil {
			_, err = l.Extend(nil, Options{Toolchain: "go1.23.4"})
		}
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestAMissingModFileIsSaidToBeMissingInTheSource(t *testing.T) {
	const want = `absent/go.sum: the source has no file "absent/go.mod"`
	if _, err := ReadLocks(treeOf(lockedTree()), []string{"absent/go.sum"}); !strings.HasPrefix(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
