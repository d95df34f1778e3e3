package remote_test

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// TestMain hides the developer's configuration of git and rclone.
func TestMain(m *testing.M) {
	for _, name := range []string{"GIT_CONFIG_GLOBAL", "GIT_CONFIG_SYSTEM", "RCLONE_CONFIG"} {
		if err := os.Setenv(name, os.DevNull); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// files maps the names of files to their content.
type files map[string]string

const (
	index      = "dists/stable/InRelease"
	oldPackage = "pool/old_1+b1.deb"
	newPackage = "pool/new_2+b1.deb"
	marker     = ".reprosign-upload.txt"
)

// published is the repository with which a host starts.
var published = files{index: "index 1", oldPackage: "old package"}

// with returns f and more in a new map.
func (f files) with(more files) files {
	all := maps.Clone(f)
	maps.Copy(all, more)
	return all
}

// digests returns the argument of UploadPackages for an index that lists f.
func (f files) digests() map[string]attest.Digest {
	digests := map[string]attest.Digest{}
	for name, content := range f {
		digests[name] = attest.SHA256([]byte(content))
	}
	return digests
}

func writeFiles(t *testing.T, dir string, f files) {
	t.Helper()
	for name, content := range f {
		path := filepath.Join(dir, name)
		testkit.Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		testkit.Check(t, os.WriteFile(path, []byte(content), 0o755))
	}
}

// readFiles returns the files below dir, without the hidden directories and the marker.
func readFiles(t *testing.T, dir string) files {
	t.Helper()
	found := files{}
	tree := os.DirFS(dir)
	testkit.Check(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." || name == marker {
			return err
		}
		if !entry.IsDir() {
			found[name] = string(testkit.Must(fs.ReadFile(tree, name)))
		} else if strings.HasPrefix(entry.Name(), ".") {
			return fs.SkipDir
		}
		return nil
	}))
	return found
}

func wantFiles(t *testing.T, got, want files) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the files differ (-want +got):\n%s", diff)
	}
}

// wantError fails the test unless err is not nil and each of parts occurs in its message or
// advice.
func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error, want %q", parts)
	}
	text := failure.InlineAdvice(err).Error()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("the error lacks %q:\n%s", part, text)
		}
	}
}

func wantChanged(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, remote.ErrChanged) {
		t.Fatalf("got %v, want ErrChanged", err)
	}
}

// testHost is a local directory that rclone uses as a bucket, or the directory apt in the branch pages of a
// bare Git repository.
type testHost struct {
	t       *testing.T
	dir     string
	address remote.Address
}

func emptyBucket(t *testing.T) *testHost {
	dir := t.TempDir()
	return &testHost{t: t, dir: dir, address: testkit.Must(remote.Parse(dir))}
}

func emptyBranch(t *testing.T) *testHost {
	dir := t.TempDir()
	h := &testHost{t: t, dir: dir, address: testkit.Must(remote.Parse("git+file://" + dir + "#pages:apt"))}
	h.shell("git init -q --bare -b pages; git config uploadpack.allowFilter true")
	return h
}

// fill uploads the files in published to an empty host, and returns h.
func (h *testHost) fill() *testHost {
	h.t.Helper()
	c := h.download()
	writeFiles(h.t, c.Dir, published)
	h.upload(c)
	return h
}

// onBothHosts runs test once with a bucket and once with a Git branch, each filled with the
// files in published.
func onBothHosts(t *testing.T, test func(t *testing.T, h *testHost)) {
	t.Parallel()
	for name, empty := range map[string]func(*testing.T) *testHost{"bucket": emptyBucket, "branch": emptyBranch} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, empty(t).fill())
		})
	}
}

// shell runs a script in the host's directory, and returns its output.
func (h *testHost) shell(script string) string {
	h.t.Helper()
	cmd := exec.CommandContext(h.t.Context(), "sh", "-ec", script)
	cmd.Dir = h.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		h.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// change runs a script in the repository's directory on the host, as a tool other than reprosign would.
func (h *testHost) change(script string) {
	h.t.Helper()
	if !h.address.IsBranch() {
		h.shell(script)
		return
	}
	site := h.t.TempDir()
	h.shell("git clone -q . " + site + "; mkdir -p " + site + "/apt; cd " + site + "/apt\n" + script + "\ncd " + site + `
		git add --all --force
		git -c user.name=Vendor -c user.email=vendor@example.org commit -q -m Site
		git push -q origin HEAD:pages`)
}

// served returns the repository's files on the host. In a bucket, each file with "+" in its
// name must have a twin with spaces instead; served checks the twins and omits them.
func (h *testHost) served() files {
	h.t.Helper()
	if h.address.IsBranch() {
		site := h.t.TempDir()
		h.shell("git clone -q . " + site)
		return readFiles(h.t, filepath.Join(site, "apt"))
	}
	found := readFiles(h.t, h.dir)
	for _, name := range slices.Collect(maps.Keys(found)) {
		twin := strings.ReplaceAll(name, "+", " ")
		if twin == name {
			continue
		}
		if found[twin] != found[name] {
			h.t.Errorf("the twin of %s has %q, want %q", name, found[twin], found[name])
		}
		delete(found, twin)
	}
	return found
}

// download returns a local copy of the repository without its packages.
func (h *testHost) download() *remote.Copy {
	h.t.Helper()
	c, err := remote.DownloadIndexes(h.t.Context(), h.address, h.t.TempDir())
	testkit.Check(h.t, err)
	h.t.Cleanup(func() { testkit.Check(h.t, c.Close()) })
	return c
}

// addPackages writes packages into a copy, and uploads them.
func (h *testHost) addPackages(c *remote.Copy, packages files) (sent int, err error) {
	h.t.Helper()
	writeFiles(h.t, c.Dir, packages)
	return c.UploadPackages(h.t.Context(), packages.digests())
}

// upload uploads the packages of a copy, and then its other files.
func (h *testHost) upload(c *remote.Copy) remote.Summary {
	h.t.Helper()
	packages := readFiles(h.t, c.Dir)
	maps.DeleteFunc(packages, func(name, _ string) bool { return !strings.HasSuffix(name, ".deb") })
	_, err := c.UploadPackages(h.t.Context(), packages.digests())
	testkit.Check(h.t, err)
	summary, err := c.Upload(h.t.Context())
	testkit.Check(h.t, err)
	return summary
}

// publish runs a complete job that downloads the repository, adds or replaces the files f,
// and uploads it.
func (h *testHost) publish(f files) {
	h.t.Helper()
	c := h.download()
	testkit.Check(h.t, c.Fetch(h.t.Context(), slices.Collect(maps.Keys(f))...))
	writeFiles(h.t, c.Dir, f)
	h.upload(c)
}
