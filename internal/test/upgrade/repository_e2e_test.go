//go:build e2e

package upgrade_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// storedRepository is a directory that publish of a released version wrote.
type storedRepository struct {
	dir       string
	index     string // the file that clients read first
	list      string // the file that lists the packages
	ending    string // of the packages' files
	separator string // between name and version in file names
}

var storedRepositories = []storedRepository{
	{"repositories/apt", "dists/stable/InRelease", "dists/stable/main/binary-amd64/Packages", "_amd64.deb", "_"},
	{"repositories/pacman", "core.db", "core.db", "-x86_64.pkg.tar.zst", "-"},
}

// file returns the file name of a package such as "tool 1.0-1".
func (r storedRepository) file(pkg string) string {
	return strings.Replace(pkg, " ", r.separator, 1) + r.ending
}

// arguments returns the arguments of publish. A word that contains a space names a package,
// such as "tool 1.0-1".
func (r storedRepository) arguments(words ...string) []string {
	args := []string{"publish", r.dir, "--timeout", testkit.Patience.String()}
	for _, word := range words {
		if strings.Contains(word, " ") {
			word = "packages/" + r.file(word)
		}
		args = append(args, word)
	}
	return args
}

// publish changes both repositories in the same way, and verifies their new indexes.
func (u *upgraded) publish(t *testing.T, words ...string) {
	t.Helper()
	for _, r := range storedRepositories {
		index := r.dir + "/" + r.index
		before := u.read(t, index)
		u.reprosign(t, r.arguments(words...)...)
		if slices.Equal(u.read(t, index), before) {
			t.Errorf("publish %q left %s as it was", words, index)
		}
		u.reprosign(t, "verify", index, index+".evidence.json")
	}
}

// wantRefused checks that both repositories refuse a change because of one package.
func (u *upgraded) wantRefused(t *testing.T, pkg string, words ...string) {
	t.Helper()
	for _, r := range storedRepositories {
		var verdict struct{ Problems []string }
		out := u.runProgramWithStatus(t, statusRefused, "reprosign", append(r.arguments(words...), "-o", "json", "--config", u.settings)...)
		if err := json.Unmarshal([]byte(out), &verdict); err != nil {
			t.Fatalf("publish %q in %s: %v\n%s", words, r.dir, err, out)
		}
		if len(verdict.Problems) != 1 || !strings.Contains(verdict.Problems[0], r.file(pkg)) {
			t.Errorf("publish %q in %s is refused for %q, want for %s alone", words, r.dir, verdict.Problems, pkg)
		}
	}
}

// wantListed checks which packages both repositories list and serve, and that decisions cover them all.
func (u *upgraded) wantListed(t *testing.T, packages ...string) {
	t.Helper()
	for _, r := range storedRepositories {
		var got, want []string
		for _, pkg := range packages {
			want = append(want, r.file(pkg))
		}
		for _, found := range regexp.MustCompile(`(?:Filename: |%FILENAME%\n)((?:.*/)?(.*))`).FindAllSubmatch(u.read(t, r.dir+"/"+r.list), -1) {
			got = append(got, string(found[2]))
			if !slices.Equal(u.read(t, fmt.Sprintf("%s/%s", r.dir, found[1])), u.read(t, fmt.Sprintf("packages/%s", found[2]))) {
				t.Errorf("%s serves other bytes as %s", r.dir, found[1])
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s lists %q, want %q", r.dir, got, want)
		}
		index := r.dir + "/" + r.index
		if d := indexReport(t, u.dir, index).Decision; d.Counts != (attest.Counts{Packages: len(want), Covered: len(want)}) {
			t.Errorf("%s: the signer counts %+v, want all covered", index, d.Counts)
		}
	}
}

// wantRepositoriesContinued checks that publish can continue in the directories that the
// released version wrote, and that the signer remembers which files they listed and which
// were exempt.
func (u *upgraded) wantRepositoriesContinued(t *testing.T) {
	t.Helper()
	// It was listed before, so the rule would let it stay if it had never been exempt.
	u.wantRefused(t, "driver 1.0-1", "tool 1.2-1")
	u.publish(t, "--remove", "driver 1.0-1")
	u.wantListed(t, "order 1.9-1", "tool 1.1-1")

	u.wantRefused(t, "tool 1.0-1", "tool 1.0-1") // 1.1 replaced it
	u.wantRefused(t, "tool 0.9-1", "tool 0.9-1") // it was never listed, and is lower than 1.1
	// The downgrade to 1.9 pushed 1.10 out.
	u.publish(t, "order 1.10-1", "spare 1.0-1", "tool 1.2-1")
	u.wantListed(t, "order 1.10-1", "spare 1.0-1", "tool 1.2-1")
}

// wantImportContinued checks that import requests only the source that the released version
// had not requested, and notices that the release that it had left open has ended.
func (u *upgraded) wantImportContinued(t *testing.T) {
	t.Helper()
	serve(t, u.mapAddress(thenArchive), u.path("archive"))

	var done struct {
		Requested, Failed int
		Releases          []string
	}
	out := u.reprosign(t, "import", "old", "--suite", "stable", "--arch", "amd64", "--archive-keyring", "archive/keyring.gpg",
		"--cache", "publisher/cache", "-o", "json")
	if err := json.Unmarshal([]byte(out), &done); err != nil || done.Requested != 1 || done.Failed != 0 || len(done.Releases) != 1 {
		t.Fatalf("import printed %s, want one source with one release: %v", out, err)
	}
	open := string(u.read(t, "publisher/cache/import-stable.open"))
	if strings.Count(open, "\n") != 1 || !strings.HasPrefix(open, done.Releases[0]+` "second"`) {
		t.Errorf("open releases are %q, want that of the source second alone", open)
	}
}

// serve serves the files of a directory until the test ends.
func serve(t *testing.T, address, dir string) {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	testkit.Check(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.FileServer(http.Dir(dir))}}
	server.Start()
	t.Cleanup(server.Close)
}
