//go:build long

package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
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
		expect(t, failure.Refused, "1 added, 0 missing, 0 changed\n  added: xz-5.6.0/m4/build-to-host.m4\n", "they differ only in times",
			"xz-5.4.6.tar.gz, compared with the built xz-5.6.0.tar.gz", "not built: ", "does not reproduce 4 files")
	if string(testkit.Must(os.ReadFile(path("planted")))) != string(planted) {
		t.Error("--out has replaced the file that differs")
	}
	build("--compare", path("absent")).expect(t, failure.Usage, "--compare: ")
}
