package repoindex_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
)

const toolsPackage = "foo_1_amd64.deb"

// publishWithTools returns a directory with a package, and its repositories in reprepro and aptly/public.
func publishWithTools(t *testing.T, control string) string {
	t.Helper()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "p/DEBIAN/control"), []byte(control))
	write(t, filepath.Join(dir, "reprepro/conf/distributions"), []byte("Codename: stable\nArchitectures: amd64\nComponents: main\nOrigin: \nDescription: \nDebIndices: Packages Release . .gz .bz2 .xz\n"))
	write(t, filepath.Join(dir, "aptly.conf"), fmt.Appendf(nil, `{"rootDir": %q}`, filepath.Join(dir, "aptly")))
	run(t, "dpkg", dir, "dpkg-deb", "--root-owner-group", "--build", "p", toolsPackage)
	run(t, "reprepro", dir, "reprepro", "-b", "reprepro", "includedeb", "stable", toolsPackage)
	for _, args := range [][]string{{"repo", "create", "r"}, {"repo", "add", "r", toolsPackage}, {"publish", "repo", "-skip-signing", "-distribution=stable", "-label= ", "r"}} {
		run(t, "aptly", dir, "aptly", append([]string{"-config=aptly.conf"}, args...)...)
	}
	return dir
}

// Both tools keep the blanks and empty values of a package. aptly also keeps them in its own options.
func TestIndexesOfRepositoryToolsAreRead(t *testing.T) {
	t.Parallel()
	dir := publishWithTools(t, "Package: foo\nVersion: 1:1\nArchitecture: amd64\nSection: misc\nPriority: optional\nMaintainer: A <a@example.org>\nHomepage: \nDescription: a \n b \n")
	for _, root := range []string{"reprepro", "aptly/public"} {
		files, dist := make(repository), os.DirFS(filepath.Join(dir, root, "dists/stable"))
		err := fs.WalkDir(dist, ".", func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				files[name], err = fs.ReadFile(dist, name)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		if entries, err := files.read(string(files["Release"]), nil); err != nil || len(entries) != 1 || entries[0].Irregular != "" {
			t.Errorf("%s: got %+v, %v", root, entries, err)
		}
		if err := openpgp.CheckText(files["Release"]); err != nil {
			t.Errorf("%s: %v", root, err)
		}
	}
}
