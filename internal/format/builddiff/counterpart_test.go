package builddiff_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/builddiff"
)

func TestAFileIsComparedWithItsOnlyCandidate(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ given, built, want string }{ // the first given file is looked for
		{"a-1.0.zip", "a-2.0.zip a-1.0.zip", "a-1.0.zip"},
		{"a-1.0.zip", "b-2.0.zip a-2.0.zip", "a-2.0.zip"},
		{"python-gnupg-0.5.tar.gz", "python-gnupg-0.5-source.tar.gz python_gnupg-0.5.tar.gz", "python_gnupg-0.5.tar.gz"},
		{"fuse-3.1.tar.gz", "SHA256SUMS libfuse3-3.1.tar.xz libfuse3-3.1.tar.gz", "libfuse3-3.1.tar.gz"},
		{"fuse-3.1.tgz", "libfuse3-3.1.tar.xz libfuse3-3.1.zip", "libfuse3-3.1.tar.xz"},
		{"hook", "hook-2.1.tar.gz hook_v2.1_linux_amd64", "hook_v2.1_linux_amd64"},
		{"c.zip a.zip", "a.zip b.zip", "b.zip"},
		{"c.zip a.zip", "a.zip", ""},
		{"c.zip", "a.zip b.zip", ""},
		{"a.zip", "a.tar.gz", ""},
		{"a-1.0.tar.zst", "a-1.0-1-any.pkg.tar.zst", ""},
	} {
		given, built := strings.Fields(c.given), strings.Fields(c.built)
		got := ""
		if at := builddiff.Counterpart(given[0], given, built); at >= 0 {
			got = built[at]
		}
		if got != c.want {
			t.Errorf("%s among %s: got %q, want %q", c.given, c.built, got, c.want)
		}
	}
}
