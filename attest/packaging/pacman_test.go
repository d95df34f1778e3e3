package packaging_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

const buildInfo = `format = 2
pkgname = sesame-doc
pkgbase = sesame
pkgver = 1:2.3-4.1
pkgarch = any
pkgbuild_sha256sum = 27f7ec4f1b3c8e2a9d6b5a4c3d2e1f0a1b2c3d4e5f60718293a4b5c6d7e8f901
packager = Jérôme = Person <person@example.org>
builddate = 1700000000
builddir = /build
startdir = /startdir
buildtool = devtools
buildtoolver = 1:1.3.2-1-any
buildenv = !distcc
buildenv = check
options = strip
options = !debug
installed = gcc-libs-14.2.1+r753+g1cd744a6828f-1-x86_64
installed = python-more-itertools-10.6.0-1.1-any
`

func TestABuildInfoIsReadInBothFormats(t *testing.T) {
	t.Parallel()
	want := packaging.BuildInfo{
		Name: "sesame-doc", Base: "sesame", Version: "1:2.3-4.1", Architecture: "any",
		Packager: "Jérôme = Person <person@example.org>", Date: time.Unix(1_700_000_000, 0).UTC(),
		BuildDir: "/build", StartDir: "/startdir", Tool: "devtools", ToolVersion: "1:1.3.2-1-any",
		BuildEnv: []string{"!distcc", "check"}, Options: []string{"strip", "!debug"},
		Installed: []packaging.InstalledPackage{
			{Name: "gcc-libs", Version: "14.2.1+r753+g1cd744a6828f-1", Architecture: "x86_64"},
			{Name: "python-more-itertools", Version: "10.6.0-1.1", Architecture: "any"},
		},
	}
	var err error
	if want.PKGBUILD, err = attest.ParseDigest(sourceDigest); err != nil {
		t.Fatal(err)
	}
	got, err := packaging.ParseBuildInfo([]byte(buildInfo))
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("format 2: %v (-want +got):\n%s", err, diff)
	}
	first := strings.NewReplacer("format = 2", "format = 1", "startdir = /startdir\nbuildtool = devtools\nbuildtoolver = 1:1.3.2-1-any\n", "").Replace(buildInfo)
	want.StartDir, want.Tool, want.ToolVersion = "", "", ""
	got, err = packaging.ParseBuildInfo([]byte(first))
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("format 1: %v (-want +got):\n%s", err, diff)
	}
}

const sourceDigest = "27f7ec4f1b3c8e2a9d6b5a4c3d2e1f0a1b2c3d4e5f60718293a4b5c6d7e8f901"

func TestABuildInfoThatCouldMeanAnotherBuildIsRefused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ old, by, why string }{
		"unknown field":             {"pkgarch", "colour = red\npkgarch", `"colour" is not in format 2`},
		"field of another format":   {"format = 2", "format = 1", "is not in format 1"},
		"unknown format":            {"format = 2", "format = 3", "format"},
		"field twice":               {"pkgarch = any", "pkgarch = any\npkgarch = any", "pkgarch is given 2 times"},
		"field missing":             {"builddir = /build\n", "", "builddir is given 0 times"},
		"no value":                  {"pkgarch = any", "pkgarch", "line 5"},
		"control character":         {"Jérôme", "J\x1b[1m", "line 7"},
		"no UTF-8":                  {"Jérôme", "J\xff", "line 7"},
		"very long line":            {"Jérôme", strings.Repeat("J", 5000), "line 7"},
		"relative directory":        {"startdir = /startdir", "startdir = startdir", "startdir"},
		"directory that leads up":   {"startdir = /startdir", "startdir = /a/../b", "not a plain path"},
		"shell in an option":        {"options = strip", "options = $(id)", "options"},
		"package without version":   {"installed = gcc-libs-", "installed = gcc\ninstalled = gcc-libs-", `"gcc"`},
		"package in two versions":   {"installed = gcc-libs-", "installed = gcc-libs-1-1-any\ninstalled = gcc-libs-", "gcc-libs is listed as installed twice"},
		"package that leads up":     {"installed = gcc-libs-", "installed = ../gcc-libs-", "not of the form"},
		"digest that is none":       {sourceDigest, "27f7", "pkgbuild_sha256sum"},
		"time before all computers": {"1700000000", "-1", "builddate"},
		"thousands of packages":     {"options = strip\n", many("installed = p%d-1-1-any\n", 5000), "5000 installed packages"},
		"hundreds of options":       {"options = strip\n", many("options = o%d\n", 100), "values of options"},
	} {
		text := strings.Replace(buildInfo, c.old, c.by, 1)
		if name == "thousands of packages" {
			text = text[:strings.Index(text, "installed = gcc")]
		}
		if got, err := packaging.ParseBuildInfo([]byte(text)); err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: got %v, %v; want …%s…", name, got, err, c.why)
		}
	}
	if _, err := packaging.ParseBuildInfo(bytes.Repeat([]byte("a = b\n"), packaging.MaxBuildInfo)); err == nil || !strings.Contains(err.Error(), "at most") {
		t.Errorf("endless text: %v", err)
	}
}

func many(line string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, line, i)
	}
	return b.String()
}

func TestTheHeadOfAPacmanPackageNamesItAndItsBuild(t *testing.T) {
	t.Parallel()
	f, err := os.Open(filepath.Join("testdata", "plain.pkg.tar.zst"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	head, err := packaging.ReadPacmanHead(f)
	if err != nil {
		t.Fatal(err)
	}
	build, err := packaging.ParseBuildInfo(head.BuildInfo)
	if err != nil {
		t.Fatal(err)
	}
	if want := pacman("sesame", "x86_64"); head.Description != want || build.Name != want.Name || build.Version != want.Version {
		t.Errorf("got %+v and %+v, want %+v", head.Description, build, want)
	}
	for name, data := range map[string][]byte{"text": []byte("a text\n"), "nothing": nil, "half": half(t, f.Name())} {
		if got, err := packaging.ReadPacmanHead(bytes.NewReader(data)); err == nil {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func half(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return data[:len(data)/2]
}

// FuzzABuildInfoHoldsOnlyPlainWords: what is read later becomes names of files, and lines of
// makepkg.conf.
func FuzzABuildInfoHoldsOnlyPlainWords(f *testing.F) {
	f.Add([]byte(buildInfo))
	f.Fuzz(func(t *testing.T, text []byte) {
		b, err := packaging.ParseBuildInfo(text)
		if err != nil {
			return
		}
		words := append([]string{b.Name, b.Base, b.Version, b.Architecture, b.BuildDir, b.StartDir}, append(b.BuildEnv, b.Options...)...)
		for _, p := range b.Installed {
			if err := attest.CheckArtifactName(p.String()[:min(len(p.String()), attest.MaxArtifactName)]); err != nil {
				t.Error(err)
			}
			words = append(words, p.Name, p.Version, p.Architecture)
		}
		for _, w := range words {
			if strings.ContainsAny(w, " '\"$`\\;&|<>()*?[]{}\n\x00") || strings.Contains(w, "/..") {
				t.Errorf("%q was accepted", w)
			}
		}
	})
}
