package harness

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// usualDebianMirror is the fallback for machines whose apt has no Debian mirror, such as
// Ubuntu.
const usualDebianMirror = "http://deb.debian.org/debian"

// DebianMirror returns the URL of the Debian mirror that this machine's apt uses, or a
// default.
func DebianMirror(t *testing.T) string {
	t.Helper()
	urls := Succeed(t, "", nil, "apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian")
	for url := range strings.FieldsSeq(urls) {
		if strings.HasPrefix(url, "http") {
			return url
		}
	}
	return usualDebianMirror
}

// InstallDebian installs a new Debian system with apt and the given packages, and returns
// its root directory.
func InstallDebian(t *testing.T, suite string, packages ...string) string {
	t.Helper()
	testkit.Require(t, testkit.Mount)
	root := filepath.Join(t.TempDir(), "root")
	bootstrap(t, suite, root, "--include="+strings.Join(packages, ","))
	return root
}

// SharedDebian returns the directory of a Debian system with apt, which tests must not change. The options
// are for mmdebstrap. The system stays in the user's cache directory, so only the first test waits for it.
func SharedDebian(t *testing.T, suite string, options ...string) string {
	t.Helper()
	testkit.Require(t, testkit.Mount)
	digest := sha256.Sum256([]byte(strings.Join(options, "\n")))
	root := filepath.Join(testkit.Must(os.UserCacheDir()), "reprosign", fmt.Sprintf("debian-%s-%x", suite, digest[:4]))
	testkit.Check(t, os.MkdirAll(filepath.Dir(root), 0o755))

	// Other tests, also in other processes, wait here while the first test installs the system.
	lock := testkit.Must(os.Create(root + ".lock"))
	defer lock.Close()
	testkit.Check(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	if osfile.Exists(root) {
		return root
	}
	unfinished := root + ".unfinished"
	testkit.Check(t, os.RemoveAll(unfinished))
	bootstrap(t, suite, unfinished, options...)
	testkit.Check(t, os.Rename(unfinished, root))
	return root
}

// bootstrap installs Debian in a new directory. mmdebstrap gets only the mirror's URL, and not a line for
// sources.list, because it then finds Debian's keys even if the apt of this machine does not trust them.
func bootstrap(t *testing.T, suite, root string, options ...string) {
	t.Helper()
	command := []string{"--mount", "mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io"}
	Succeed(t, "", nil, "unshare", slices.Concat(command, options, []string{suite, root, DebianMirror(t)})...)
}
