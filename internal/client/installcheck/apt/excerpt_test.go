package apt

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func isApp(name string) bool { return name == "app" }

// versionsOfApp parses a list, and refuses names of several lines as the check of an index does.
func versionsOfApp(list string) (versions []string, err error) {
	withDigests := strings.ReplaceAll(list, "Version:", "SHA256: "+strings.Repeat("1", 64)+"\nVersion:")
	err = repoindex.ReadParagraphs(strings.NewReader(withDigests), func(p *repoindex.Paragraph) error {
		e, err := p.Entry()
		if isApp(e.Name) {
			versions = append(versions, e.Version)
		}
		return err
	})
	return versions, err
}

func FuzzExcerptHasAllWantedEntriesOfAValidList(f *testing.F) {
	for _, rest := range []string{
		"\nPackage: app\nVersion: 2",
		"\n\n\n\nPackage:\tAPP \f\nVersion: 2\n\n\nPackage: app\nVersion: 3\n\n\n",
		"\nVersion: 2\nPackage: app\n",
		"\npackage : app\nVersion: 2\n",
		"\r\nPackage: app\nVersion: 2\n",
		" \n\n \nPackage: app\nVersion: 2\n",
	} {
		f.Add("Package: other\nVersion: 1\n" + rest)
	}
	f.Fuzz(func(t *testing.T, list string) {
		want, err := versionsOfApp(list)
		if err != nil {
			return
		}
		excerpt, err := excerptOf(strings.NewReader(list), isApp)
		if errors.Is(err, errNoExcerpt) {
			return
		}
		testkit.Check(t, err)
		got, err := versionsOfApp(string(excerpt))
		testkit.Check(t, err)
		if !slices.Equal(got, want) {
			t.Errorf("the excerpt has the versions %q, want %q", got, want)
		}
	})
}

func TestOnlyWantedEntriesCountTowardsTheLimitOfAnExcerpt(t *testing.T) {
	t.Parallel()
	entry := "Package: other\nDescription: " + strings.Repeat("x", 1<<16) + "\n\n"
	list := strings.Repeat(entry, maxExcerpt/len(entry)+1)
	_, err := excerptOf(strings.NewReader(list), isApp)
	testkit.Check(t, err)
	_, err = excerptOf(strings.NewReader(list), func(string) bool { return true })
	if !errors.Is(err, errNoExcerpt) {
		t.Errorf("got %v, want %v", err, errNoExcerpt)
	}
}
