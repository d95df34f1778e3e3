package apt

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/repoindex"
)

func TestSpellingsOfAURLAreOnePlace(t *testing.T) {
	t.Parallel()
	want := parseAddress("https://example.org/a~b").place()
	for url, same := range map[string]bool{
		"http://example.org/a~b/":            true,
		"tor+https://u:p@q@example.org/a~b":  true,
		"https://EXAMPLE.org.:443//./a%7eb/": true,
		"https://example.org:8443/a~b":       false,
		"https://example.org/a~b/c":          false,
		"file:/example.org/a~b":              false,
	} {
		if got := parseAddress(url).place(); (got == want) != same {
			t.Errorf("%s is at %s; want that to be %s: %t", url, got, want, same)
		}
	}
}

func TestMessagesHaveNoCredentialsOrControls(t *testing.T) {
	t.Parallel()
	if got := presentable("E: http://u:a@secret@example.org/\n\x1b[2J"); strings.Contains(got, "secret") || strings.ContainsAny(got, "\n\x1b") {
		t.Errorf("got %q", got)
	}
}

func TestRemovalMustBeOnTheCommandLine(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]bool{
		"apt remove hello":         false,
		"apt -y purge hello:amd64": false,
		"apt autopurge hel*":       false,
		"apt install other hello-": false,
		"apt install hello":        true,
		"apt remove other":         true,
		"apt autoremove":           true,
		"":                         true,
	} {
		removal := transaction{command: strings.Fields(command), removals: []string{"hello"}}
		if got := removal.removesUnasked("hello"); got != want {
			t.Errorf("%q: unasked is %t", command, got)
		}
	}
}

func TestInputOfAnotherFormIsRefused(t *testing.T) {
	t.Parallel()
	for _, input := range []string{"", "/a.deb\n", "VERSION 2\nA=b\n\n", "VERSION 3\nA=b\n", "VERSION 3\nA=b\n\na - - none < 1 all none **ERROR**\n"} {
		if _, err := readTransaction(strings.NewReader(input)); err == nil {
			t.Errorf("%q was accepted", input)
		}
	}
}

func FuzzNoVersionHidesAFile(f *testing.F) {
	f.Add("1:2-3")
	f.Add("1 all none **REMOVE**\n b")
	f.Fuzz(func(t *testing.T, version string) {
		got, err := readTransaction(strings.NewReader("VERSION 3\nA=b\n\na - - none < " + version + " all none /a.deb\n"))
		if err == nil && !slices.ContainsFunc(got.installs, func(i install) bool { return strings.HasSuffix(i.path, "/a.deb") }) {
			t.Errorf("got %+v", got)
		}
	})
}

func FuzzSkimFindsEveryRegularEntry(f *testing.F) {
	rest := "Version: 1\nArchitecture: all\nFilename: a\nSize: 1\nX:\n Version: 2\nSHA256: " + strings.Repeat("a", 64)
	f.Add("package : a\r\n" + rest)
	f.Add("Package: b\n\nPackage: c\n\r\nPackage: a\n" + rest + "\n\n")
	f.Fuzz(func(t *testing.T, list string) {
		found := map[[3]string]bool{}
		_ = skim(strings.NewReader(list), map[string][]file{"a": {{}}}, func(e *skimmed) { found[[3]string{string(e.name), string(e.version), string(e.sha256)}] = true })
		_ = repoindex.ReadParagraphs(strings.NewReader(list), func(p *repoindex.Paragraph) error {
			if e, err := p.Entry(); err == nil && e.Irregular == "" && e.Name == "a" && !found[[3]string{e.Name, e.Version, p.Get("SHA256")}] {
				t.Errorf("%+v was missed", e)
			}
			return nil
		})
	})
}
