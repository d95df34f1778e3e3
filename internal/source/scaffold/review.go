package scaffold

import (
	"fmt"
	"path"
	"regexp"
	"slices"

	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/source/project"
)

// Finding is a reason to doubt that a release has the right files.
type Finding struct {
	// Text describes the problem, and Advice the remedy.
	Text, Advice string
	// Harmless is set if the files work as they are.
	Harmless bool
}

// Doubtful reports whether any finding is not harmless.
func Doubtful(findings []Finding) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool { return !f.Harmless })
}

const (
	adviceConfirm = "; if the built-in rules are enough, write tarball: true into " + project.FileName
	adviceInit    = "reprosign build --init writes a build file for it" + adviceConfirm
	adviceCommand = "write a build file with command and outputs" + adviceConfirm
)

// Review returns the likely problems of a release of s, as far as the tree shows them
// before a build. rules describes what is built. checkout is the working directory that the
// commit is from, or empty.
//
// The built-in rules know only source tarballs, Python and Go. Review reports what they
// leave out, unless the build file explicitly chooses what to build (rules.Chosen).
func Review(s Source, rules project.Summary, checkout string) []Finding {
	t := &tree{Source: s, rules: rules}
	var found []Finding
	if !t.has(project.FileName) {
		found = strayBuildFiles(t, checkout)
	}
	if !rules.Chosen {
		found = slices.Concat(found, ignoredFindings(t), ignoredUploadFindings(t))
	}
	found = slices.Concat(found, versionFindings(t), refusedByPythonIndex(t))
	if t.err != nil && !rules.Chosen {
		found = append(found, Finding{Text: "cannot tell what the built-in rules leave out: " + t.err.Error(), Advice: adviceCommand})
	}
	return found
}

// ignoredFindings returns findings for the build systems in t that the built-in rules
// ignore.
func ignoredFindings(t *tree) []Finding {
	advice := adviceInit
	if t.has(project.FileName) {
		advice = "once you move " + project.FileName + " away, " + advice
	}
	var found []Finding
	for _, k := range kinds {
		if text := k.describeIgnored(t); text != "" {
			found = append(found, Finding{Text: text, Advice: advice})
		}
	}
	if text := describeIgnoredOthers(t); text != "" {
		found = append(found, Finding{Text: text, Advice: adviceCommand})
	}
	// Look for a plain Makefile, or for a project one directory down, only if nothing else
	// was recognized at the top.
	if found != nil || t.rules.Python || t.has("go.mod") {
		return found
	}
	if file := t.first("GNUmakefile", "Makefile", "makefile"); distTarget.MatchString(t.text(file)) {
		return []Finding{{Text: file + " is ignored: the source tarball is not built with make dist", Advice: adviceCommand}}
	}
	return projectBelow(t)
}

// ignoredUploadFindings returns a finding if the project's CI seems to upload files that
// the built-in rules do not make. ignoredFindings covers projects that use goreleaser.
func ignoredUploadFindings(t *tree) []Finding {
	if text := readProcedure(t).describeIgnored(); text != "" && !usesGoreleaser(t) {
		return []Finding{{Text: text, Advice: adviceCommand}}
	}
	return nil
}

// projectBelow returns a finding if a directory directly below the top of t seems to hold a
// project.
func projectBelow(t *tree) []Finding {
	for _, dir := range t.list(".", "[^.]*") {
		for _, name := range []string{"configure.ac", "pyproject.toml", "go.mod", "meson.build", "Cargo.toml", "package.json", "CMakeLists.txt"} {
			if file := path.Join(dir, name); t.has(file) && !matchesAny([]string{"doc*", "test*", "example*", "tools", "contrib", "website"}, dir) {
				return []Finding{{
					Text:   file + " is ignored, because it is not at the top",
					Advice: "to release that directory, name it in place of the checkout, or add #subdirectory=" + dir + " to the URL" + adviceConfirm,
				}}
			}
		}
	}
	return nil
}

// otherSystems are build systems without a template.
var otherSystems = []struct{ pattern, product string }{
	{"pom.xml", "jar for a Maven repository"},
	{"*.gradle", "output of Gradle"},
	{"*.gradle.kts", "output of Gradle"},
	{"build.sbt", "jar for a Maven repository"},
	{"build.xml", "output of Ant"},
	{"*.gemspec", "gem"},
	{"*.sln*", "NuGet package"},
	{"*.[cf]sproj", "NuGet package"},
	{"*.PL", "distribution for CPAN"},
	{"dist.ini", "distribution for CPAN"},
	{"*.cabal", "sdist for Hackage"},
	{"mix.exs", "package for Hex"},
	{"rebar.config", "package for Hex"},
	{"pubspec.yaml", "package for Dart"},
	{"dune-project", "output of Dune"},
	{"Chart.yaml", "Helm chart"},
	{"galaxy.yml", "Ansible collection"},
	{"build.zig", "output of zig build"},
	{"SConstruct", "output of SCons"},
	{"wscript", "output of waf"},
}

// describeIgnoredOthers returns a sentence about the first of otherSystems that t uses, or
// else the result of describeIgnoredFlit.
func describeIgnoredOthers(t *tree) string {
	for _, s := range otherSystems {
		if files := t.list(".", s.pattern); files != nil {
			return files[0] + " is ignored: the release has no " + s.product
		}
	}
	return describeIgnoredFlit(t)
}

var releaseNumber = regexp.MustCompile(`\A(\d+(?:\.\d+)*)`)

// versionFindings returns a finding if the version in meson.build, or else CMakeLists.txt,
// differs from the tag's. It skips projects that also use Autoconf, Python or Go. A source
// tarball is named after the tag, so nothing else would show the difference.
func versionFindings(t *tree) []Finding {
	if t.Version == "" || t.first("configure.ac", "pyproject.toml", "setup.py", "go.mod") != "" {
		return nil
	}
	file := t.first("meson.build", "CMakeLists.txt")
	_, stated := mesonProject(t)
	tagged := t.Version
	if file == "CMakeLists.txt" {
		stated = group(cmakeVersion, t.code(file))
		tagged = group(releaseNumber, tagged) // CMake allows only numbers
	}
	if stated == "" || pkgname.SamePythonVersion(stated, tagged) {
		return nil
	}
	return []Finding{versionMismatch(file, stated, t.Version)}
}

func versionMismatch(where, found, version string) Finding {
	return Finding{
		Text:   fmt.Sprintf("%s has the version %.60q, but the release is %s", where, found, version),
		Advice: "fix the version in the project and tag again, or have the command set it to $REPROSIGN_VERSION",
	}
}
