package harness

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// DebianMirror returns the URL from which this machine gets Debian.
func DebianMirror(t *testing.T) string {
	t.Helper()
	urls := strings.Fields(Succeed(t, "", nil, "apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"))
	if len(urls) == 0 {
		t.Fatal("apt of this machine knows no repository of Debian")
	}
	return urls[0]
}

// InstallDebian returns the directory of a new Debian system with apt and some more packages.
func InstallDebian(t *testing.T, suite string, packages ...string) string {
	t.Helper()
	testkit.Require(t, testkit.Mount)
	root := filepath.Join(t.TempDir(), "root")
	Succeed(t, "", nil, "unshare", "--mount", "mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io", "--include="+strings.Join(packages, ","),
		suite, root, "deb "+DebianMirror(t)+" "+suite+" main")
	return root
}
