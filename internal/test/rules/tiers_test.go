package rules_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// declaredTest is a test function of the module.
type declaredTest struct {
	name, file string
	tag        string // e2e, long or bench; empty if make test compiles the file
}

var declaredTests = sync.OnceValues(func() (tests []declaredTest, err error) {
	function := regexp.MustCompile(`\nfunc (Test\w+)\(\w+ \*testing\.T\)`)
	constraint := regexp.MustCompile(`\A//go:build (e2e|long|bench|image)\b`)
	tree := os.DirFS(testkit.Path())
	err = fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if path == ".git" && entry.IsDir() || path == "demo" { // the demo's state may be another user's
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(tree, path)
		var tag string
		if m := constraint.FindSubmatch(text); m != nil {
			tag = string(m[1])
		}
		for _, m := range function.FindAllSubmatch(text, -1) {
			tests = append(tests, declaredTest{name: string(m[1]), file: path, tag: tag})
		}
		return err
	})
	return tests, err
})

// A tier selects its tests by build tag and by name. No tier would run one for which they disagree.
func TestEveryTestIsNamedForItsTier(t *testing.T) {
	t.Parallel()
	tests, err := declaredTests()
	testkit.Check(t, err)
	prefixes := map[string]string{"e2e": "TestE2E", "long": "TestLong", "bench": "TestBench", "image": "TestImage"}
	for _, test := range tests {
		for tag, prefix := range prefixes {
			if (test.tag == tag) != strings.HasPrefix(test.name, prefix) {
				t.Errorf("%s: %s: names begin with %s in files with the build tag %s, and only there", test.file, test.name, prefix, tag)
			}
		}
	}
}
