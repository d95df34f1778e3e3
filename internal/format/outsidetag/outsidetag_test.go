package outsidetag_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/format/outsidetag"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

var commit = strings.Repeat("c0", 20)

func recipe(sources ...attest.Source) attest.Recipe {
	return attest.Recipe{Backend: attest.GitBackend, Parameters: map[string]string{"commit": commit}, Sources: sources}
}

func TestInputsSubmodulesAndToolsAreNamed(t *testing.T) {
	r := recipe(
		attest.Source{Name: commit + ".pack"},
		attest.Source{Name: commit + ".history.pack"},
		attest.Source{Name: strings.Repeat("d1", 20) + ".pack"},
		attest.Source{Name: buildenv.SourceName},
		attest.Source{Name: "host.m4", URLs: []string{"https://example.org/a"}},
		attest.Source{Name: "data.pack", URLs: []string{"https://example.org/b"}},
	)
	r.Parameters["go"] = "go1.26.1"
	want := outsidetag.Outside{
		Files:        "2 files that are not in the tag: host.m4 from https://example.org/a, data.pack from https://example.org/b",
		Dependencies: "a fixed list of distribution packages, the toolchain go1.26.1, 1 submodule and any downloads that the tag's lock files list",
	}
	if got := *outsidetag.Of(r); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNoInputPassesForAPack(t *testing.T) {
	for _, stem := range []string{commit, commit + ".history", commit + ".other", commit[1:], commit + commit[:24], strings.ToUpper(commit), "x" + commit} {
		name := stem + ".pack"
		named := outsidetag.Of(recipe(attest.Source{Name: name})).Files != ""
		if named == gitsource.IsPackName(name) {
			t.Errorf("%s: named as an input: %t", name, named)
		}
	}
}

func TestControlCharactersAreRemoved(t *testing.T) {
	got := outsidetag.Of(recipe(attest.Source{Name: "a\nverified\x1b[2K"})).Files
	if strings.ContainsAny(got, "\n\x1b") {
		t.Errorf("got %q", got)
	}
}
