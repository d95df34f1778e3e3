package recipe

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
)

const (
	sourceDigest = "27f7ec4f1b3c8e2a9d6b5a4c3d2e1f0a1b2c3d4e5f60718293a4b5c6d7e8f901"
	recipeText   = `# To build hello.
backend: command
parameters:
  arg.text: one two
sources:
  - name: b.tar
    sha256: "` + sourceDigest + `"
    size: 2
    urls: [https://example.org/b.tar]
`
)

func TestRecipesAreReadHoweverTheyWereSaved(t *testing.T) {
	t.Parallel()
	digest, err := attest.ParseDigest(sourceDigest)
	if err != nil {
		t.Fatal(err)
	}
	want := attest.Recipe{
		Backend: "command", Parameters: map[string]string{"arg.text": "one two"},
		Sources: []attest.Source{{Name: "b.tar", SHA256: digest, Size: 2, URLs: []string{"https://example.org/b.tar"}}},
	}
	asJSON, err := attest.MarshalCanonical(want)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"plain":              recipeText,
		"Windows":            "\ufeff" + strings.ReplaceAll(recipeText, "\n", "\r\n"),
		"blank lines":        "\n\n" + strings.ReplaceAll(recipeText, "\n", "\n\n") + "\n",
		"document marks":     "---\n" + recipeText + "...\n",
		"empty document":     recipeText + "---\n# nothing more\n",
		"YAML version":       "%YAML 1.2\n---\n" + recipeText,
		"folded scalar":      strings.Replace(recipeText, "one two", ">-\n    one\n    two", 1),
		"literal scalar":     strings.Replace(recipeText, "one two", "|-\n    one two", 1),
		"tag":                strings.Replace(recipeText, "one two", "!!str one two", 1),
		"anchor":             strings.Replace(recipeText, "one two", "&text one two", 1),
		"pasted digest":      strings.Replace(recipeText, sourceDigest, "sha256:"+strings.ToUpper(sourceDigest), 1),
		"JSON":               string(asJSON),
		"JSON after Windows": "\ufeff\r\n" + string(asJSON) + "\r\n",
	} {
		got, err := Parse([]byte(text))
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestRecipesThatAreNotPlainAreRefused(t *testing.T) {
	t.Parallel()
	var expands strings.Builder
	expands.WriteString("backend: &a0 [x, x, x, x, x, x, x, x, x, x]\n")
	for i := range 9 {
		alias := fmt.Sprintf("*a%d", i)
		fmt.Fprintf(&expands, "b%d: &a%d [%s%s]\n", i, i+1, strings.Repeat(alias+", ", 9), alias)
	}
	for name, c := range map[string]struct{ text, why string }{
		"aliases":         {expands.String(), "line 2: YAML aliases"},
		"second document": {recipeText + "---\n" + recipeText, "2 YAML documents"},
		"no size":         {strings.Replace(recipeText, "    size: 2\n", "", 1), `source 1, "b.tar", has no size`},
		"empty size":      {strings.Replace(recipeText, "size: 2", "size:", 1), `source 1, "b.tar", has no size`},
		"no size, JSON":   {`{"backend": "command", "parameters": {}, "sources": [{"name": "b.tar", "sha256": "` + sourceDigest + `", "urls": []}]}`, "has no size"},
		"unknown member":  {recipeText + "maintainer: nobody\n", `unknown member "maintainer"`},
		"deep":            {strings.Repeat("- ", maxFile/2), "YAML tokens"},
		"binary":          {"!<arch>\n\x00", "not UTF-8 text"},
		"nothing":         {"# no more than this\n", "empty"},
		"octal size":      {strings.Replace(recipeText, "size: 2", "size: 012", 1), "line 8: 012 is an octal number"},
	} {
		if got, err := Parse([]byte(c.text)); err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: got %v, %v; want …%s…", name, got, err, c.why)
		}
	}
}
