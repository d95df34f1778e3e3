package apt

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestSpellingsOfAURLAreOnePlace(t *testing.T) {
	t.Parallel()
	want := parseAddress("https://example.org/a~b").canonical()
	for url, same := range map[string]bool{
		"http://example.org/a~b/":            true,
		"tor+https://u:p@q@example.org/a~b":  true,
		"https://EXAMPLE.org.:443//./a%7eb/": true,
		"https://example.org:8443/a~b":       false,
		"https://example.org/a~b/c":          false,
		"file:/example.org/a~b":              false,
	} {
		if got := parseAddress(url).canonical(); (got == want) != same {
			t.Errorf("%s is at %s; want that to be %s: %t", url, got, want, same)
		}
	}
}

func TestMessagesHaveNoCredentialsOrControls(t *testing.T) {
	t.Parallel()
	if got := sanitize("E: http://u:a@secret@example.org/\n\x1b[2J"); strings.Contains(got, "secret") || strings.ContainsAny(got, "\n\x1b") {
		t.Errorf("got %q", got)
	}
}

func TestRemovalMustBeOnTheCommandLine(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]bool{
		"apt remove hello":         false,
		"apt -y purge hello:amd64": false,
		"apt remove hello=1":       false,
		"apt autopurge hel*":       false,
		"apt install other hello-": false,
		"apt install hello":        true,
		"apt remove other":         true,
		"apt autoremove":           true,
		"":                         true,
	} {
		removal := plan{command: strings.Fields(command), removals: []string{"hello"}}
		if got := removal.removesUnasked("hello"); got != want {
			t.Errorf("%q: unasked is %t", command, got)
		}
	}
}

func TestOnlyOptionsThatConfigureAptAreTakenOver(t *testing.T) {
	t.Parallel()
	c := caller{args: strings.Fields("-qq -o A=1 -oB=2 --option=C=3 update -yc more.conf --config-file /d.conf -t stable -- -o E=5")}
	want := strings.Fields("-o A=1 -o B=2 -o C=3 -c more.conf -c /d.conf")
	if got := c.options(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestInputOfAnotherFormIsRefused(t *testing.T) {
	t.Parallel()
	for _, input := range []string{"", "/a.deb\n", "VERSION 2\nA=b\n\n", "VERSION 3\nA=b\n", "VERSION 3\nA=b\n\na - - none < 1 all none **ERROR**\n"} {
		if p, err := readPlan(strings.NewReader(input)); err == nil && p.parseErr == nil {
			t.Errorf("%q was accepted", input)
		}
	}
}

func FuzzNoVersionHidesAFile(f *testing.F) {
	f.Add("1:2-3")
	f.Add("1 all none **REMOVE**\n b")
	f.Fuzz(func(t *testing.T, version string) {
		got, err := readPlan(strings.NewReader("VERSION 3\nA=b\n\na - - none < " + version + " all none /a.deb\n"))
		if err == nil && got.parseErr == nil && !slices.ContainsFunc(got.installs, func(i install) bool { return strings.HasSuffix(i.path, "/a.deb") }) {
			t.Errorf("got %+v", got)
		}
	})
}

func TestOnlyTheEndOfAptsWorkCountsAsFinished(t *testing.T) {
	t.Parallel()
	for method, want := range map[string]bool{endOfWork: true, "org.debian.apt.hooks.install.pre-prompt": false} {
		var answers strings.Builder
		messages := `{"method":"hello"}` + "\n\n" + `{"method":"` + method + `","params":{"name":"` + "\xff" + `"}}` + "\n\n" + `{"method":"bye"}` + "\n\n"
		finished, err := readNotifications(struct {
			io.Reader
			io.Writer
		}{strings.NewReader(messages), &answers})
		testkit.Check(t, err)
		if finished != want {
			t.Errorf("after %s, finished is %t", method, finished)
		}
		if answers.String() != helloReply {
			t.Errorf("the hook answered %q", answers.String())
		}
	}
}

func TestEachStoredFileBelongsToTheSourceWithTheLongestPrefix(t *testing.T) {
	t.Parallel()
	prefixes := []string{"host_dists_stable_", "host_dists_stable_updates_"}
	got := groupByPrefix([]string{"host_dists_stable_updates_InRelease", "host_dists_stable_InRelease", "lock"}, prefixes)
	for _, prefix := range prefixes {
		if !slices.Equal(got[prefix], []string{prefix + "InRelease"}) {
			t.Errorf("%s has the files %q", prefix, got[prefix])
		}
	}
}

func FuzzEachPathOfSignedByIsAbsolute(f *testing.F) {
	f.Add("deb [arch=amd64 signed-by=\"/a.gpg,ABCD!\"] http://example.org stable main\n", false, 1)
	f.Add("# comment\n\nTypes: deb\nSigned-By:\n /a.gpg /b.asc\n", true, 1)
	f.Fuzz(func(t *testing.T, text string, isDeb822 bool, number int) {
		found, _ := findSignedBy(text, isDeb822, number)
		for _, path := range found.paths {
			if !strings.HasPrefix(path, "/") {
				t.Errorf("got the path %q", path)
			}
		}
	})
}
