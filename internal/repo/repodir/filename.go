package repodir

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest/packaging"
)

// PackageFile is a package file outside the repository, with its metadata.
type PackageFile struct {
	packaging.Description

	Path   string
	Ending string // the extension of Path, one of [Endings], or ""
}

// Inspect reads the metadata of a package, and changes nothing.
func (r *Repository) Inspect(path string) (PackageFile, error) {
	f, err := os.Open(path)
	if err != nil {
		return PackageFile{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return PackageFile{}, err
	}
	ending := EndingOf(r.format, path)
	d, _, err := r.writer.describe(f, info.Size(), ending)
	return PackageFile{Description: d, Path: path, Ending: ending}, err
}

var (
	// systemInName matches an operating system in a file name, such as _linux or
	// -ubuntu22.04.
	systemInName = regexp.MustCompile(`[-_.]((unknown-)?linux(-gnu|-musl)?|(debian|ubuntu)(-?[0-9]{2}(\.[0-9]{2})?)?)`)
	// versionInName matches the start of a version in a file name, such as _1 or -v2.
	versionInName = regexp.MustCompile(`[-_.]v?[0-9]`)

	// architectureInName splits a file name into the text before its last architecture
	// name, that name, and the text after it.
	architectureInName = sync.OnceValue(func() *regexp.Regexp {
		// Leave out the architecture alpha, because that word is more often a part of a
		// version.
		names := slices.DeleteFunc(slices.Clone(knownArchitectures), func(name string) bool { return name == "alpha" })
		for _, k := range machineKinds {
			names = append(names, k.names()...)
		}
		// Put longer names first, so that x86_64 is preferred to x86.
		slices.SortFunc(names, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
		return regexp.MustCompile(`^(.*)[-_.](` + strings.Join(names, "|") + `)([-_.].*)?$`)
	})
)

// Misstated returns the properties in which the file's name contradicts its metadata:
// "package", "version" or "architecture". For example, it returns "version" if
// hello_1.0_amd64.deb contains version 2.0. Build tools name files in many ways, so a name
// may omit a property or spell it differently.
func (p PackageFile) Misstated() []string {
	stem := strings.ToLower(strings.TrimSuffix(filepath.Base(p.Path), p.Ending))
	rest, hasOwnName := cutPackageName(stem, strings.ToLower(p.Name))
	rest, architecture := p.cutArchitecture(rest)
	rest = systemInName.ReplaceAllString(rest, "")

	var properties []string
	// Without a version, a name such as output.deb need not be meant as the name of a package.
	if at := versionInName.FindStringIndex(rest); at != nil {
		// The version must directly follow the package's name. Otherwise the file is named
		// after another package, such as hello-doc.
		if !hasOwnName || at[0] > 0 {
			properties = append(properties, "package")
		} else if !maySpellVersion(rest[1:], strings.ToLower(p.Version)) {
			properties = append(properties, "version")
		}
	}
	if architecture != "" && !mayBeSameMachines(architecture, p.Architecture) {
		properties = append(properties, "architecture")
	}
	return properties
}

// cutPackageName is like [strings.CutPrefix], but treats underscores and hyphens as equal.
func cutPackageName(stem, name string) (rest string, found bool) {
	if !strings.HasPrefix(strings.ReplaceAll(stem, "_", "-"), strings.ReplaceAll(name, "_", "-")) {
		return stem, false
	}
	return stem[len(name):], true
}

// cutArchitecture removes the last architecture name from text, a part of the file's name,
// and returns it separately. architecture is empty if there is none.
func (p PackageFile) cutArchitecture(text string) (rest, architecture string) {
	for _, separator := range []string{"_", "-", "."} {
		if rest, found := strings.CutSuffix(text, separator+p.Architecture); found {
			return rest, p.Architecture
		}
	}
	m := architectureInName().FindStringSubmatch(text)
	if m == nil || strings.Contains(p.Version, m[2]) { // A version can have the number 386.
		return text, ""
	}
	return m[1] + m[3], m[2]
}
