package scaffold

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// npmPackage is the part of a package.json from which the build file for an npm project is
// generated. Members that have several forms are of type any.
type npmPackage struct {
	Name            string         `json:"name"`
	Version         string         `json:"version"`
	Private         any            `json:"private"`
	Main            any            `json:"main"`
	Bin             any            `json:"bin"`
	Exports         any            `json:"exports"`
	Types           any            `json:"types"`
	Typings         any            `json:"typings"`
	Module          any            `json:"module"`
	Unpkg           any            `json:"unpkg"`
	Files           any            `json:"files"`
	Workspaces      any            `json:"workspaces"`
	Scripts         map[string]any `json:"scripts"`
	Dependencies    any            `json:"dependencies"`
	DevDependencies any            `json:"devDependencies"`
	Bundle          any            `json:"bundleDependencies"`
	Bundled         any            `json:"bundledDependencies"`
	PublishConfig   map[string]any `json:"publishConfig"`

	// dir is the directory of the package.json, or "." at the project's top.
	dir string
	// publishDir is the directory below dir that is packed instead of dir, such as dist, or
	// empty.
	publishDir string
}

func parseNPM(text string) (*npmPackage, error) {
	p := &npmPackage{}
	err := json.Unmarshal(savedtext.Decode([]byte(text)), p, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return nil, fmt.Errorf("line %d: %w", 1+strings.Count(text[:min(len(text), int(syntax.ByteOffset))], "\n"), syntax.Err)
	}
	return p, savedtext.PlainJSONError(err)
}

func readNPM(t *tree, file string) (*npmPackage, error) {
	p, err := parseNPM(t.text(file))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	p.dir = path.Dir(file)
	p.publishDir, _ = p.PublishConfig["directory"].(string)
	return p, nil
}

// stringsIn returns all string values in a decoded JSON or TOML value, recursively. Keys
// are not included.
func stringsIn(value any) []string {
	var all []string
	var walk func(any)
	walk = func(value any) {
		switch v := value.(type) {
		case string:
			all = append(all, v)
		case []any:
			for _, item := range v {
				walk(item)
			}
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(v)) {
				walk(v[key])
			}
		}
	}
	walk(value)
	return all
}

func (p *npmPackage) script(name string) string {
	text, _ := p.Scripts[name].(string)
	return text
}

func (p *npmPackage) isPrivate() bool { return p.Private == true || p.Private == "true" }

// fileStem is the name of the tarball, without version.
func (p *npmPackage) fileStem() string {
	return strings.ReplaceAll(strings.TrimPrefix(p.Name, "@"), "/", "-")
}

var (
	javaScriptFile = regexp.MustCompile(`\.[cm]?js\z`)
	typesFile      = regexp.MustCompile(`\.d\.[cm]?ts\z`)
)

// entryPoints returns the files that package.json names for users to load or run, beginning
// with main and bin. It omits patterns with wildcards.
func (p *npmPackage) entryPoints() []string {
	// Of the exports, take only JavaScript and type declarations. The others are often for
	// development, and are not published.
	exports := slices.DeleteFunc(stringsIn(p.Exports), func(file string) bool { return !javaScriptFile.MatchString(file) })
	types := slices.DeleteFunc(stringsIn(p.Exports), func(file string) bool { return !typesFile.MatchString(file) })
	var files []string
	for _, file := range slices.Concat(stringsIn(p.Main), stringsIn(p.Bin), exports, stringsIn([]any{p.Module, p.Unpkg, p.Types, p.Typings}), types) {
		if file != "" && !strings.Contains(file, "*") {
			files = append(files, path.Join(".", file))
		}
	}
	return files
}

// resolves reports whether has is true for entry, either as it is or with one of the usual
// endings that Node.js and TypeScript try.
func resolves(entry string, has func(string) bool) bool {
	return slices.ContainsFunc([]string{"", ".js", ".json", ".node", ".d.ts", "/index.js", "/index.d.ts"}, func(ending string) bool {
		return has(path.Clean(entry + ending))
	})
}

// localDependency returns the first version among the dependencies that begins with
// workspace: or catalog:, or "". Only pnpm and Yarn replace these by real versions when
// they publish.
func (p *npmPackage) localDependency() string {
	for _, version := range stringsIn(p.Dependencies) {
		if strings.HasPrefix(version, "workspace:") || strings.HasPrefix(version, "catalog:") {
			return version
		}
	}
	return ""
}

var (
	npmName    = regexp.MustCompile(`\A(@[A-Za-z0-9][\w.-]*/)?[A-Za-z0-9][\w.-]*\z`)
	pnpmMember = regexp.MustCompile(`(?m)^\s*-\s*["']?([\w./*@-]+)`)
)

// isPublished reports whether p seems to be a published package, as opposed to a
// package.json that only installs development tools.
func (p *npmPackage) isPublished(t *tree) bool {
	// A private package still counts if another directory is published in its place.
	if p.isPrivate() && p.publishDir == "" || !npmName.MatchString(p.Name) {
		return false
	}
	// Require a sign that the package has content for users: a directory or a list of files
	// to publish, an index.js, an .npmignore, or an entry point. The entry point index.js is
	// no such sign, because npm init writes it whether or not that file exists.
	return p.publishDir != "" || p.Files != nil || t.has(path.Join(p.dir, "index.js")) || t.has(path.Join(p.dir, ".npmignore")) ||
		slices.ContainsFunc(p.entryPoints(), func(file string) bool { return file != "index.js" })
}

// npmPackages returns the package in the project's top directory. published lists the
// packages that seem to be published, which can be top and the members of its workspace.
func npmPackages(t *tree) (top *npmPackage, published []*npmPackage, err error) {
	if !t.has("package.json") {
		return nil, nil, nil
	}
	if top, err = readNPM(t, "package.json"); err != nil {
		return nil, nil, err
	}
	if top.publishDir == "" && top.Workspaces == nil {
		top.publishDir = npmPublishedDirectory(t)
	}
	if top.isPublished(t) {
		published = append(published, top)
	}
	patterns := stringsIn(top.Workspaces)
	for _, m := range pnpmMember.FindAllStringSubmatch(t.text("pnpm-workspace.yaml"), -1) {
		patterns = append(patterns, m[1])
	}
	for _, file := range t.members(patterns, "package.json") {
		p, err := readNPM(t, file)
		if err != nil {
			return nil, nil, err
		}
		if p.isPublished(t) {
			published = append(published, p)
		}
	}
	return top, published, nil
}
