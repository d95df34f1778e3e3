package scaffold

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

const (
	goSystems       = `linux|darwin|windows|freebsd|netbsd|openbsd`
	goArchitectures = `386|amd64|arm64|arm|loong64|ppc64le|riscv64|s390x`
)

var (
	// goPair matches a platform such as linux/amd64, linux_amd64 or "linux GOARCH=amd64".
	goPair = regexp.MustCompile(`(` + goSystems + `)(?:[/_-]|\W+(?i:(?:go)?arch)\W+)(` + goArchitectures + `)\b`)
	// goReversedPair matches GOARCH before GOOS, which goPlatformsIn swaps for goPair.
	goReversedPair = regexp.MustCompile(`(GOARCH=\w+) (GOOS=\w+)`)
	// These match lists such as "linux darwin" or "[amd64, arm64]".
	goSystemList       = regexp.MustCompile(`\b(` + goSystems + `)([\s,"'-]+(` + goSystems + `)\b)+`)
	goArchitectureList = regexp.MustCompile(`\b(` + goArchitectures + `)([\s,"'-]+(` + goArchitectures + `)\b)+`)
	// goCrossBuild matches a sign that a script cross-compiles.
	goCrossBuild = regexp.MustCompile(`(?i)\b(goos|gox)\b`)
	// goRarePlatform matches the systems and architectures that goPlatforms does not look for.
	goRarePlatform = regexp.MustCompile(`\b(aix|android|dragonfly|illumos|ios|plan9|solaris|mips(64)?(le)?|ppc64|wasm)\b`)
)

// goPlatforms guesses for which platforms a Go project releases. It returns the first of
// [goScripts] that seems to build for several platforms, and these platforms as
// GOOS/GOARCH. It skips GitHub workflows that do not mention a release.
func goPlatforms(t *tree) (file string, platforms []string) {
	for _, file := range goScripts(t) {
		code := t.code(file)
		if !goCrossBuild.MatchString(code) || strings.HasPrefix(file, ".github/") && !strings.Contains(file+code, "release") {
			continue
		}
		if found := goPlatformsIn(code); len(found) > 1 {
			return file, found
		}
	}
	return "", nil
}

// goPlatformsIn returns the sorted platforms that code names, either as pairs or as a list
// of systems and a list of architectures.
func goPlatformsIn(code string) []string {
	var found []string
	add := func(os, arch string) {
		// Recent versions of Go cannot build for windows/arm.
		if goreleaser.IsPort(os, arch) && os+"/"+arch != "windows/arm" {
			found = append(found, os+"/"+arch)
		}
	}
	distinct := func(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
	for _, m := range goPair.FindAllStringSubmatch(goReversedPair.ReplaceAllString(code, "$2 $1"), -1) {
		add(m[1], m[2])
	}
	listed := func(list *regexp.Regexp) []string {
		return distinct(wordsOf(strings.ReplaceAll(list.FindString(code), "-", " ")))
	}
	for _, os := range listed(goSystemList) {
		for _, arch := range listed(goArchitectureList) {
			add(os, arch)
		}
	}
	return distinct(found)
}
