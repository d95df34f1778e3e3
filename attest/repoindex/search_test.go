package repoindex_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

func TestSearchListFindsOrRefusesEverySpellingOfAName(t *testing.T) {
	t.Parallel()
	const refused = -1
	for field, want := range map[string]int{
		"Package: hello":                 1,
		"PACKAGE :\tHello ":              1,
		"Package: other":                 0,
		"Package:\n hello":               refused,
		"Package: other\nPackage: hello": refused,
	} {
		list := field + "\nSHA256: " + attest.SHA256(nil).String() + "\n"
		file := repoindex.File{Name: "Packages", Size: int64(len(list)), SHA256: attest.SHA256([]byte(list))}
		got := 0
		err := repoindex.SearchList(file, strings.NewReader(list), func(name string) bool { return name == "hello" }, func(repoindex.Entry) error {
			got++
			return nil
		})
		if err != nil {
			got = refused
		}
		if got != want {
			t.Errorf("%q: got %d entries, %v; want %d", field, got, err, want)
		}
	}
}
