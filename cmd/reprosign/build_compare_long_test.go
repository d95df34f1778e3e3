//go:build long

package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongBuildTellsAPlantedFileFromOtherTimes(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{".reprosign.yaml": "name: xz\n", "m4/own.m4": "own\n"})
	r.Tag("v5.6.0")
	dir := t.TempDir()
	path := func(subdirectory string) string { return filepath.Join(dir, subdirectory, "xz-5.6.0.tar.gz") }
	build := func(args ...string) localBuild {
		return buildLocally(t.Context(), t, io.Discard, append(args, r.Dir)...)
	}
	build("--out", filepath.Join(dir, "built")).expect(t, failure.OK)
	pack := exec.CommandContext(t.Context(), "sh", "-ec", `mkdir honest planted; tar -xpf built/*
tar --mtime=@1 -czf honest/xz-5.6.0.tar.gz xz-5.6.0
echo planted >xz-5.6.0/m4/build-to-host.m4
tar -czf planted/xz-5.6.0.tar.gz xz-5.6.0
cp honest/xz-5.6.0.tar.gz xz-5.4.6.tar.gz; touch other.zip`)
	pack.Dir = dir
	testkit.Check(t, pack.Run())

	build("--compare", filepath.Join(dir, "built")).expect(t, failure.OK, "same: "+path("built"))
	planted := testkit.Must(os.ReadFile(path("planted")))
	build("--out", filepath.Join(dir, "planted"), "--compare", path("planted"), path("honest"), filepath.Join(dir, "xz-5.4.6.tar.gz"), filepath.Join(dir, "other.zip")).
		expect(t, failure.Refused, "1 added, 0 missing, 0 changed\n  added: xz-5.6.0/m4/build-to-host.m4; not in the commit\n", "they differ only in times",
			"xz-5.4.6.tar.gz, compared with the built xz-5.6.0.tar.gz", "not built: ", "does not reproduce 4 files")
	if string(testkit.Must(os.ReadFile(path("planted")))) != string(planted) {
		t.Error("--out has replaced the file that differs")
	}
	build("--compare", path("absent")).expect(t, failure.Usage, "--compare: ")
}

func TestLongBuildTellsAPlantedFileFromACommittedFile(t *testing.T) {
	t.Parallel()
	const buildFile = "name: tiny\noutputs: [tiny-1.0.tar]\ncommand: git archive --prefix=tiny-1.0/ -o tiny-1.0.tar HEAD main.c"
	r := gitsourcetest.New(t, map[string]string{".reprosign.yaml": buildFile, "main.c": "int main;\n", "extra.sh": "echo committed\n"})
	r.Tag("v1.0")
	shipped := filepath.Join(t.TempDir(), "tiny-1.0.tar")
	compare := func(args ...string) localBuild {
		r.Git(append([]string{"archive", "--prefix=tiny-1.0/", "-o", shipped}, args...)...)
		return buildLocally(t.Context(), t, io.Discard, r.Dir, "--compare", shipped)
	}

	b := compare("HEAD", "main.c", "extra.sh")
	b.expect(t, failure.Refused, "added: tiny-1.0/extra.sh; same as in the commit", "pack them too")
	if strings.Contains(b.said, "compromised") {
		t.Errorf("a committed file is called suspect:\n%s", b.said)
	}

	// The build uses an uncommitted build file, which must not pass for the commit's file.
	testkit.Check(t, os.WriteFile(filepath.Join(r.Dir, ".reprosign.yaml"), []byte(buildFile+" # planted"), 0o644))
	testkit.Check(t, os.WriteFile(filepath.Join(r.Dir, "extra.sh"), []byte("echo planted\n"), 0o644))
	compare("--add-file=.reprosign.yaml", "--add-file=extra.sh", "HEAD", "main.c").expect(t, failure.Refused,
		".reprosign.yaml (content); differs from the commit", "extra.sh (content); differs from the commit", "may be compromised")

	r.Commit(map[string]string{".reprosign.yaml": buildFile + " extra.sh"})
	compare("HEAD", "main.c", "extra.sh").expect(t, failure.OK, "same: "+shipped)
}

