package scaffold

import (
	"regexp"
	"slices"
	"strings"
)

var (
	cmakeDescription = regexp.MustCompile(`(?m)^\s*(?i:project)\s*\([^()]*\bDESCRIPTION\s+"([^"$\\]+)"`)
	appleFramework   = regexp.MustCompile(`-framework \w+`)
	cmakeInstallRule = regexp.MustCompile(`(?i)\binstall\s*\(`)
)

// installWithCMake adds to the draft of a build file the commands that compile the project
// outside the checkout, and install it into installRoot, from which debs and rpms are made.
// text is the code of the project's CMakeLists.txt and *.cmake files.
func (d *draft) installWithCMake(t *tree, text string) {
	// Look for dependencies only in the CMakeLists.txt files. Projects often contain copies
	// of FindXxx.cmake modules, which name the libraries of many other systems.
	lists := t.code(t.find("CMakeLists.txt")...)
	d.installTools(slices.Concat(cursesTools, docBookTools), lists)
	d.needCMakeLibraries(lists)
	// Debian's directory for libraries has the architecture in its name, and is wrong on rpm systems.
	d.addCommands(`cmake -S . -B "$HOME/build" -DCMAKE_BUILD_TYPE=Release -DCMAKE_INSTALL_PREFIX=/usr -DCMAKE_INSTALL_LIBDIR:PATH=lib -DBUILD_TESTING=OFF`,
		`cmake --build "$HOME/build" --parallel "$(nproc)"`,
		`DESTDIR=`+installRoot+` cmake --install "$HOME/build" --strip`)
	d.packInstallRoot(t, group(cmakeDescription, t.code("CMakeLists.txt")), "")
	if !cmakeInstallRule.MatchString(text) {
		d.warnOfNoInstallRule("install(TARGETS PROGRAM) to CMakeLists.txt")
	}
}

// needCMakeLibraries records as needs of the build the libraries that the CMake code in
// text seems to require or to link by name.
func (d *draft) needCMakeLibraries(text string) {
	for _, c := range calls(text, `(?i:find_package|find_library)`) {
		args := wordsOf(c.arg(0))
		isDemanded := slices.Contains(args, "REQUIRED") || strings.Contains(c.rest, "FATAL_ERROR")
		switch {
		case !isDemanded || len(args) == 0:
		case strings.EqualFold(c.name, "find_package"):
			d.needCMakePackage(args[0])
		default:
			d.need(asLibrary, slices.DeleteFunc(args[1:], isCMakeKeyword)...)
		}
	}

	// The project's own targets are not system libraries.
	targets := map[string]bool{}
	for _, c := range calls(text, `(?i:add_library|project)`) {
		name, _, _ := strings.Cut(strings.Join(wordsOf(c.arg(0)), " "), " ")
		targets[name] = true
	}
	for _, c := range calls(appleFramework.ReplaceAllString(text, ""), `(?i:target_link_libraries)`) {
		for i, name := range wordsOf(c.arg(0)) {
			if i > 0 && !targets[name] && !isCMakeKeyword(name) {
				d.needLibrary(strings.TrimPrefix(name, "-l"))
			}
		}
	}
}

// isCMakeKeyword reports whether arg has no lowercase letters, like NAMES or PRIVATE.
func isCMakeKeyword(arg string) bool { return arg == strings.ToUpper(arg) }
