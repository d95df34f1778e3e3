package scaffold_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// quickStart has the options of a checkout with a repository for apt and rpm.
var quickStart = scaffold.Options{
	Keyring:    scaffold.Keyring{Deb: true, RPM: true},
	Maintainer: "O'Example <packages@example.org>",
	Archives:   noArchives,
}

const (
	mesonProgram = "project('hello', 'c')\nexecutable('hello', 'hello.c', install: true)\n"
	cmakeProgram = "project(hello)\nadd_executable(hello hello.c)\ninstall(TARGETS hello)\n"
)

// compiledProjects has a program for each template that calls tools/pack.
var compiledProjects = map[string]files{
	"Go":                goProgramWith(nil),
	"Cargo":             {"Cargo.toml": cargoToml, "src/main.rs": ""},
	"Meson":             {"meson.build": mesonProgram},
	"Meson with dist":   {"meson.build": mesonProgram + "meson.add_dist_script('a')"},
	"CMake":             {"CMakeLists.txt": cmakeProgram},
	"CMake with CPack":  {"CMakeLists.txt": cmakeProgram + "set(CPACK_SOURCE_GENERATOR TGZ)", "RELEASING": "make package_source"},
	"Automake":          {"configure.ac": "", "Makefile.am": ""},
	"Autoconf":          {"configure.ac": "", "Makefile.in": ""},
	"a ready configure": {"configure.ac": "", "Makefile.in": "", "configure": ""},
}

func TestACompiledProgramWithAKeyringGetsADebAndAnRPM(t *testing.T) {
	t.Parallel()
	for name, f := range compiledProjects {
		t.Run(name, func(t *testing.T) {
			expect(t, generated(t, f, quickStart),
				"sh tools/pack ", " reprosign-out deb rpm\n", `export PACK_MAINTAINER='O'\''Example <packages@example.org>'`,
				"!nfpm", "!only the keyring package", "!no compiled files", "!will fail")
			checkGenerated(t, f, quickStart)
		})
	}
}

func TestAProjectWithoutAKeyringIsNotPacked(t *testing.T) {
	t.Parallel()
	for name, f := range compiledProjects {
		t.Run(name, func(t *testing.T) {
			expect(t, generated(t, f, scaffold.Options{Archives: noArchives}), "!tools/pack", "!$HOME/root", "!prefix=/usr")
		})
	}
}

func TestGoreleaserAndTheTemplateNfpmKeepNfpmAndGetTheMaintainer(t *testing.T) {
	t.Parallel()
	for kind, more := range map[string]files{"nfpm": nil, "": {".goreleaser.yaml": "version: 2"}} {
		o := quickStart
		o.Kind = kind
		expect(t, generated(t, goProgramWith(more), o), "-p deb", "Example <packages@example.org>", "!tools/pack", "!no e-mail address")
		o.Maintainer = ""
		expect(t, generated(t, goProgramWith(more), o), "no e-mail address")
	}
}

func TestAProgramWithDebiansLibrariesGetsNoRPMAndIsToldWhy(t *testing.T) {
	t.Parallel()
	for library, f := range map[string]files{
		"libssl-dev":     {"Cargo.toml": cargoToml, "src/main.rs": "", "Cargo.lock": `name = "openssl-sys"`},
		"libncurses-dev": {"meson.build": mesonProgram + "dependency('curses')"},
		"libbz2-dev":     {"CMakeLists.txt": cmakeProgram + "find_package(BZip2)\nif(NOT BZIP2_FOUND)\nmessage(FATAL_ERROR no)"},
	} {
		t.Run(library, func(t *testing.T) {
			expect(t, generated(t, f, quickStart), " reprosign-out deb\n", "left out: the rpm, because the program seems to use "+library)
		})
	}
}

func TestARepositoryWithOnlyRPMsLeavesTheLibrariesToTheBuildsCheck(t *testing.T) {
	t.Parallel()
	o := scaffold.Options{Keyring: scaffold.Keyring{RPM: true}, Archives: noArchives}
	expect(t, generated(t, files{"meson.build": mesonProgram + "dependency('curses')"}, o), " reprosign-out rpm\n", "!dpkg-dev")
}

