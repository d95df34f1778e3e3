package goreleaser_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// standIn is a go whose programs say how they were built. Compiling takes a minute for each target.
const standIn = `#!/bin/sh
[ "$1" = build ] || exit 0
for a; do case $last in -o) file=$a ;; -ldflags | -tags) said="$said $a" ;; esac; last=$a; done
mkdir -p "${file%/*}"
printf '%s\n' "$GOOS $GOARCH$GOARM$GOAMD64$said $a" >"$file"
`

var tree = fstest.MapFS{
	"LICENSE": {}, "README.md": {}, "@list": {}, "deb.service": {}, "docs/a b.md": {}, "docs/man/hello.1": {},
	"comp/bash/hello": {}, "comp/zsh/_hello": {}, "locale/de/a.po": {}, "locale/de_CH/a.po": {},
	"go": {Data: []byte(standIn)},
}

const workflow = `jobs:
  a: {steps: [{run: touch made.txt}, {run: goreleaser release --snapshot}]}
  b:
    steps:
    - run: gem install ronn
    - run: ronn hello.8.ronn
    - run: echo early >made.txt
    - run: curl -O https://example.org/fetched.txt
    - run: npm run build
    - uses: goreleaser/goreleaser-action@v6
    - run: echo late >made.txt
`

func translate(config string) (*goreleaser.Release, error) {
	return goreleaser.Translate(config, goreleaser.Project{Tree: tree, Name: "hello", Module: "example.org/hello", Workflows: []string{workflow}})
}

const oneProgram = "archives: [{format: binary, name_template: hello}]\nbuilds:\n- targets: [linux_amd64]\n  "

func TestTheScriptMakesGoreleasersFiles(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ config, look, want string }{
		"defaults": {"build: {goos: [darwin]}", "ls; tar -tf *arm64*; tar -xOf *arm64* hello", `
hello_1.2.0-rc1_darwin_amd64.tar.gz
hello_1.2.0-rc1_darwin_arm64.tar.gz
LICENSE
README.md
hello
darwin arm64 -s -w -X main.version=1.2.0-rc1 -X main.commit=0123456789 -X main.date=1980-01-11T19:06:40Z -X main.builtBy=goreleaser .`},
		"variants, overrides and wrapping": {`
builds:
- goos: [linux, windows]
  goarch: [amd64, arm]
  goarm: [6, 7]
  goamd64: [v3]
  ignore: [{goarm: 6}]
  ldflags: ['{{trimprefix .Tag "v"}} {{.ShortCommit}} {{.Minor}} {{time "2006-01"}} -X a={{.Env.CI}}']
  overrides: [{goos: linux, goarch: arm, goarm: 7, tags: [a, b]}]
archives:
- name_template: '{{title .Os}}-{{.Arch}}{{.Arm}}'
  replacements: {amd64: x86_64}
  wrap_in_directory: true
  format_overrides: [{goos: windows, formats: [zip]}]
  files: [docs/*.md, none*, {src: LICENSE, dst: doc/copyright}, {src: docs/**/*, strip_parent: true}]
`, "ls; tar -tf *arm7* | grep -v /$ | sort; for f in L*; do tar -xOf $f; done; bsdtar -tf *.zip '*.exe'", `
Linux-arm7.tar.gz
Linux-x86_64.tar.gz
Windows-x86_64.zip
Linux-arm7/doc/copyright
Linux-arm7/docs/a b.md
Linux-arm7/hello
Linux-arm7/hello.1
linux arm7 a,b 1.2.0-rc1 0123456 2 1980-01 .
linux amd64v3 1.2.0-rc1 0123456 2 1980-01 .
Windows-x86_64/hello.exe`},
		"several builds": {`
builds:
- {<<: &all {ldflags: -s, goarch: [arm64]}, id: a, binary: a, main: ./a, goos: [linux, windows]}
- {<<: *all, id: b, binary: b, main: ./b, goos: [darwin, linux]}
archives: [{formats: binary, name_template: '{{.Binary}}-{{.Os}}'}]
`, "grep . *", `
a-linux:linux arm64 -s ./a
a-windows.exe:windows arm64 -s ./a
b-darwin:darwin arm64 -s ./b
b-linux:linux arm64 -s ./b`},
		"a file that the workflow makes, and one that looks like an option": {
			"build: {targets: [linux_amd64], ldflags: -s}\narchives: [{files: [made.txt, '@list', docs/*.pdf]}]",
			"tar -tf *; tar -xOf * made.txt", "\n@list\nhello\nmade.txt\nearly",
		},
		"paths below the common directory, and modes": {`
build: {targets: [linux_amd64]}
archives:
- files:
  - {src: 'comp/**/*', dst: completions}
  - {src: 'locale/*/*.po', dst: po}
  - {src: 'docs/*/*.1', dst: man}
  - {src: 'docs/*.md', dst: man, info: {mode: 0755}}
  - {src: LICENSE, info: {mode: 0o755}}
`, `mkdir x; tar -xf *.gz -C x; cd x; find * -type f | sort; echo; find * -type f -perm -100 | sort`, `
LICENSE
completions/bash/hello
completions/zsh/_hello
hello
man/a b.md
man/hello.1
po/de/a.po
po/de_CH/a.po

LICENSE
hello
man/a b.md`},
		"text stays text": {
			oneProgram +
				"ldflags: a $(false) `false` %s \\ \"b\"\n  hooks:\n    pre: echo $HOME; 'a  b' {{.Os}}",
			"cat hello", "\n$HOME; a  b linux\nlinux amd64 a $(false) `false` %s \\ \"b\" .",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, err := translate(c.config)
			testkit.Check(t, err)
			script := strings.Join(r.Script, "\n")
			// The shell writes the program: a file that this process has open could not be run.
			sh := exec.Command("sh", "-ec", "install -D go bin/go\n"+script+"\ncd "+goreleaser.Out+"\n"+c.look)
			sh.Dir = t.TempDir()
			sh.Env = []string{
				"PATH=" + filepath.Join(sh.Dir, "bin") + ":" + os.Getenv("PATH"), "SOURCE_DATE_EPOCH=316465600",
				"REPROSIGN_VERSION=1.2.0-rc1", "REPROSIGN_TAG=v1.2.0-rc1", "REPROSIGN_COMMIT=0123456789",
			}
			testkit.Check(t, os.CopyFS(sh.Dir, tree))
			got, err := sh.CombinedOutput()
			if diff := cmp.Diff(c.want+"\n", "\n"+string(got)); err != nil || diff != "" {
				t.Errorf("%v, (-want +got):\n%s\n%s", err, diff, script)
			}
		})
	}
}

