package image_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// lastRelease is the version whose source is in internal/test/testdata/released.
const lastRelease = "35ac18e54"

// unpackLastRelease unpacks the source of the last release. It returns a line for the shell that
// exports the version and the time of the commit, for which a build would otherwise ask Git.
func unpackLastRelease(t *testing.T, dir string) (exports string) {
	t.Helper()
	recording := testkit.Path("internal/test/testdata/released/" + lastRelease)
	testkit.Check(t, os.MkdirAll(dir, 0o755))
	harness.Succeed(t, dir, nil, "tar", "-xzf", filepath.Join(recording, "source.tar.gz"))
	version := strings.TrimSpace(readText(t, recording, "version.txt"))
	committed := testkit.Must(os.Stat(filepath.Join(dir, "go.mod"))).ModTime()
	return fmt.Sprintf("export VERSION=%s SOURCE_DATE_EPOCH=%d\n", version, committed.Unix())
}

func readText(t *testing.T, dir, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	testkit.Check(t, err)
	return string(data)
}

func TestTheLastReleaseKnowsItsVersionAndTimeWithoutGit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	exports := unpackLastRelease(t, dir)
	got := harness.Succeed(t, dir, nil, "sh", "-ec", exports+".ci/version deb; printenv SOURCE_DATE_EPOCH")
	// A clone of that commit gives these values.
	const want = "0.0.0+4122.g35ac18e54855\n1799437682\n"
	if got != want {
		t.Errorf("version and time are %q, want %q", got, want)
	}
}

// make test-image would notice a missing file only after it has built two other images.
func TestTheLastReleaseHasTheFilesThatBuildItsImage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	unpackLastRelease(t, dir)
	scripts := []string{harness.Succeed(t, dir, nil, "make", "--dry-run", "static", "image")}
	for _, name := range []string{".ci/image", ".ci/dist", "deploy/package/nfpm.yaml"} {
		scripts = append(scripts, readText(t, dir, name))
	}
	// A path may have the shell's stars and braces.
	path := regexp.MustCompile(`(\.ci|deploy|docs|tools/dist)([./-]([\w*]+|\{[\w,]+\}))+|[A-Z]+\.md|LICENSE`)
	named := path.FindAllString(strings.Join(scripts, "\n"), -1)
	// No script names these files, but go and mkosi read them.
	implied := "go.sum tools/dist.sum deploy/image/mkosi.conf"
	harness.Succeed(t, dir, nil, "bash", "-c", "ls -d "+implied+" "+strings.Join(named, " ")+" >/dev/null")
}
