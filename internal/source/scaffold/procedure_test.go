package scaffold_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

const publishingJob = ".github/workflows/a.yml"

func TestTemplatesFollowHowTheProjectHasPublished(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		files files
		want  []string
	}{
		{files{"doc/admin/RELEASING.md": "\t# sha256sum <file> > a-X.tar.gz.SHA256SUM\r\n"}, []string{`checksums: "*.SHA256SUM"`, "!upload"}},
		{files{publishingJob: "make dist dist-zip\nsha256sum a-* > sha256sum.txt\ngh release upload"}, []string{"make dist-zip", "VERSION.zip", "checksums: sha256sum.txt", "a.yml:3 is not translated"}},
		{files{publishingJob: "gh release create", "ci/make-release": "zip a.zip a.exe"}, []string{"a.yml:1 is ignored", "programs for Windows", "!.zip"}},
		{files{publishingJob: "wget $URL/b.tar.xz.sha256\nos: windows-latest\ngh release create"}, []string{"!xz", "!checksums", "!Windows"}},
		{files{publishingJob: "make dist-xz a.exe\n# gh release create", "RELEASE-NOTES": "dist-xz"}, []string{"!xz", "!upload"}},
		{files{publishingJob: "reprosign submit\ngh release upload a.exe"}, []string{"!upload"}},
		{files{"release": strings.Repeat(" ", scaffold.MaxFile+1)}, []string{"make dist"}},
	} {
		maps.Copy(c.files, files{"configure.ac": "AM_INIT_AUTOMAKE", "Makefile.am": ""})
		expect(t, generated(t, c.files, scaffold.Options{Archives: noArchives}), c.want...)
	}
}

func TestReviewSaysThatCIPublishesPrograms(t *testing.T) {
	t.Parallel()
	s := sourceOf(files{publishingJob: "gh release upload a.dmg"})
	expectFinding(t, scaffold.Review(s, project.Summary{}, ""), "programs for macOS")
	expectFinding(t, scaffold.Review(s, project.Summary{Chosen: true}, ""), "")
}

func TestASourceHasTheFormatsOfTheScriptThatPacksIt(t *testing.T) {
	t.Parallel()
	tree := files{"CMakeLists.txt": "", "make-dist.sh": "git archive -o $a.zip HEAD\nbzip2 -9 <$a\nlzip -9 <$a", "distance.sh": "a.tar.zst"}
	expect(t, generated(t, tree, scaffold.Options{Archives: noArchives}), "VERSION.zip", "VERSION.tar.bz2", "VERSION.tar.lz", "!zst")
}

func TestGoreleaserIsNoticedWhereverItsConfigurationIs(t *testing.T) {
	t.Parallel()
	for job, want := range map[string]string{
		"run: bin/goreleaser --clean --config ./.ci/go.yml": "checksums: SUMS",
		"args: release -f .ci/go.yml":                       "checksums: SUMS",
		"uses: goreleaser/goreleaser-action@v6":             "_checksums.txt",
	} {
		tree := files{
			"go.mod": "module example.org/a\n\ngo 1.24.0\n", "main.go": "package main\nfunc main() {}\n",
			".ci/go.yml": "checksum: {name_template: SUMS}", publishingJob: job,
		}
		expect(t, generated(t, tree, scaffold.Options{Archives: noArchives}), want)
	}
}

func TestAScriptThatPacksTheReleaseIsNamedInTheBuildFile(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"rm -r $a/test\ntar -cJf $a.tar.xz $a":              `# left out: the steps of "release.sh"`,
		"tar --owner=0 -cf $a.tar $a":                       "# left out",
		"# git archive\ntar -xf cache.tar\ngit push --tags": "!left out",
	} {
		expect(t, generated(t, files{"meson.build": "", "release.sh": script}, scaffold.Options{Archives: noArchives}), want)
	}
}

// A build file would end the warning.
func TestTheBuiltInRulesAreNotConfirmedIfCIPublishesMore(t *testing.T) {
	t.Parallel()
	s := sourceOf(files{publishingJob: "run: goreleaser release --config $FILE"})
	_, err := scaffold.Generate(t.Context(), s, scaffold.Options{Archives: noArchives})
	expect(t, fmt.Sprint(err), "no template suits", "the archives of goreleaser")
}

func TestDoxygenIsInstalledOnlyIfTheTarballHasItsManual(t *testing.T) {
	t.Parallel()
	for rule, want := range map[string]string{"dist-hook: html": "doxygen", "all-local: html": "!doxygen"} {
		tree := files{"configure.ac": "AM_INIT_AUTOMAKE", "Makefile.am": "html:\n\tdoxygen\n" + rule}
		expect(t, generated(t, tree, scaffold.Options{Archives: noArchives}), want)
	}
}

func TestReviewSaysThatFlitsOwnCommandPacksMore(t *testing.T) {
	t.Parallel()
	for call, want := range map[string]string{"flit build --setup-py": "[tool.flit.sdist]", "flit build --no-use-vcs": ""} {
		s := sourceOf(files{"Makefile": "package:\n\t" + call})
		expectFinding(t, scaffold.Review(s, project.Summary{Python: true}, ""), want)
	}
}
