//go:build e2e

package repositories_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pacmanArchive holds the successive editions of a pacman repository that an honest
// installation has published, and some third-party repositories. All cases of the
// comparison share it.
type pacmanArchive struct {
	*history

	editions     []string // directories with the repository as reprosign publish left it, the oldest first
	preinstalled []string // paths of the packages that each machine has at first
	ownFile      string   // path of a package that is in no repository
	keyring      string   // pacman's directory with the keys of all repositories
}

// The workspace directories of the third-party repositories. Each database is named after
// its directory.
const (
	archRepository   = "extra"  // signs its packages, but not its database, as Arch Linux does
	vendorRepository = "vendor" // signs both
	homeRepository   = "home"   // has the user's copy of an old package of the checked repository, with its signature
)

func newPacmanArchive(t *testing.T) *pacmanArchive {
	t.Helper()
	a := &pacmanArchive{history: &history{programs: t.TempDir()}}
	harness.BuildPrograms(t, a.programs)
	// With a file: URL, pacman 7 reads the repositories as its DownloadUser.
	testkit.Check(t, os.Chmod(filepath.Dir(a.programs), 0o755))
	a.repoFixture = newRepoFixture(t, repoTool{format: policy.IndexPacman, start: startPublish}, a.programs)
	a.random = rand.New(rand.NewPCG(1, 1))
	a.otherKey = a.newKey("other")
	// No command removes base, because pacman -Q fails on a machine without packages.
	for _, name := range []string{"base", "hello", "libc"} {
		a.preinstalled = append(a.preinstalled, a.in(a.packed(name, 0).path))
	}
	a.ownFile = a.in(a.packWith("own", 1, "depend = world").path)

	hello := a.rebuilt("hello", 1)
	tool := a.rebuilt("tool", 1)
	firmware := a.packed("firmware", 1)
	a.exemptFor(firmware, 24*time.Hour)
	a.publishEdition(hello, tool, firmware, a.rebuilt("world", 1, "depend = libc"), a.rebuilt("newcomer", 1))
	a.repoAdd(homeRepository, "tar.xz", a.indexKey(), hello)

	a.enactPolicy(func(*policy.Policy) {})
	a.publishEdition(a.rebuilt("hello", 2), a.rebuilt("world", 2, "depend = tool"))
	a.enactPolicy(func(*policy.Policy) {})
	a.publishEdition(a.rebuilt("hello", 3), a.rebuilt("successor", 1, "replaces = firmware", "conflict = firmware"))

	a.publishOthers(tool)
	a.makeKeyring()
	return a
}

// publishOthers writes repositories that share packages with the checked repository. One has a copy of a file, and
// both have another build of hello under the same file name.
//
// The copy is of a file that every edition lists. A cached file that the checked repository has signed but no
// longer lists is refused if the distribution lists it too, because the hook cannot tell whether pacman chose it.
func (a *pacmanArchive) publishOthers(copied *packageFile) {
	a.repoAdd(archRepository, "tar.gz", a.otherKey, copied, a.packed("libc", 1), a.packWith("hello", 1, "pkgdesc = of the distribution"))
	a.repoAdd(vendorRepository, "tar.zst", a.otherKey, a.packWith("plugin", 1, "depend = hello"), a.packWith("hello", 2, "pkgdesc = of the vendor"))
	database := filepath.Join(vendorRepository, vendorRepository+".db")
	a.writeSignature(database, a.otherKey)
}

// packWith builds a package with more lines in its .PKGINFO.
func (a *pacmanArchive) packWith(name string, number int, lines ...string) *packageFile {
	f := &packageFile{name: name, number: number}
	for _, line := range lines {
		f.fields += line + "\n"
	}
	a.pack(f)
	return f
}

func (a *pacmanArchive) rebuilt(name string, number int, lines ...string) *packageFile {
	f := a.packWith(name, number, lines...)
	a.rebuild(f)
	return f
}

// publishEdition adds packages to the checked repository. They have signatures too, for users who require that.
func (a *pacmanArchive) publishEdition(files ...*packageFile) {
	command := []string{"reprosign", "publish", "www", "--suite", evidencetest.Suite}
	for _, f := range files {
		command = append(command, f.path)
	}
	a.Run(a.t, 0, command...)
	for _, f := range files {
		a.writeSignature(filepath.Join("www", f.path), a.indexKey())
	}
	dir := a.in(fmt.Sprintf("edition-%d", len(a.editions)))
	a.Run(a.t, 0, "cp", "-RL", "www", dir)
	a.editions = append(a.editions, dir)
}

// repoAdd writes a repository with signed packages.
func (a *pacmanArchive) repoAdd(name, format string, key repositoryKey, files ...*packageFile) {
	command := []string{"repo-add", filepath.Join(name, name+".db."+format)}
	for _, f := range files {
		path := filepath.Join(name, f.path)
		a.Write(a.t, path, string(a.read(f.path)))
		command = append(command, path)
	}
	a.Run(a.t, 0, command...)
	// The signatures come last, because some versions of repo-add would copy them into the database.
	for _, f := range files {
		a.writeSignature(filepath.Join(name, f.path), key)
	}
}

func (a *pacmanArchive) writeSignature(path string, key repositoryKey) {
	a.Write(a.t, path+".sig", string(key.sign(binarySignature, a.read(path), asGPG)))
}

func (a *pacmanArchive) makeKeyring() {
	p := harness.NewPacman(a.t)
	p.Trust(a.t, map[string]string{a.indexKey().Fingerprint(): a.indexKey().file, a.otherKey.Fingerprint(): a.otherKey.file})
	a.keyring = filepath.Join(p.Dir, "etc/pacman.d/gnupg")
}
