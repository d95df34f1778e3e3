package scaffold

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

// describeIgnoredGo returns a sentence about what the project's own release scripts do that
// reprosign would not. It applies to a project whose programs are built by the built-in
// rule for Go, which needs no build file. It returns "" if it finds no difference.
func describeIgnoredGo(t *tree) string {
	if !t.rules.GoPrograms {
		return ""
	}
	if files, _ := findGoreleaser(t); files != nil {
		return files[0] + " is ignored: its platforms, archives and packages are not built, and programs lack the version that it sets"
	}
	if file := goVersionScript(t); file != "" {
		return file + " is ignored: the programs lack the version that it sets with -ldflags -X"
	}
	if file, _ := goPlatforms(t); file != "" && !strings.Contains(t.code(project.FileName), "platforms") {
		return file + " is ignored: the programs are not built for its other platforms"
	}
	return ""
}

// draftGo drafts a build file for a Go module, from the project's goreleaser configuration,
// or else from its build scripts. It returns nil if there is no go.mod or no program, or if
// the built-in rule seems to suffice.
func draftGo(t *tree) (*draft, error) {
	if !t.has("go.mod") {
		return nil, nil
	}
	module := modfile.ModulePath([]byte(t.text("go.mod")))
	files, config := findGoreleaser(t)
	if files == nil {
		return draftWithoutGoreleaser(t, module)
	}
	p := goreleaser.Project{Tree: t.Tree, Name: t.Name, Module: module, NeedsPackages: t.needsPackages(), Maintainer: t.maintainer}
	for _, file := range t.list(".github/workflows", "*.y*ml") {
		p.Workflows = append(p.Workflows, t.text(file))
	}
	r, err := goreleaser.Translate(config, p)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", words.Plain(files[0]), err)
	}
	// The configuration skips all builds.
	if r == nil {
		return draftWithoutGoreleaser(t, module)
	}
	d := &draft{kind: "goreleaser"}
	d.addTranslation(t, r)
	for _, other := range files[1:] {
		d.omitf("left out: %q; only %q was read", other, files[0])
	}
	return d, nil
}

func draftWithoutGoreleaser(t *tree, module string) (*draft, error) {
	switch {
	case t.wantsNfpm:
		return draftNfpm(t, module)
	case t.needsPackages():
		return draftGoPackages(t, module)
	default:
		return draftGoFlags(t, module)
	}
}

// addTranslation copies the translated goreleaser configuration r into d, which must have
// no settings yet.
func (d *draft) addTranslation(t *tree, r *goreleaser.Release) {
	if r.Name != t.Name {
		d.name = r.Name
	}
	d.packages = r.Packages
	d.locks = r.Locks
	d.toolchain = r.Toolchain
	d.command = r.Script
	d.copied = r.Copied
	d.outputs = []string{goreleaser.Out + "/*"}
	d.normalize = r.Normalize
	d.checksums = r.Checksums
	d.notes = append(d.notes, r.Notes...)
	d.warnings = append(d.warnings, r.Warnings...)
	d.omissions = append(d.omissions, r.Omissions...)
}

// findGoreleaser returns the files that show that the project uses goreleaser, and the text
// of its configuration. config is empty if CI runs goreleaser with its defaults.
func findGoreleaser(t *tree) (files []string, config string) {
	files = goreleaserFiles(t)
	if files != nil {
		return files, t.text(files[0])
	}
	for _, name := range t.ciFiles() {
		// A run without the flag for a configuration file uses goreleaser's defaults.
		if code := t.code(name); goreleaserRun.MatchString(code) && !goreleaserFlag.MatchString(code) {
			return []string{name}, ""
		}
	}
	return nil, ""
}

// usesGoreleaser reports whether t is a Go module that is released with goreleaser. Its
// configuration then describes the release better than the CI jobs do.
func usesGoreleaser(t *tree) bool {
	files, _ := findGoreleaser(t)
	return t.has("go.mod") && files != nil
}

// goreleaserFiles returns the paths of the files that seem to configure goreleaser. The
// default names come first, in goreleaser's own search order.
func goreleaserFiles(t *tree) []string {
	defaultNames := []string{".config/goreleaser.yml", ".config/goreleaser.yaml", ".goreleaser.yml", ".goreleaser.yaml", "goreleaser.yml", "goreleaser.yaml"}
	var files []string
	for _, name := range defaultNames {
		if t.has(name) {
			files = append(files, name)
		}
	}
	var others []string
	for _, m := range goreleaserFlag.FindAllStringSubmatch(t.code(append(t.ciFiles(), goScripts(t)...)...), -1) {
		others = append(others, path.Clean(m[1]))
	}
	for _, dir := range []string{".", ".config", ".github"} {
		others = append(others, t.list(dir, "*goreleaser*.y*ml")...)
	}
	for _, name := range append(others, t.list(".goreleaser", "*.y*ml")...) {
		if t.has(name) && !slices.Contains(files, name) && len(files) < maxGoreleaserFiles {
			files = append(files, name)
		}
	}
	return files
}

const maxGoreleaserFiles = 64

// goreleaserFlag matches goreleaser's --config or -f flag in a script or a GitHub workflow.
// Its group is the path of the configuration file.
var goreleaserFlag = regexp.MustCompile(`(?i:goreleaser|args:\W*release).* (?:--config|-f)[ =]["']?([^\s"']+)`)

// goreleaserRun matches a CI step that runs goreleaser.
var goreleaserRun = regexp.MustCompile(`goreleaser-action|goreleaser (release|--clean|--rm-dist)`)