// warnings maps configurations to a part of their warnings, or of their error.
var warnings = map[string]string{
	"dockers: [{}]":                                    "container images",
	"archives: [{files: [fetched.txt]}]":               "not in the tree",
	"archives: [{files: [docs/*.pdf]}]":                "not in the tree",
	"build: {targets: [linux_esac]}":                   "is not a target",
	"novelty: true":                                    `"novelty"`,
	"env: [CGO_ENABLED=1]":                             "darwin/arm64 of the build",
	"checksum: {algorithm: md5}":                       "left out: the checksums",
	"archives: [{files: [hello.1]}]":                   "not in the tree",
	"archives: [{name_template: same}]":                "is already used",
	"before: {hooks: [go install a@latest]}":           "requires the network",
	"nfpms: [{formats: [deb], file_name_template: a}]": "usual file names",
	"nfpms: [{}, {formats: [deb], package_name: a}]":   `left out: the package "a"`,
	"builds: [{builder: rust}]":                        "none of its files",
	"includes: [a]":                                    "included files",
	"a: &a [*a]":                                       "line 1: the alias",
	"text":                                             "expected settings",

	"archives: [{files: [{src: LICENSE, info: {owner: a}}]}]":      `"owner" of archives.files.info`,
	"archives: [{files: [{src: LICENSE, info: {mode: 0600}}]}]":    `the mode "0600"`,
	"nfpms: [{formats: [deb], description: reads $HOME}]":          "the $ in line 1",
	"build: {targets: [linux_loong64]}\nnfpms: [{formats: [rpm]}]": "loongarch64",
	"build: {goos: [windows]}\nnfpms: [{formats: [msix]}]":         `the format "msix"`,
	"nfpms: [{formats: [deb], deb: {lintian_overrides: [a]}}]":     "lintian_overrides",

	"nfpms: [{formats: [rpm], contents: [{src: '{{.Format}}.service', dst: /a}]}]": `left out: "rpm.service"`,
	"nfpms: [{formats: [rpm], contents: [{src: '{{.Env.CI}}', dst: /a}]}]":         `the file "/a" of packages`,

	"nfpms: [{formats: [deb], package_name: Tiny}]":                    "package_name",
	"nfpms: [{formats: [deb], dependencies: [a >= 1]}]":                `write "a (>= 1)"`,
	"nfpms: [{formats: [deb], file_name_template: 'hello_{{.Arch}}'}]": "lacks the version",

	oneProgram + `ldflags: -X a={{.PreviousTag}}`:             `"-X a=…"`,
	oneProgram + `ldflags: -X a={{replace .Version "." "_"}}`: "line 4, which cannot be evaluated",
	oneProgram + `ldflags: -s {{if .Prerelease}}-w{{end}}`:    "cannot be evaluated",
	oneProgram + `ldflags: -s {{range 99}}{{end}}`:            "cannot be evaluated",
}

