// Package docs_test checks the pages against the tree that they describe.
package docs_test

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	fence   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	noise   = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// tree is the repository.
var tree = os.DirFS("..")

// pages returns every Markdown file of the tree by its path, without its blocks of code.
func pages(t *testing.T) map[string]string {
	t.Helper()
	all := files(t, ".md")
	for name, text := range all {
		all[name] = fence.ReplaceAllString(text, "")
	}
	return all
}

// files returns every file of the tree with one of the endings, by its path.
func files(t *testing.T, endings ...string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base := path.Base(name)
		if entry.IsDir() && name != "." && (strings.HasPrefix(base, ".") || base == "testdata" || base == "bin" || name == "site") {
			return fs.SkipDir
		}
		if !slices.Contains(endings, path.Ext(name)) {
			return nil
		}
		data, err := fs.ReadFile(tree, name)
		all[name] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 10 {
		t.Fatalf("found %d files only", len(all))
	}
	return all
}

// anchors are the fragments that a page's headings can be linked by.
func anchors(page string) []string {
	var all []string
	for _, match := range heading.FindAllStringSubmatch(page, -1) {
		text := noise.ReplaceAllString(strings.ToLower(match[1]), "")
		all = append(all, strings.ReplaceAll(text, " ", "-"))
	}
	return all
}

func TestEveryRelativeLinkLeadsSomewhere(t *testing.T) {
	all := pages(t)
	for name, text := range all {
		for _, match := range link.FindAllStringSubmatch(text, -1) {
			target, fragment, _ := strings.Cut(match[1], "#")
			if strings.Contains(target, "://") || strings.HasPrefix(target, "mailto:") {
				continue
			}
			file := name
			if target != "" {
				file = path.Join(path.Dir(name), target)
			}
			if _, err := fs.Stat(tree, file); err != nil {
				t.Errorf("%s: link to %s: %v", name, match[1], err)
				continue
			}
			if fragment != "" && !slices.Contains(anchors(all[file]), fragment) {
				t.Errorf("%s: %s has no heading #%s", name, file, fragment)
			}
		}
	}
}

// The site has only the pages that a table of the contents links to.
func TestTheContentsListEveryPage(t *testing.T) {
	all := pages(t)
	tables := strings.Join(regexp.MustCompile(`(?m)^\| .*`).FindAllString(all["docs/README.md"], -1), "\n")
	for name := range all {
		page, ok := strings.CutPrefix(name, "docs/")
		if ok && page != "README.md" && !strings.Contains(tables, "]("+page+")") {
			t.Errorf("no table in docs/README.md links to %s", page)
		}
	}
}

// Messages, help texts and units send operators to these pages.
func TestEveryPageThatTheCodeNamesExists(t *testing.T) {
	named := regexp.MustCompile(`\b(docs/[a-z0-9/-]+\.md)(?:#([a-z0-9-]+))?`)
	all := pages(t)
	for name, text := range files(t, ".go", ".service", ".toml", ".conf", ".tmpl", ".html", ".py") {
		for _, match := range named.FindAllStringSubmatch(text, -1) {
			if page, ok := all[match[1]]; !ok || match[2] != "" && !slices.Contains(anchors(page), match[2]) {
				t.Errorf("%s names %s, which does not exist", name, match[0])
			}
		}
	}
}

// A party that halts at a later policy sends its operator to the changelog.
func TestTheChangelogNamesAVersionForEachPolicyFormat(t *testing.T) {
	changelog := pages(t)["CHANGELOG.md"]
	for format := range policy.KnownFormat() {
		if row := fmt.Sprintf("\n| %d | v", format+1); !strings.Contains(changelog, row) {
			t.Errorf("no version reads policy format %d", format+1)
		}
	}
}

func TestTheUpgradeNotesNameEveryRecordedVersion(t *testing.T) {
	all := pages(t)
	notes := all["CHANGELOG.md"] + all["docs/reference/earlier-versions.md"]
	released, err := fs.ReadDir(tree, "internal/test/testdata/released")
	if err != nil {
		t.Fatal(err)
	}
	for _, recording := range released {
		if commit := recording.Name(); recording.IsDir() && !strings.Contains(notes, commit) {
			t.Errorf("neither the changelog nor the page of earlier versions names the commit %s", commit)
		}
	}
}
