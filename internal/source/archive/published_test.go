package archive_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
)

func TestAClaimedFileIsLookedForOnlyInTheArchivesOfThePolicy(t *testing.T) {
	t.Parallel()
	const host = "https://example.org/"
	archives := []policy.Archive{
		{Format: policy.IndexApt, Release: "bookworm", Components: []string{"main", "contrib"}, URLs: []string{host + "debian"}, Snapshots: host + "old"},
		{Format: policy.IndexApt, Release: "bookworm-security", Components: []string{"main"}, URLs: []string{host + "security"}},
		{Format: policy.IndexPacman, Release: "core", URLs: []string{host + "core/os/x86_64"}, Snapshots: host + "arch"},
	}
	made := time.Date(2023, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		source, dsc, file string
		want              []string // in this order; the first one is first of all
	}{
		"a binary-only rebuild, beside its source": {"hello", host + "debian/pool/contrib/h/hello/hello_1.dsc", "hello_1+b1_amd64.deb", []string{
			"debian/pool/contrib/h/hello/hello_1+b1_amd64.deb", "debian/pool/main/h/hello/hello_1+b1_amd64.deb",
			"security/pool/updates/main/h/hello/hello_1+b1_amd64.deb", "old/20230301T000000Z/pool/contrib/h/hello/hello_1+b1_amd64.deb",
			"old/20230103T000000Z/pool/contrib/h/hello/hello_1+b1_amd64.deb",
		}},
		"after the snapshot of its source": {"hello", host + "old/20230201T120000Z/pool/main/h/hello/hello_1.dsc", "hello_1_all.deb", []string{
			"debian/pool/main/h/hello/hello_1_all.deb", "old/20230202T120000Z/pool/main/h/hello/hello_1_all.deb",
		}},
		"a library with a source elsewhere": {"libfoo", "https://other.example.org/debian/x/libfoo_1.dsc", "libfoo1_1_amd64.udeb", []string{
			"debian/pool/main/libf/libfoo/libfoo1_1_amd64.udeb",
		}},
		"a source that leaves the mirror": {"hello", host + "debian/../private/hello_1.dsc", "hello_1_all.deb", []string{"debian/pool/main/h/hello/hello_1_all.deb"}},
		"pacman with an epoch": {"vim", "", "vim-runtime-2:9.1-1-x86_64.pkg.tar.zst", []string{
			"core/os/x86_64/vim-runtime-2:9.1-1-x86_64.pkg.tar.zst", "arch/packages/v/vim-runtime/vim-runtime-2:9.1-1-x86_64.pkg.tar.zst",
			"arch/repos/2023/03/01/core/os/x86_64/vim-runtime-2:9.1-1-x86_64.pkg.tar.zst",
		}},
		"no package": {"hello", "", "hello.tar.gz", nil},
	} {
		request := attest.Request{Source: c.source, Architecture: "amd64", Recipe: attest.Recipe{Sources: []attest.Source{{Name: "a.dsc", URLs: []string{c.dsc}}}}}
		got := archive.PublishedFile{Request: request, Name: c.file, Made: made, Requested: made.AddDate(0, 2, 0)}.URLs(archives)
		var found []string
		for i, u := range got {
			rest, ok := strings.CutPrefix(u, host)
			if !ok || strings.Contains(u, "private") {
				t.Errorf("%s: %s is in no archive", name, u)
			}
			if i == 0 || slices.Contains(c.want, rest) {
				found = append(found, rest)
			}
		}
		if !slices.Equal(found, c.want) {
			t.Errorf("%s: got %q, want among them %q", name, got, c.want)
		}
	}
}
