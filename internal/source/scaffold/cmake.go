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

// asCMakePackage lists the path patterns by which the Debian package for a call of
// find_package is looked up. % stands for the name in that call. The list includes the
// files that CMake's own find modules look for.
var asCMakePackage = slices.Concat([]string{
	"*/cmake/*/%Config.cmake", "*/cmake/*/%-config.cmake", "share/*/cmake/%Config.cmake", "lib/pkgconfig/lib%.pc", "include/%/version.hpp",
}, asModule, asProgram)

// describeIgnoredCMake returns a sentence about what the release of a CMake project lacks
// without a build file, or "" if t is no such project or runs CMake as part of a Python
// build.
func describeIgnoredCMake(t *tree) string {
	if !t.has("CMakeLists.txt") || buildsWheelWith(t, "cmake", "scikit", "skbuild") {
		return ""
	}
	return "CMakeLists.txt is ignored: nothing is compiled or packed with CPack"
}

// draftCMake is the template for CMake projects. It drafts a build file that releases the
// source, packed by CPack if the project's scripts do that. If the project needs debs or
// rpms, the build also compiles it. It returns nil for a tree without CMakeLists.txt.
func draftCMake(t *tree) (*draft, error) {
	if !t.has("CMakeLists.txt") {
		return nil, nil
	}
	d := &draft{kind: "CMake"}
	text := t.code(t.find("CMakeLists.txt", "*.cmake")...)
	// Many projects configure CPack, and still release what git archive gives.
	configured := strings.Contains(text, "CPACK_SOURCE_")
	usesCPack := configured && cpackSourceUse.MatchString(text+t.releaseScripts())
	if usesCPack || t.needsPackages() {
		d.install("cmake", "g++", "make", "pkgconf")
		d.needCMakePackages(text)
	}
	if t.needsPackages() {
		d.installWithCMake(t, text)
	}
	if !usesCPack {
		d.archiveSource(t)
		if configured {
			d.notef("CPack's source package is not built, because no script in the tree builds package_source")
		}
		return d, nil
	}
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
	d.addCommands("cmake -S . -B ../_build",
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

// needCMakePackages records the packages and pkg-config modules that the CMake code in text
// marks as REQUIRED.
func (d *draft) needCMakePackages(text string) {
	for _, c := range calls(text, `(?i:find_package|pkg_check_modules|pkg_search_module)`) {
		switch args := wordsOf(c.arg(0)); {
		case !slices.Contains(args, "REQUIRED"):
		case strings.EqualFold(c.name, "find_package"):
			d.needCMakePackage(args[0])
		default:
			d.needModules(strings.Join(slices.DeleteFunc(args[1:], isCMakeKeyword), " "))
		}
	}
}

// needCMakePackage records that the build requires the package that find_package calls name.
func (d *draft) needCMakePackage(name string) {
	if packages, isKnown := cmakeModules[name]; isKnown {
		d.install(strings.Fields(packages)...)
		return
	}
	d.need(asCMakePackage, name, strings.ToLower(name))
}

// cmakeModules maps find modules of CMake to Debian packages. It lists only the modules for
// which the lookup with asCMakePackage gives a wrong result.
var cmakeModules = map[string]string{
	"Git": "", "Iconv": "", "Intl": "", "OpenMP": "", "PkgConfig": "", "Threads": "", // no further package is needed

	"BZip2":    "libbz2-dev",
	"Curses":   "libncurses-dev",
	"Freetype": "libfreetype-dev",
	"GIF":      "libgif-dev",
	"Gettext":  "gettext",
	"LibXml2":  "libxml2-dev",
	"Lua":      "liblua5.4-dev",
	"TIFF":     "libtiff-dev",
}
