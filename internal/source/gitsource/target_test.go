package gitsource

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTargetsAreSplitIntoRepositoryAndTag(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, path := range []string{".git", "job@2/.git", "a b/.git", "bare.git/HEAD", "plain"} {
		testkit.Check(t, os.MkdirAll(path, 0o755))
	}
	for arg, want := range map[string]Target{
		"git+https://example.org/hello.git@v1.2":           {URL: "https://example.org/hello.git", Tag: "v1.2"},
		"git+https://u:p@example.org/hello@refs/tags/a/v1": {URL: "https://u:p@example.org/hello", Tag: "a/v1"},
		"git+https://example.org/@team/x@@team/x@1.2":      {URL: "https://example.org/@team/x", Tag: "@team/x@1.2"},
		"git+ssh://git@example.org:22/a@b/x.git@x@1":       {URL: "ssh://git@example.org:22/a@b/x.git", Tag: "x@1"},
		"git+git@example.org:team/x.git@v1":                {URL: "git@example.org:team/x.git", Tag: "v1"},
		"git+file://" + dir + "/a%20b@v1":                  {URL: "file://" + dir + "/a%20b", Dir: dir + "/a b", Tag: "v1"},
		"git+./bare.git@v1":                                {Dir: dir + "/bare.git", Tag: "v1"},
		"git+./job@2@a/b@1":                                {Dir: dir + "/job@2", Tag: "a/b@1"},
		"plain@v1":                                         {Dir: dir, Tag: "v1", Subdirectory: "plain"},
		"git+https://example.org/x@v1#subdirectory=a@b/c/": {URL: "https://example.org/x", Tag: "v1", Subdirectory: "a@b/c"},
		"job@2":  {Dir: dir + "/job@2"},
		".@v1.2": {Dir: dir, Tag: "v1.2"},
		".":      {Dir: dir},
	} {
		if got, err := ParseTarget(arg); err != nil || got != want || !IsTarget(arg) {
			t.Errorf("%s: got %+v, %v, want %+v", arg, got, err, want)
		}
	}
	for arg, want := range map[string]string{
		"git+https://u:secret@example.org/hello.git": "names no tag",
		"git+https://u:secret@example.org":           "neither a directory nor",
		"git+https://example.org/x.git@a..b":         "not a valid name",
		"git+https://example.org/x.git@--force":      "not a valid name",
		"git+file://" + dir + "/missing@v1":          "neither a directory nor",
		"git+ext::sh -c id@v1":                       "neither a directory nor",
		"git+./bare.git":                             "names no tag",
		"git+..@v1":                                  "not in a Git repository",
		".#subdirectory=../x":                        "not the path of a subdirectory",
		".@":                                         "names no tag",
	} {
		_, err := ParseTarget(arg)
		if failure.StatusOf(err) != failure.Usage || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", arg, err, want)
		}
	}
	for _, arg := range []string{"..", "hello=1.2", "recipe.json", filepath.Join(dir, "missing@v1"), ""} {
		if IsTarget(arg) {
			t.Errorf("%q is taken for a target", arg)
		}
	}
}

func TestPublicAddressesHaveNoCredentials(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"https://user:secret@example.org/hello.git":   "https://example.org/hello.git",
		"https://a@b:se@cret@example.org:8443/hello/": "https://example.org:8443/hello",
		"https://git@example.org/hello?token=secret":  "https://example.org/hello",
		"ssh://git@[2001:db8::1]:22/hello.git":        "ssh://git@[2001:db8::1]:22/hello.git",
		"ssh://ann@example.org/hello.git":             "ssh://example.org/hello.git",
		"git@example.org:hello.git":                   "git@example.org:hello.git",
		"https://user:se/cret@example.org/hello.git":  "",
		"helper::https://user:secret@example.org/x":   "",
		"/home/ann/a:b": "",
	} {
		got, _ := publicAddress(address)
		if got != want || want != "" && projectName(got) != "hello" {
			t.Errorf("%s: got %q of project %q, want %q", address, got, projectName(got), want)
		}
	}
}

func TestSubmodulesAreRelativeToTheirParent(t *testing.T) {
	t.Parallel()
	for _, test := range [][3]string{
		{"https://u:p@example.org/team/x.git", "../y.git", "https://u:p@example.org/team/y.git"},
		{"https://example.org/team/x/", "../../other/y", "https://example.org/other/y"},
		{"git@example.org:x.git", "../y.git", "git@example.org:y.git"},
		{"/srv/x", "./y", "/srv/x/y"},
		{"/srv/x", "https://example.org/y", "https://example.org/y"},
	} {
		if got := resolveAddress(test[0], test[1]); got != test[2] {
			t.Errorf("%s in %s: got %s, want %s", test[1], test[0], got, test[2])
		}
	}
}
