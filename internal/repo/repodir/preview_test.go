package repodir_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// planned describes a package in version 1.0-1.
func planned(name, architecture, file string) repodir.PackageFile {
	d := packaging.Description{Kind: packaging.Pacman, Name: name, Version: "1.0-1", Architecture: architecture, Source: name, SourceVersion: "1.0-1"}
	if strings.HasSuffix(file, ".deb") {
		d.Kind = packaging.Deb
	}
	return repodir.PackageFile{Description: d, Path: file, Ending: "." + d.Kind}
}

func TestTheVariantThatRunsOnMoreMachinesIsChosenInAnyOrder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ architecture, variants, want string }{
		{"armhf", "armv6 armv7", "armv6"},
		{"armhf", "arm6 arm7", "arm6"},
		{"mips", "mips_hardfloat mips_softfloat", "mips_softfloat"},
		{"i386", "386 386_softfloat", "386_softfloat"},
		{"amd64", "amd64 amd64v2 amd64v3", "amd64"},
		{"amd64", "amd64v2 amd64v4", "amd64v2"},
		{"amd64", "amd64 amd64v1", ""},
		{"armhf", "arm armv7", ""},
		{"armhf", "armhf armv6", ""},
		{"armhf", "armv6_hardfloat armv7_softfloat", ""},
	} {
		var files []repodir.PackageFile
		for variant := range strings.FieldsSeq(c.variants) {
			files = append(files, planned("app", c.architecture, "app_1.0_"+variant+".deb"))
		}
		for range 2 {
			slices.Reverse(files)
			got := repodir.PreviewPackages(files, true)
			if clashes := got.Warnings != nil; clashes != (c.want == "") {
				t.Errorf("%s: got the warnings %q", c.variants, got.Warnings)
			}
			for _, choice := range got.Choices {
				if choice.Chosen != "app_1.0_"+c.want+".deb" {
					t.Errorf("%s: chose %s, want %q", c.variants, choice.Chosen, c.want)
				}
			}
		}
	}
}

func TestAPreviewWarnsOnceOfWhatWouldBeRefused(t *testing.T) {
	t.Parallel()
	for want, files := range map[string][]repodir.PackageFile{
		"has the character 'T'":         {planned("Tiny", "amd64", "Tiny_1.0_amd64.deb"), planned("Tiny", "arm64", "Tiny_1.0_arm64.deb")},
		"package_name":                  {planned("tool_2", "all", "tool_2_1.0_all.deb")},
		"must be named a_b_VERSION":     {planned("a_b", "all", "a_b-1.0-all.deb")},
		"lacks the version":             {planned("app", "x86_64", "app_linux_amd64.pkg.tar.zst")},
		"together with app_1.0_all.deb": {planned("app", "all", "app_1.0_all.deb"), planned("app", "amd64", "app_1.0_amd64.deb")},
	} {
		got := repodir.PreviewPackages(files, true).Warnings
		if len(got) != 1 {
			t.Fatalf("got %q, want one warning with %q", got, want)
		}
		if !strings.Contains(got[0], want) {
			t.Errorf("got %q, want %q", got[0], want)
		}
	}
}

func TestAPreviewIsSilentAboutPackagesThatCanBePublished(t *testing.T) {
	t.Parallel()
	files := []repodir.PackageFile{
		planned("a_b", "armel", "a_b_1.0_linux_armv5.deb"),
		planned("a_b", "armhf", "a_b_1.0_linux_armv7.deb"),
		planned("Tiny", "x86_64", "Tiny_1.0_linux_amd64.pkg.tar.zst"),
		planned("Tiny", "aarch64", "Tiny-1.0-1-aarch64.pkg.tar.zst"),
	}
	got := repodir.PreviewPackages(files, true)
	if got.Warnings != nil {
		t.Errorf("got the warnings %q", got.Warnings)
	}
	if got.Choices != nil {
		t.Errorf("got the choices %q", got.Choices)
	}
	if repodir.PreviewPackages(files, false).Warnings == nil {
		t.Error("no warning of an underscore without a Git tag")
	}
}
