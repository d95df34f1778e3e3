package docs_test

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

// The types of signed statements are URLs below docs/spec, and evidence keeps them for ever.
func TestStatementsAreSpecifiedWhereTheirTypesPoint(t *testing.T) {
	dir := path.Dir(path.Dir(strings.TrimPrefix(attest.RequestType, "https://github.com/reprosign/reprosign/")))
	page := pages(t)[dir+"/envelope-and-statements.md"]
	declared := regexp.MustCompile(`specBase \+ "(.+)"`)
	types := declared.FindAllStringSubmatch(sourcesWith(t, "package attest\n"), -1)
	if len(types) == 0 {
		t.Fatal("found no type of a statement")
	}
	for _, match := range types {
		if !strings.Contains(page, "`S "+match[1]+"`") {
			t.Errorf("%s does not specify %s", dir, match[1])
		}
	}
}

// Each program's own test compares its example with the code.
func TestThePageOfSettingsHasEveryExampleWithItsPorts(t *testing.T) {
	all := files(t, ".md", ".toml")
	address := regexp.MustCompile(`(?m)^(listen|metrics) = ".*:(\d+)"`)
	for name, example := range all {
		if path.Dir(name) != "deploy/config" {
			continue
		}
		_, rest, linked := strings.Cut(all["docs/reference/settings.md"], name+")")
		if !linked {
			t.Errorf("the page has no link to %s", name)
		}
		row, _, _ := strings.Cut(rest, "\n")
		for _, match := range address.FindAllStringSubmatch(example, -1) {
			if !strings.Contains(row, match[1]+"` "+match[2]) {
				t.Errorf("the row of %s lacks %s", name, match[0])
			}
		}
	}
}

func TestMetricsInTheManualExist(t *testing.T) {
	metric := regexp.MustCompile("`(reprosign_[a-z_]+)(?:\\{[^}]*\\})?`")
	var found [][]string
	for name, text := range pages(t) {
		if name == "docs/reference/metrics.md" || strings.HasPrefix(name, "docs/operate/") {
			found = append(found, metric.FindAllStringSubmatch(text, -1)...)
		}
	}
	if len(found) < 10 {
		t.Fatalf("the manual names %d metrics only", len(found))
	}
	code := sourcesWith(t, `/prometheus"`)
	for _, match := range found {
		name := strings.TrimPrefix(match[1], "reprosign_")
		_, rest, _ := strings.Cut(name, "_") // the part behind a subsystem
		if !strings.Contains(code, `"`+match[1]+`"`) && !strings.Contains(code, `"`+rest+`"`) && !strings.Contains(code, `"`+name+`"`) {
			t.Errorf("no metric %s", match[1])
		}
	}
}

// sourcesWith joins the Go files that contain text, except tests.
func sourcesWith(t *testing.T, text string) string {
	t.Helper()
	var all strings.Builder
	for name, code := range files(t, ".go") {
		if !strings.HasSuffix(name, "_test.go") && strings.Contains(code, text) {
			all.WriteString(code)
		}
	}
	return all.String()
}
