package scaffold_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/source/scaffold"
)

func TestEveryTemplateBuildsTheKeyringPackageBesideItsOwnFiles(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kind  string
		files files
		keeps string
	}{
		"autotools":         {"", files{"configure.ac": ""}, "\n  cd ..\n"},
		"goreleaser":        {"", goProgramWith(files{".goreleaser.yaml": ""}), "bsdtar"},
		"nfpm":              {"nfpm", goProgramWith(nil), "-p deb"},
		"Go":                {"", goProgramWith(nil), "go build"},
		"Go with platforms": {"", goProgramWith(files{"Makefile": "gox linux/arm darwin/arm64"}), "darwin/arm64 linux/arm; do"},
		"Go library":        {"", goProgramWith(files{"main.go": "package hello"}), "go: false"},
		"Python":            {"", projects["Python with locks"].files, "python: true"},
		"Meson":             {"", projects["meson with dist scripts"].files, "meson dist"},
		"Cargo":             {"", projects["unpublished program"].files, "cargo build"},
		"npm":               {"", projects["npm without a build"].files, "npm pack"},
		"CMake":             {"", projects["CPack that no script uses"].files, ".tar.xz"},
		"no build system":   {"", files{"README": ""}, "tarball: true"},
	} {
		t.Run(name, func(t *testing.T) {
			o := scaffold.Options{Kind: c.kind, Keyring: true, Archives: noArchives}
			expect(t, generated(t, c.files, o), "\n  sh keyring/build reprosign-out\noutputs:", "mkdir reprosign-out", "reprosign-out/*", c.keeps)
			checkGenerated(t, c.files, o)
		})
	}
}
