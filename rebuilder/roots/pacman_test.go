package roots_test

import (
	"archive/tar"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	sources "github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/roots"
)

// servePacman serves a repository, of which the installed packages are wanted.
func servePacman(t *testing.T, repository *pacmantest.Repository, installed []packaging.InstalledPackage) *testArchive {
	t.Helper()
	server := httptest.NewServer(http.FileServer(http.Dir(repository.Dir)))
	t.Cleanup(server.Close)
	repository.Archive.URLs = []string{server.URL}
	reader, err := pacman.Open(t.Context(), sources.Config{Archives: []policy.Archive{repository.Archive}, Keyring: repository.KeyringFile(), Cache: t.TempDir()})
	testkit.Check(t, err)
	list, err := reader.Environment(t.Context(), "x86_64", installed, time.Now())
	testkit.Check(t, err)
	a := &testArchive{rules: repository.Archive, list: list}
	a.encode(t)
	return a
}

func TestAPacmanPackageWithAnUnsafeLinkIsNamed(t *testing.T) {
	t.Parallel()
	repository := pacmantest.New(t, t.TempDir())
	repository.List(
		repository.Pack("directory", "1-1", "any", pacmantest.File{Header: tar.Header{Typeflag: tar.TypeDir, Name: "etc/", Mode: 0o755}}),
		repository.Pack("link", "1-1", "any", pacmantest.File{Header: *link("etc", "/nowhere")}),
	)
	a := servePacman(t, repository, []packaging.InstalledPackage{{Name: "directory", Version: "1-1", Architecture: "any"}, {Name: "link", Version: "1-1", Architecture: "any"}})
	const want = "package link 1-1 any: unsafe root directory: /etc is not"
	if err := refusal(t, a, a.config(t, newSandbox(t))); !errors.Is(err, roots.ErrInstall) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want …%s…", err, want)
	}
}

func link(name, target string) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target}
}
