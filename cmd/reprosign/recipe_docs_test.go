package main

import (
	"os"
	"regexp"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestRecipesInTheDocumentationAreComplete(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/recipes.md")
	testkit.Check(t, err)
	found := map[string]bool{}
	for _, block := range regexp.MustCompile("(?s)```yaml recipe\n(.*?)```").FindAllSubmatch(page, -1) {
		r, err := recipe.Parse(block[1])
		if err == nil {
			err = backend.CheckRecipe(attest.Request{Source: "hello", Version: "v1.2.3", Architecture: "amd64", Recipe: r})
		}
		if err != nil {
			t.Errorf("%v\n%s", err, block[1])
		}
		found[r.Backend] = true
	}
	if len(found) != 4 {
		t.Errorf("there are recipes for %v only", found)
	}
}