func TestLongBuildComparesATarballOfAnotherNameWithGeneratedPages(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{".reprosign.yaml": "name: libfuse3\n", "m4/own.m4": "own\n", "NEWS": "old\n"})
	r.Tag("v3.1")
	dir := t.TempDir()
	buildLocally(t.Context(), t, io.Discard, r.Dir, "--out", dir).expect(t, failure.OK)
	pack := exec.CommandContext(t.Context(), "sh", "-ec", `tar -xpf libfuse3-3.1.tar.gz; cp libfuse3-3.1.tar.gz copy-3.1.tar.gz
mv libfuse3-3.1 fuse-3.1; cd fuse-3.1
mkdir html; seq -f html/%g.html 300 | xargs touch m4/planted.m4
echo new >NEWS; rm .reprosign.yaml
tar -czf ../fuse-3.1.tar.gz -C .. fuse-3.1`)
	pack.Dir = dir
	testkit.Check(t, pack.Run())

	b := buildLocally(t.Context(), t, io.Discard, r.Dir, "--compare", filepath.Join(dir, "fuse-3.1.tar.gz"))
	b.expect(t, failure.Refused, "the name differs: the built file is named libfuse3-3.1.tar.gz", "the top directory is named fuse-3.1/ instead of libfuse3-3.1/",
		"added: fuse-3.1/html/ (the whole directory, with 300 files); not in the commit\n  added: fuse-3.1/m4/planted.m4; not in the commit\n", "reprosign's build file",
		"| -old\n    | +new\n", "may be compromised", "read the full list in "+b.cache)
	_, rest, _ := strings.Cut(b.said, "read the full list in ")
	list, _, _ := strings.Cut(rest, "\n")
	if !strings.Contains(string(testkit.Must(os.ReadFile(list))), "added: fuse-3.1/html/300.html; not in the commit\n") {
		t.Error("the full list lacks a page")
	}
	buildLocally(t.Context(), t, io.Discard, r.Dir, "--compare", filepath.Join(dir, "copy-3.1.tar.gz")).
		expect(t, failure.Refused, "the content is the same", "rename yours to libfuse3-3.1.tar.gz")
}

func TestLongBuildListsTheMembersInWhichItsTwoBuildsDiffer(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{
		".reprosign.yaml": "name: hello\noutputs: ['*.tar']\ncommand: mkdir a && date +%s%N >a/stamp && tar -cf hello-$REPROSIGN_VERSION.tar a\n",
	})
	buildLocally(t.Context(), t, io.Discard, r.Dir).expect(t, failure.Refused, "  changed: a/stamp (content)")
}

func TestLongBuildNamesAnotherVersionOfGoAndItsAdviceHelps(t *testing.T) {
	t.Parallel()
	toolchain, _, _ := strings.Cut(runtime.Version(), " ")
	r := gitsourcetest.New(t, map[string]string{
		"go.mod":  "module example.org/hello\n\ngo 1.21\n",
		"main.go": "package main\n\nfunc main() {}\n",
		// This version is too old to have compiled the test.
		".github/workflows/a.yml": "on: release\njobs: {a: {steps: [{uses: actions/setup-go@v6, with: {go-version: 1.25.0}}]}}\n",
	})
	own := filepath.Join(t.TempDir(), "hello_v1.0.0_linux_"+runtime.GOARCH)
	release := func(tag, buildFile string) localBuild {
		r.Commit(map[string]string{".reprosign.yaml": buildFile})
		r.Tag(tag)
		build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-o", own)
		build.Dir, build.Env = r.Dir, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildvcs=auto")
		testkit.Check(t, build.Run())
		return buildLocally(t.Context(), t, io.Discard, r.Dir, "--compare", own)
	}
	buildLocally(t.Context(), t, io.Discard, r.Dir, "--init").expect(t, failure.OK, "go.toolchain is go1.25.0")

	b := release("v1.0.0", string(testkit.Must(os.ReadFile(filepath.Join(r.Dir, ".reprosign.yaml")))))
	b.expect(t, failure.Refused, "build: Go toolchain: go1.25.0", "another version of Go; the file names "+toolchain+" instead of go1.25.0")
	_, rest, _ := strings.Cut(b.said, ".reprosign.yaml, and compare again: ")
	setting, _, _ := strings.Cut(rest, "\n")
	release("v1.0.1", setting+"\n").expect(t, failure.OK, "same: "+own)
}
