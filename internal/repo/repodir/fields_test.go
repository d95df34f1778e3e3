package repodir_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

func FuzzAFieldStaysOneFieldOfTheReleaseFile(f *testing.F) {
	for _, seed := range []string{"Origin=Example", "label= a=b ", "Label=", "Origin=a\nSuite: b", "Date=1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		field, err := repodir.ParseField(text)
		if err != nil {
			return
		}
		got, err := deb822.NewReader(strings.NewReader(field.Name + ": " + field.Value + "\n")).Next()
		if err != nil {
			t.Fatal(err)
		}
		if len(got) != 1 || got.Get(field.Name) != field.Value {
			t.Errorf("%q is read back as %q", field, got)
		}
	})
}
