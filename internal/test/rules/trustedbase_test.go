package rules_test

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

const trustedBase = "docs/design/trusted-base.md"

// rowOfFiles matches a row of that page: a link to a package, and a cell with the names of files.
var rowOfFiles = regexp.MustCompile(`(?m)^\| \[([^\]]+)\]\(\.\./\.\./[^)]+\) \| ([^|]+) \|`)

func TestTheTrustedBaseListsEveryFileOfTheSigner(t *testing.T) {
	t.Parallel()
	listed := filesOfTrustedBase()
	compiled := filesOfSigner(t)
	for _, file := range compiled {
		if !slices.Contains(listed, file) {
			t.Errorf("the signer has gained %s.go: add `%s` to a row of %s in %s. Choose scope 1 if the file helps to decide whether a release is signed, "+
				"scope 2 if it does so for any other signature, and otherwise scope 3. A new package needs the row\n| [%[3]s](../../%[3]s) | `%[2]s` | What to check. |",
				file, path.Base(file), path.Dir(file), trustedBase)
		}
	}
	for i, file := range listed {
		if !slices.Contains(compiled, file) {
			t.Errorf("%s.go is not part of the signer: remove it from %s", file, trustedBase)
		}
		if slices.Contains(listed[:i], file) {
			t.Errorf("%s.go is listed twice in %s: keep only the first", file, trustedBase)
		}
	}
}

// filesOfTrustedBase returns the paths that the page lists, without .go.
func filesOfTrustedBase() []string {
	page := string(testkit.Must(os.ReadFile(testkit.Path(trustedBase))))
	var files []string
	for _, row := range rowOfFiles.FindAllStringSubmatch(page, -1) {
		for name := range strings.FieldsSeq(row[2]) {
			files = append(files, path.Join(row[1], strings.Trim(name, "`")))
		}
	}
	return files
}

// filesOfSigner returns the paths of this module's files that are compiled into the signer, without .go.
func filesOfSigner(t *testing.T) []string {
	t.Helper()
	const format = `{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}`
	var files []string
	for file := range strings.FieldsSeq(goFor(t, "linux", "list", "-deps", "-f", format, module+"/cmd/reprosign-signer")) {
		if own, isOwn := strings.CutPrefix(file, module+"/"); isOwn {
			files = append(files, strings.TrimSuffix(own, ".go"))
		}
	}
	return files
}
