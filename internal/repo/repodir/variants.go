package repodir

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

var (
	// floatInName matches the floating-point variant at the end of a file name without its
	// extension.
	floatInName = regexp.MustCompile(`[-_.](softfloat|hardfloat)\z`)
	// levelInName matches an architecture and its optional level at the end of a name, such
	// as _armv6 or _amd64v3.
	levelInName = regexp.MustCompile(`([-_.](?:arm|amd64|x86_64))(?:_?v?([1-7]))?\z`)
)

// variant is the processor variant that a package's file name states. The package's
// metadata does not record it: builds for armv6 and armv7 both have the architecture armhf.
type variant struct {
	rest        string // the name without the variant
	level       string // the digit of armv6 or amd64v3; 1 for plain amd64; "" if it is unknown
	isSoftFloat bool
}

func variantOf(path string) variant {
	stem := strings.ToLower(filepath.Base(path))
	for _, format := range indexformat.All() {
		stem = strings.TrimSuffix(stem, format.PackageEnding)
	}
	v := variant{rest: floatInName.ReplaceAllString(stem, ""), isSoftFloat: strings.HasSuffix(stem, "softfloat")}
	m := levelInName.FindStringSubmatch(v.rest)
	if m == nil {
		return v
	}
	v.rest = strings.TrimSuffix(v.rest, m[0]) + m[1]
	v.level = m[2]
	// Plain amd64 means level 1. For arm, Go's default depends on the machine that builds.
	if !strings.HasSuffix(v.rest, "arm") {
		v.level = cmp.Or(v.level, "1")
	}
	return v
}

// runsOnMoreThan reports whether v runs on all machines of another variant, and on further machines.
func (v variant) runsOnMoreThan(other variant) bool {
	if v == other || v.rest != other.rest {
		return false
	}
	if other.isSoftFloat && !v.isSoftFloat {
		return false
	}
	// A processor also runs the builds for lower levels.
	return v.level == other.level || v.level != "" && v.level < other.level
}

// Choice records that the file PassedOver is omitted in favor of the file Chosen. Both are
// variants of a package with the same version and architecture.
type Choice struct{ Chosen, PassedOver string }

// String explains the choice.
func (c Choice) String() string {
	return fmt.Sprintf("publish leaves out %s: clients cannot tell it from %s, which runs on more machines", filepath.Base(c.PassedOver), filepath.Base(c.Chosen))
}

// ChooseVariants returns the paths to pass to [Repository.Add], and a Choice for each path
// that it omits. It omits a file if another variant of the same package runs on more
// machines, regardless of their order in paths.
func ChooseVariants(paths []string) (kept []string, choices []Choice) {
	// A run may have thousands of files, so only files with similar names are read.
	similar := map[string]int{}
	for _, path := range paths {
		similar[variantOf(path).rest]++
	}
	candidates := slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return similar[variantOf(path).rest] == 1 })
	choices = chooseAmong(inspectAll(candidates))
	kept = slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return isPassedOver(choices, path) })
	return kept, choices
}

// chooseAmong returns a Choice for each file that has a variant among files that runs on
// more machines.
func chooseAmong(files []PackageFile) []Choice {
	var choices []Choice
	for _, file := range files {
		mostPortable := file
		for _, other := range files {
			if other.Description == file.Description && variantOf(other.Path).runsOnMoreThan(variantOf(mostPortable.Path)) {
				mostPortable = other
			}
		}
		if mostPortable != file {
			choices = append(choices, Choice{Chosen: mostPortable.Path, PassedOver: file.Path})
		}
	}
	return choices
}

func isPassedOver(choices []Choice, path string) bool {
	return slices.ContainsFunc(choices, func(c Choice) bool { return c.PassedOver == path })
}
