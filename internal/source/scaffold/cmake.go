package scaffold

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

var (
	cmakeVersion    = regexp.MustCompile(`(?m)^\s*(?i:project)\s*\([^()]*\bVERSION\s+"?([\d.]+)["\s)]`)
	cpackSourceUse  = regexp.MustCompile(`package_source|CPackSourceConfig`)
	cpackGenerators = regexp.MustCompile(`CPACK_SOURCE_GENERATOR\s+([^()]*)`)
	cpackEndings    = map[string]string{"TGZ": ".tar.gz", "TXZ": ".tar.xz", "TBZ2": ".tar.bz2", "ZIP": ".zip"}
)

// asCMakePackage also has the places of what CMake's own modules find.
var asCMakePackage = slices.Concat([]string{
	"*/cmake/*/%Config.cmake", "*/cmake/*/%-config.cmake", "share/*/cmake/%Config.cmake", "lib/pkgconfig/lib%.pc", "include/%/version.hpp",
}, asModule, asProgram)

func passedOverCMake(t *tree) string {
	if !t.has("CMakeLists.txt") || buildsWheelWith(t, "cmake", "scikit", "skbuild") {
		return ""
	}
	return "CMakeLists.txt is ignored: nothing is compiled or packed with CPack"
}

func draftCMake(t *tree) (*draft, error) {
	if !t.has("CMakeLists.txt") {
		return nil, nil
	}
	d := &draft{kind: "CMake"}
	text := t.code(t.find("CMakeLists.txt", "*.cmake")...)
	// Many projects configure CPack, and still release what git archive gives.
	if configured := strings.Contains(text, "CPACK_SOURCE_"); !configured || !cpackSourceUse.MatchString(text+t.releaseScripts()) {
		d.archiveSource(t)
		if configured {
			d.notef("CPack's source package is not built, because no script in the tree builds package_source")
		}
		return d, nil
	}
	d.install("cmake", "g++", "make", "pkgconf")
	d.needCMakePackages(text)
	var generators []string
	for _, g := range wordsOf(strings.ReplaceAll(group(cpackGenerators, text), ";", " ")) {
		if cpackEndings[g] == "" {
			d.omitf("left out: the source package of CPack's generator %.40q; add it to command and outputs", g)
			continue
		}
		generators = append(generators, g)
	}
	if len(generators) == 0 {
		generators = []string{"TGZ"}
	}
	d.run("cmake -S . -B ../_build",
		"find . -name .git -prune -exec rm -r {} +  # CPack packs all that is here",
		"(cd ../_build && cpack --config CPackSourceConfig.cmake -B packed -G "+words.Shell(strings.Join(generators, ";"))+")",
		"mv ../_build/packed _packed")
	suffix := "-Source"
	if strings.Contains(text, "CPACK_SOURCE_PACKAGE_FILE_NAME") {
		suffix = group(cpackSuffix, text)
	}
	for _, g := range generators {
		d.releaseArchive("_packed/*$REPROSIGN_VERSION" + suffix + cpackEndings[g])
	}
	d.warnOfOtherFormats(t)
	d.notef("the release has CPack's source package; if that should have generated files, such as manuals, build them before cpack")
	return d, nil
}

// cpackSuffix matches what follows the version in the name of the source package.
var cpackSuffix = regexp.MustCompile(`CPACK_SOURCE_PACKAGE_FILE_NAME\s[^()]*\}([\w.-]*)`)

func (d *draft) needCMakePackages(text string) {
	for _, c := range calls(text, `(?i:find_package|pkg_check_modules)`) {
		switch args := wordsOf(c.arg(0)); {
		case !slices.Contains(args, "REQUIRED") || args[0] == "Threads" || args[0] == "PkgConfig":
		case strings.EqualFold(c.name, "find_package"):
			d.need(asCMakePackage, args[0], strings.ToLower(args[0]))
		default:
			keyword := func(arg string) bool { return arg == strings.ToUpper(arg) }
			d.needModules(strings.Join(slices.DeleteFunc(args[1:], keyword), " "))
		}
	}
}
