package repodir_test

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// builtRPM is an rpm of widget. It has the usual file name unless fileName is set.
type builtRPM struct {
	version, architecture, fileName string
	tags                            map[uint32]any
}

func (b builtRPM) write(t *testing.T) string {
	t.Helper()
	p := rpmtest.Package{Name: "widget", Version: b.version, Architecture: b.architecture, Tags: b.tags}
	path := filepath.Join(t.TempDir(), cmp.Or(b.fileName, p.FileName()))
	testkit.Check(t, os.WriteFile(path, rpmtest.Pack(p), 0o644))
	return path
}

// requiring returns the tags for one requirement without an operator, as nfpm stores what it cannot parse.
func requiring(name, version string) map[uint32]any {
	return map[uint32]any{1049: []string{name}, 1050: []string{version}, 1048: []uint32{0}}
}

func previewRPMs(t *testing.T, files []builtRPM) []string {
	t.Helper()
	var paths []string
	for _, file := range files {
		paths = append(paths, file.write(t))
	}
	return repodir.PreviewFiles(paths, true).Warnings
}

func TestAPreviewNamesEachRPMThatWouldNotReachCustomersAsMeant(t *testing.T) {
	t.Parallel()
	for want, files := range map[string][]builtRPM{
		"widget-1-1.amd64.rpm has the architecture amd64, so no usual machine installs it; build it with x86_64": {{version: "1", architecture: "amd64"}},

		"build it with armv7hl":           {{version: "1", architecture: "armhfp"}},
		"`rpm --eval '%{_target_cpu}'`":   {{version: "1", architecture: "x68_64"}},
		`write "lib >= 2.0"`:              {{version: "1", tags: requiring("lib>=2.0", "")}},
		"its file name lacks the version": {{version: "1", architecture: "x86_64", fileName: "widget_linux_amd64.rpm"}},

		"widget is built for el8, el9 and fc41, but from one index every machine gets 1-1.fc41": {
			{version: "1-1.el8", architecture: "x86_64"},
			{version: "1-1.fc41", architecture: "x86_64"},
			{version: "1-1.el9", architecture: "x86_64"},
			{version: "1-1.el8", architecture: "aarch64"},
			{version: "1-1.fc41", architecture: "aarch64"},
			{version: "1-1.el9", architecture: "aarch64"},
		},
		"widget-1-2.noarch.rpm together with widget-1-1.noarch.rpm": {{version: "1-1"}, {version: "1-2"}},
		"widget-1-1.x86_64.rpm together with widget-1-1.noarch.rpm": {{version: "1"}, {version: "1", architecture: "x86_64"}},
	} {
		got := previewRPMs(t, files)
		if len(got) != 1 {
			t.Errorf("got %q, want one warning with %q", got, want)
			continue
		}
		if !strings.Contains(got[0], want) {
			t.Errorf("got %q, want %q", got[0], want)
		}
	}
}

func TestAPreviewIsSilentAboutOrdinaryRPMs(t *testing.T) {
	t.Parallel()
	binary, source := rpmtest.Build(t, "hello", "1.0")
	dir := t.TempDir()
	paths := []string{filepath.Join(dir, "hello-1.0-1.noarch.rpm"), filepath.Join(dir, "hello-1.0-1.src.rpm")}
	testkit.Check(t, os.WriteFile(paths[0], binary, 0o644), os.WriteFile(paths[1], source, 0o644))
	for _, architecture := range []string{"x86_64", "x86_64_v3", "i686", "aarch64", "armv7hl", "ppc64le", "s390x", "riscv64", "loongarch64"} {
		paths = append(paths, builtRPM{version: "1-1.el9", architecture: architecture}.write(t))
	}
	if got := repodir.PreviewFiles(paths, true).Warnings; got != nil {
		t.Errorf("got %q", got)
	}
}

func TestAnRPMWithDebiansSpellingOfADependencyIsRefused(t *testing.T) {
	t.Parallel()
	err := repodir.CheckPackage(builtRPM{version: "1", tags: requiring("absent", "| lib")}.write(t))
	if !errors.Is(err, repodir.ErrMisspelled) {
		t.Fatalf("got %v", err)
	}
	if !strings.Contains(err.Error(), "(absent or lib)") {
		t.Errorf("the error lacks rpm's spelling: %v", err)
	}
	testkit.Check(t, repodir.CheckPackage(builtRPM{version: "1", tags: requiring("(absent or lib)", "")}.write(t)))
}

func TestTheDistributionOfAnRPMIsTakenFromItsRelease(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{
		"1.0-1.el8": "el8", "2:1.0-3.el9_4.1": "el9", "1.0-1.fc41": "fc41", "1.0-1.amzn2023.0.1": "amzn2023", "1.0-lp155.2.1": "lp155",
		"1.0-1.openSUSE": "opensuse", "1.0-0.1.rc1.el8": "el8", "1.0-1.20240101git1a2b3c.fc41": "fc41",
		"1.0-1": "", "1.0~el8-1": "", "1.0-0.2.beta2": "", "1.0-1.git1234": "", "1.0-5.g1a2b3c4": "",
	} {
		if got := repodir.DistributionOf(version); got != want {
			t.Errorf("%s is for %q, want %q", version, got, want)
		}
	}
}

func TestOnlyAnAddedRPMThatCompetesWithAnotherDistributionGetsAWarning(t *testing.T) {
	t.Parallel()
	builds := func(versions string) (all []packaging.Description) {
		for version := range strings.FieldsSeq(versions) {
			all = append(all, packaging.Description{Name: "widget", Version: version, Architecture: "x86_64"})
		}
		return all
	}
	for _, c := range []struct {
		added, listed string
		warnings      int
		refusals      int
	}{
		{"2-1.el8", "2-1.fc41", 1, 1},
		{"2-2.el8", "2-1.el8 1-1.el8", 0, 0},
		{"2-1.fc41", "1-1.el8", 1, 1},
		{"3-1.el9", "1-1.el8 2-1.el9", 0, 0}, // The vendor has moved on to another distribution.
		{"1-1.el8 2-1.el9", "", 0, 0},
		{"2-1.el9", "1-1.el8 1-1.el9", 0, 0},
		{"2-1.el8", "2-1.el8 2-1.fc41", 1, 0},
		{"2-1.r1235", "1-1.r1234", 1, 0},
	} {
		if got := repodir.FindMixedDistributions(builds(c.added), builds(c.listed)); len(got) != c.refusals {
			t.Errorf("%s beside %s: got %q, want %d refusals", c.added, c.listed, got, c.refusals)
		}
		if got := repodir.WarnOfDistributions(builds(c.added), builds(c.listed)); len(got) != c.warnings {
			t.Errorf("%s beside %s: got %q, want %d warnings", c.added, c.listed, got, c.warnings)
		}
	}
}
