package main

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

const exampleContents = `# Manual

Begin with [the second page](start/second.md).

## Start

| Read |
| --- |
| [first](start/first.md), [a section](start/second.md#more), [elsewhere](https://example.org) |

### Further

| [second](start/second.md), [first again](start/first.md), [settings](../deploy/a.toml) |

## Reference

| [commands](reference/commands.md) |
`

// prepareExample prepares a small manual whose first page has the given text.
func prepareExample(firstPage string) (map[string]string, error) {
	const dir = "docs/start/"
	tree := fstest.MapFS{
		contentsPage:        {Data: []byte(exampleContents)},
		commandsPage:        {Data: []byte("# Commands\n")},
		dir + "first.md":    {Data: []byte(firstPage)},
		dir + "second.md":   {Data: []byte("# Second\n")},
		dir + "picture.png": {Data: []byte("pixels")},
		"deploy/a.toml":     {Data: []byte("name = 1\n")},
	}
	return prepare(tree, fstest.MapFS{"tool": {}}, "https://example.org/source")
}

func TestTheNavigationFollowsTheTablesOfTheContents(t *testing.T) {
	files, err := prepareExample("# First\n")
	testkit.Check(t, err)
	const want = `# Summary

[Manual](index.md)

# Start

- [First](start/first.md)
- [Further]()
  - [Second](start/second.md)
  - [a.toml](deploy/a.toml.md)

# Reference

- [Commands](reference/commands.md)
  - [tool](reference/commands/tool.md)
`
	if diff := cmp.Diff(want, files["SUMMARY.md"]); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestLinksLeadToThePageOrElseToTheRepository(t *testing.T) {
	for text, want := range map[string]string{
		"[a](second.md#more)":         "[a](../start/second.md#more)",
		"[a](../README.md)":           "[a](../index.md)",
		"[a](../../deploy/a.toml)":    "[a](../deploy/a.toml.md)",
		"[`a`](../../signer/sign.go)": "[`a`](https://example.org/source/signer/sign.go)",
		"![a](picture.png)":           "![a](../start/picture.png)",
		"[a](#here)":                  "[a](#here)",
		"[a](https://example.com/a)":  "[a](https://example.com/a)",
		"`f[a](b)`":                   "`f[a](b)`",
		"```go\n` f[a](b)\n```":       "```go\n` f[a](b)\n```",
	} {
		files, err := prepareExample("# First\n" + text)
		testkit.Check(t, err)
		if got := strings.TrimPrefix(files["start/first.md"], "# First\n"); got != want {
			t.Errorf("%s became %s, want %s", text, got, want)
		}
	}
}

func TestAPageWithoutATitleIsRefused(t *testing.T) {
	if _, err := prepareExample("Text.\n"); err == nil {
		t.Error("got no error")
	}
}

func TestAManualPageBecomesMarkdown(t *testing.T) {
	const manual = `.TH TOOL 1 "" "reprosign v1"
.SH DESCRIPTION
.PP
See docs/start/demo.md.
.SH TOOL CHECK
.B tool check [flags]
.PP
Check <name>_*.deb with \-\-all, as in
\&.config or ` + "`a_b \\-\\-c`" + `.
.PP
.nf
  \-\-all   with \e and <name>
.fi
`
	const want = "# tool\n\nSee [docs/start/demo.md](../../start/demo.md).\n\n" +
		"## tool check\n\n```text\ntool check [flags]\n```\n\n" +
		"Check \\<name\\>\\_\\*.deb with `--all`, as in .config or `a_b --c`.\n\n" +
		"```text\n  --all   with \\ and <name>\n```\n"
	got, err := manualToMarkdown("tool", manual)
	testkit.Check(t, err)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestAnUnknownRequestInAManualPageIsRefused(t *testing.T) {
	if _, err := manualToMarkdown("tool", ".SH DESCRIPTION\n.TP\n"); err == nil {
		t.Error("got no error")
	}
}