func TestWhatIsLeftOutIsAWarning(t *testing.T) {
	t.Parallel()
	for config, want := range warnings {
		r, err := translate(config)
		got := fmt.Sprint(err)
		if err == nil {
			got = strings.Join(r.Warnings, "\n")
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", config, got, want)
		}
	}
}

const variantBuilds = "build: {goos: [linux], goarch: [amd64, arm, mips], goarm: [5, 6, 7], goamd64: [v1, v3], gomips: [hardfloat, softfloat]}\n"

func TestTheNotesNameTheVariantsThatPublishLeavesOut(t *testing.T) {
	t.Parallel()
	r := testkit.Must(translate(variantBuilds + "nfpms: [{formats: [deb, archlinux], package_name: a_b}]"))
	notes := strings.Join(r.Notes, "\n")
	for _, file := range []string{"armv7.deb", "amd64v3.deb", "amd64v3.pkg.tar.zst", "mips_hardfloat.deb"} {
		if !strings.Contains(notes, "leaves out a_b_VERSION_linux_"+file) {
			t.Errorf("no note of %s in:\n%s", file, notes)
		}
	}
	if r.Warnings != nil {
		t.Errorf("got the warnings %q", r.Warnings)
	}
}

func TestTheConventionalFileNameGoesToTheVariantForMoreMachines(t *testing.T) {
	t.Parallel()
	r := testkit.Must(translate(variantBuilds + "nfpms: [{formats: [deb], file_name_template: '{{.ConventionalFileName}}'}]"))
	got := regexp.MustCompile(`linux_\w+`).FindAllString(strings.Join(r.Warnings, "\n"), -1)
	leftOutAndKept := []string{"linux_amd64_v3", "linux_amd64_v1", "linux_arm_7", "linux_arm_6", "linux_mips_hardfloat", "linux_mips_softfloat"}
	if diff := cmp.Diff(got, leftOutAndKept); diff != "" {
		t.Errorf("%q: got - want +:\n%s", r.Warnings, diff)
	}
}

func TestTheContentsOfAPackageMayDependOnItsFormat(t *testing.T) {
	t.Parallel()
	for entry, want := range map[string]string{
		"src: LICENSE, dst: '/{{.Format}}'":                "{dst: /deb, packager: deb, src: LICENSE} {dst: /rpm, packager: rpm, src: LICENSE}",
		"src: LICENSE, dst: '/{{.Format}}', packager: rpm": "{dst: /rpm, packager: rpm, src: LICENSE}",
		"src: '{{.Format}}.service', dst: /a":              "{dst: /a, packager: deb, src: deb.service}",
		"src: LICENSE, dst: '{{.Env.CI}}'":                 "",
		"type: dir, dst: /a":                               "{dst: /a, type: dir}",
	} {
		r, err := translate("build: {targets: [linux_amd64]}\nnfpms: [{formats: [deb, rpm], contents: [{" + entry + "}]}]")
		testkit.Check(t, err)
		entries := regexp.MustCompile(`\{dst: .*?\}`).FindAllString(strings.Join(r.Script, "\n"), -1)
		if got := strings.Join(entries[1:], " "); got != want { // The first entry is the program.
			t.Errorf("%s: got %q, want %q", entry, got, want)
		}
	}
}

func TestTheProgramsOfHooksAndStepsAreInstalled(t *testing.T) {
	t.Parallel()
	r, err := translate("before: {hooks: [pandoc a.md]}\narchives: [{files: [hello.8]}]")
	testkit.Check(t, err)
	if diff := cmp.Diff([]string{"pandoc", "libarchive-tools", "ronn"}, r.Packages); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAliasesCannotMultiplyTheWork(t *testing.T) {
	t.Parallel()
	lines := []string{"a0: &a0 {}"}
	for i := range 40 {
		lines = append(lines, fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]", i+1, i))
	}
	if _, err := translate(strings.Join(lines, "\n") + "\nnfpms: [{formats: [deb], deb: *a40}]"); err == nil || !strings.Contains(err.Error(), "too many") {
		t.Errorf("got %v", err)
	}
}

func FuzzAScriptIsValidShell(f *testing.F) {
	for config := range warnings {
		f.Add(config)
	}
	f.Fuzz(func(t *testing.T, config string) {
		r, _ := translate(config)
		if r == nil {
			return
		}
		sh := exec.Command("sh", "-n")
		sh.Stdin = strings.NewReader(strings.Join(r.Script, "\n"))
		if said, err := sh.CombinedOutput(); err != nil {
			t.Errorf("%s\n%q", said, r.Script)
		}
	})
}