func TestPackedTemplatesLookForTheLibrariesThatAreLinked(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]files{
		"Meson":                 {"meson.build": mesonProgram + "dependency('popt')\ndependency('x11', required: false)"},
		"target_link_libraries": {"CMakeLists.txt": cmakeProgram + "add_library(own a.c)\ntarget_link_libraries(hello PRIVATE own popt ws2_32 ${MORE} \"-framework Metal\")"},
		"find_library":          {"CMakeLists.txt": cmakeProgram + "find_library(X11 x11)\nfind_library(POPT NAMES popt REQUIRED)"},
		"LDADD":                 {"configure.ac": "", "Makefile.am": "hello_LDADD = -lpopt -lsocket"},
		"AC_SEARCH_LIBS":        {"configure.ac": "AC_SEARCH_LIBS([f], [popt])\nAC_SEARCH_LIBS([bind], [inet socket])", "Makefile.am": ""},
		"AC_ERROR":              {"configure.ac": "AC_SEARCH_LIBS([poptFreeContext], [popt], [], [AC_ERROR([no])])", "Makefile.am": ""},
		"AC_CHECK_LIB":          {"configure.ac": "AC_CHECK_LIB([popt], [main])\nAC_CHECK_LIB([x11], [main], [have=yes])", "Makefile.am": ""},
	} {
		t.Run(name, func(t *testing.T) {
			expect(t, generated(t, f, quickStart), "also looks for popt;")
		})
	}
}

func TestManualsThatAreMadeWithDocBookGetItsSchemas(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]files{
		"Meson":    {"meson.build": mesonProgram + "find_program('a2x')"},
		"CMake":    {"CMakeLists.txt": cmakeProgram + "find_program(XSLT xsltproc)"},
		"Automake": {"configure.ac": "AC_PATH_PROG([A2X], [a2x])", "Makefile.am": ""},
	} {
		t.Run(name, func(t *testing.T) {
			expect(t, generated(t, f, quickStart), "docbook-xml", "docbook-xsl")
		})
	}
}

func TestAProjectThatInstallsNothingIsToldWhichRuleItLacks(t *testing.T) {
	t.Parallel()
	expect(t, generated(t, files{"meson.build": "project('hello')"}, quickStart), "will fail", "install: true")
	expect(t, generated(t, files{"CMakeLists.txt": "project(hello)"}, quickStart), "will fail", "install(TARGETS")
}

func TestThePackageIsNamedAndDescribedAfterTheProject(t *testing.T) {
	t.Parallel()
	manifest := "[package]\nname = 'My_Tool'\nversion = '1.2'\nlicense = 'MIT'\ndescription = '''two\n$(lines)'''"
	expect(t, generated(t, files{"Cargo.toml": manifest, "src/main.rs": ""}, quickStart),
		"\nname: my-tool\n", "PACK_DESCRIPTION='two $(lines)'\n", "PACK_LICENSE='MIT'\n")
}

func TestTheScriptTakesAnotherPathIfTheProjectUsesTheUsualPath(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		more files
		want string
	}{
		"free":             {files{"tools/other": ""}, "tools/pack"},
		"an earlier copy":  {files{"tools/pack": "PACK_MAINTAINER"}, "tools/pack"},
		"another script":   {files{"tools/pack": "zip"}, ".reprosign-pack"},
		"tools is a file":  {files{"tools": ""}, ".reprosign-pack"},
		"pack is a folder": {files{"tools/pack/main.c": ""}, ".reprosign-pack"},
	} {
		t.Run(name, func(t *testing.T) {
			f := files{"meson.build": mesonProgram}
			maps.Copy(f, c.more)
			file, err := scaffold.Generate(t.Context(), sourceOf(f), quickStart)
			testkit.Check(t, err)
			if got := slices.Collect(maps.Keys(file.SupportFiles)); !slices.Equal(got, []string{c.want}) {
				t.Errorf("got the files %q, want %s", got, c.want)
			}
			expect(t, string(file.Text), "sh "+c.want+" ")
		})
	}
}

func TestTheNameOfAPackedProjectIsReviewed(t *testing.T) {
	t.Parallel()
	file, err := scaffold.Generate(t.Context(), sourceOf(compiledProjects["Meson"]), quickStart)
	testkit.Check(t, err)
	warnings := sourceOf(files{project.FileName: string(file.Text)}).ReviewPackageName("Hello")
	expect(t, strings.Join(warnings, "\n"), "Hello")
}
