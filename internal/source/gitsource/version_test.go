package gitsource_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestATagNamesOneVersion(t *testing.T) {
	t.Parallel()
	for tag, want := range map[string]string{
		"1.2": "1.2", "v1.2": "1.2", "V1.2": "1.2", "v.1.2": "1.2", "v7": "7", "hello-1.2": "1.2", "hello-v1.2": "1.2",
		"hello/v1.2": "1.2", "release-1.2": "1.2", "@scope/hello@1.2": "1.2", "s3/v2/v2.1.0": "2.1.0", "v1.2.0-rc1": "1.2.0-rc1",
		"debian/1.2-3.1": "1.2-3.1", "log4j-2.0": "2.0", "389-ds-2.4": "2.4", "iso-8859-v1.2": "1.2", "v4l-utils-1.26": "1.26",
		"go1.22": "1.22", "curl-8_5_0": "8.5.0", "2024-01-05": "2024-01-05", "bzip2-7": "7", "r27": "27", "hello/stable": "stable",
	} {
		if got := gitsource.TagVersion(tag); got != want {
			t.Errorf("%s: got %q, want %q", tag, got, want)
		}
		testkit.Check(t, gitsource.CheckVersion(tag, want))
	}
}

func TestAVersionMayBeSpelledAsPythonDoes(t *testing.T) {
	t.Parallel()
	for _, pair := range [][2]string{
		{"v1.2.0-rc1", "1.2.0rc1"},
		{"v1.2.0-RC.1", "1.2~rc1"},
		{"v1.2-alpha", "1.2a0"},
		{"v1.2-beta.2", "1.2b2"},
		{"2024.01.05", "2024.1.5"},
		{"v1.2", "1.2.0"},
		{"v1.2-1", "1.2.post1"},
		{"v1.2-dev3", "1.2.dev3"},
		{"v1.2+a-b", "1.2+a.b"},
	} {
		testkit.Check(t, gitsource.CheckVersion(pair[0], pair[1]))
	}
	for _, pair := range [][2]string{
		{"v1.2", "1.3"},
		{"v1.2", "2"},
		{"v11.2", "1.2"},
		{"v1.2", "1.20"},
		{"v1.2.3", "1.2"},
		{"v1.2-rc1", "1.2"},
		{"v1.2-rc1", "1.2rc2"},
		{"v1.2-1", "1"},
		{"v1.2", "1.2.post0"},
		{"v1.2", "1.2.dev0"},
		{"v1.2", "1!1.2"},
		{"v1.2", "1.2+x"},
		{"v1.2a1", "1.2b1"},
		{"v1.2-x", "1.2-y"},
		{"v1.2", ""},
		{"stable", "1.2"},
	} {
		wantError(t, gitsource.CheckVersion(pair[0], pair[1]), gitsource.ErrContradiction, "names version")
	}
}
