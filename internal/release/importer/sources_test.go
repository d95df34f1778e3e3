package importer

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/savedtext/savedtexttest"
)

func urlsOf(list string) (urls []string, err error) {
	err = eachURL(strings.NewReader(list), func(url string) error {
		urls = append(urls, url)
		return nil
	})
	return urls, err
}

func TestCommentsInAListAreSkipped(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		"# only a comment":               "",
		"#a\n  # b\n\nc\t#d e\nf#part\n": "c f#part",
		"\ufeff# a\r\nb\r\nc":            "b c",
	} {
		if got, err := urlsOf(list); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, %v; want %s", list, got, err, want)
		}
	}
}

func TestAListIsReadInEverySavedForm(t *testing.T) {
	t.Parallel()
	for form, list := range savedtexttest.Forms("# a\nb\nc # d\n") {
		got, err := urlsOf(string(list))
		if err != nil {
			t.Errorf("%s: %v", form, err)
		}
		if !slices.Equal(got, []string{"b", "c"}) {
			t.Errorf("%s: got %q", form, got)
		}
	}
}

func TestAMalformedListIsRefusedWithItsLine(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		"# a\nb c":                             `line 2: "c" follows "b"`,
		"\x1f\x8b\x08\x00":                     "line 1 has a NUL byte",
		"a\n" + strings.Repeat("b", maxLine+1): "line 2 has more than",
	} {
		if _, err := urlsOf(list); failure.StatusOf(err) != failure.Usage || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a usage error with %q", err, want)
		}
	}
}

func TestOnlyArchivesInTheFormatOfANamedArchiveAreOpened(t *testing.T) {
	all := []policy.Archive{
		{Name: "bookworm", Format: policy.IndexApt}, {Name: "core", Format: policy.IndexPacman}, {Name: "extra", Format: policy.IndexPacman},
	}
	for named, want := range map[string]string{
		"core":               "core extra",
		"bookworm:main":      "bookworm",
		"core bookworm:main": "bookworm core extra",
		"core mistyped":      "bookworm core extra",
		"":                   "bookworm core extra",
	} {
		var opened []string
		for _, a := range archivesToOpen(all, strings.Fields(named)) {
			opened = append(opened, a.Name)
		}
		if got := strings.Join(opened, " "); got != want {
			t.Errorf("for %q, import opens %s, want %s", named, got, want)
		}
	}
}
