package apt

import (
	"strings"
	"testing"
)

func TestRelationsApplyToTheirArchitectureAndWithoutProfiles(t *testing.T) {
	t.Parallel()
	for field, want := range map[string]string{
		"a, b (>= 1.0) | c:any (<<2) , ":                                               "a; b (>= 1.0) | c:any (<< 2)",
		"a [amd64], b [arm64], c [!amd64], d [!arm64]":                                 "a; d",
		"a [linux-any], b [any-arm], c [hurd-any any-amd64]":                           "a; c",
		"a <!nocheck>, b <stage1>, c <!nocheck !stage1>, d <cross> <!cross>, e <!a b>": "a; c; d",
		"a (= 1) [arm64] | b (>> 2) [amd64] <!nodoc>":                                  "b (>> 2)",
		"a\n (>= 1),\n b (< 2)":                                                        "a (>= 1); b (<= 2)",
		"":                                                                             "",
	} {
		got, err := parseRelations(field, "amd64")
		words := make([]string, len(got))
		for i, some := range got {
			words[i] = some.String()
		}
		if text := strings.Join(words, "; "); err != nil || text != want {
			t.Errorf("%q: got %q, %v; want %q", field, text, err, want)
		}
	}
}

func TestFieldsThatAreNoRelationsAreRefused(t *testing.T) {
	t.Parallel()
	for _, field := range []string{"a (1.0)", "a (>= )", "a (>= 1", "a b", "(>= 1)", "a | | b", "a [amd64", "a (=> 1)", "a (>= 1 2)"} {
		if got, err := parseRelations(field, "amd64"); err == nil || !strings.Contains(err.Error(), "invalid package relation") {
			t.Errorf("%q: got %v, %v", field, got, err)
		}
	}
}
