package publish

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// entriesNamed returns an entry for each word of the form [SOURCE/]NAME=VERSION=ARCHITECTURE. The source is app by default.
func entriesNamed(text string) []repoindex.Entry {
	var entries []repoindex.Entry
	for word := range strings.FieldsSeq(text) {
		source, file, hasSource := strings.Cut(word, "/")
		if !hasSource {
			source, file = "app", word
		}
		parts := strings.Split(file, "=")
		entries = append(entries, repoindex.Entry{
			File: file, SHA256: attest.SHA256([]byte(word)), Name: parts[0], Version: parts[1], Architecture: parts[2], Source: source, SourceVersion: parts[1],
		})
	}
	return entries
}

func TestTheCounterpartsOfARemovedFileAreThoseOfItsRelease(t *testing.T) {
	t.Parallel()
	const rpms = "app=1-1=aarch64 app=1-1=x86_64 app-devel=1-1=noarch app.src=1-1=src app=2-1=x86_64 tool/tool=1-1=x86_64"
	for name, c := range map[string]struct{ removed, remaining, candidates, want string }{
		"a whole release":  {"app=1=amd64", "app=2=amd64", rpms, "app-devel=1-1=noarch app.src=1-1=src app=1-1=aarch64 app=1-1=x86_64"},
		"one architecture": {"app=1=arm64", "app=1=amd64", rpms, "app=1-1=aarch64"},
		"a failed removal": {"app=1=amd64", "app=1=amd64", rpms, ""},
		"another version":  {"app=3=amd64", "", rpms, ""},
		"an rpm":           {"app=1-1.el9=x86_64", "", "app=2:1-1=amd64 app=2:1-2=amd64", "app=2:1-1=amd64"},
		"another source":   {"gui/gui=1=all", "app=1=all", "app=1-1=noarch gui=1-1=noarch", "gui=1-1=noarch"},
		"a paired package": {"app=1=all", "gui/gui=1=all", "app=1-1=noarch gui=1-1=noarch", "app=1-1=noarch"},
		"a pre-release":    {"app=1~rc1=amd64", "", "app=1~rc1-1=x86_64 app=1-1=x86_64", "app=1~rc1-1=x86_64"},
	} {
		got := findCounterparts(entriesNamed(c.removed), entriesNamed(c.remaining), entriesNamed(c.candidates))
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
