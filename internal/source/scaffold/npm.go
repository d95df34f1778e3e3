package scaffold

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

func (p *npmPackage) identity() (name, version string) { return p.Name, p.Version }

// describeIgnoredNPM returns a sentence about what the release of an npm project lacks
// without a build file, or "" if t publishes no npm package.
func describeIgnoredNPM(t *tree) string {
	if _, published, err := npmPackages(t); err == nil && published == nil {
		return ""
	}
	return "package.json is ignored: npm pack is not run, and the source tarball is not an npm package"
}

// draftNPM is the template for npm projects. It drafts a build file that runs the project's
// build scripts, and then npm pack for the packages that are released together. It returns
// nil if t publishes no npm package.
func draftNPM(t *tree) (*draft, error) {
	if err := t.checkNoMember("package.json", npmLock); err != nil {
		return nil, err
	}
	top, packages, err := npmPackages(t)
	if len(packages) == 0 {
		return nil, err
	}
	d := &draft{kind: "npm"}
	d.install("npm")
	packages = releasedTogether(t, d, packages)
	d.name = packages[0].fileStem()

	builds := npmBuilds(t, d, top, packages)
	if len(builds) > 0 || slices.ContainsFunc(packages, (*npmPackage).needsDependenciesToPack) {
		d.installNPMDependencies(t, top, packages)
	}
	scripts := t.text("package.json") + t.releaseScripts()
	// If the project sets its real version only when it publishes, take it from the tag.
	if isPlaceholder(packages[0].Version) || npmVersionFromTag.MatchString(scripts) {
		for _, p := range packages {
			d.addCommands(p.inDir(`npm pkg set version="$REPROSIGN_VERSION"`))
		}
	}
	d.addCommands(builds...)
	for _, p := range packages {
		d.packNPM(p)
	}
	if name := group(npmRewriter, scripts); name != "" {
		d.warnf("the project uses %s, which changes package.json; npm pack leaves it as it is", name)
	}
	return d, nil
}

// npmVersionFromTag matches the signs of a version that is set only for publishing.
var npmVersionFromTag = regexp.MustCompile(`semantic-release|npm version .*(\$|from-git)`)

// inDir returns a shell command that runs command in the package's directory.
func (p *npmPackage) inDir(command string) string {
	if p.dir == "." {
		return command
	}
	return fmt.Sprintf("(cd %s && %s)", words.Shell("./"+p.dir), command)
}

// packScripts returns the scripts that npm pack runs by itself.
func (p *npmPackage) packScripts() string {
	return strings.TrimSpace(p.script("prepack") + "\n" + p.script("prepare") + "\n" + p.script("postpack"))
}

// needsDependenciesToPack reports whether npm pack runs scripts or bundles dependencies for
// p.
func (p *npmPackage) needsDependenciesToPack() bool {
	return p.packScripts() != "" || p.Bundle != nil || p.Bundled != nil
}

var (
	// npmChore matches commands that make no file of the package. Many require the network or a browser.
	npmChore = regexp.MustCompile(`\A(npx |(npm|yarn|pnpm)( run)? )?(git|t|test|ci|install|lint|eslint|check|audit|mocha|jest|vitest|husky|` +
		`lefthook|simple-git-hooks|safe-publish-latest|not-in-publish|in-publish|npmignore)(\z|[\s:])`)
	npmRun = regexp.MustCompile(`\Anpm run [\w:.-]+\z`)
)

// buildSteps returns the commands in scripts that may produce files, which are those that
// npmChore does not match. keptAll is true if no command was left out.
func buildSteps(scripts string) (steps []string, keptAll bool) {
	keptAll = true
	for step := range strings.SplitSeq(strings.ReplaceAll(scripts, "\n", "&&"), "&&") {
		step = strings.TrimSpace(step)
		if npmChore.MatchString(step) {
			keptAll = false
		} else if step != "" {
			steps = append(steps, step)
		}
	}
	return steps, keptAll
}

// npmBuilds returns the commands that must run before npm pack.
func npmBuilds(t *tree, d *draft, top *npmPackage, packages []*npmPackage) []string {
	var lines []string
	// If the top package only holds the workspace, use its build script, because only that
	// knows the order of the members.
	builtTogether := !slices.Contains(packages, top) && top.script("build") != ""
	if builtTogether {
		lines = append(lines, "npm run build")
	}
	for _, p := range packages {
		var steps []string
		if !builtTogether {
			steps = p.buildCalls(t, d)
		}
		for _, step := range append(steps, p.publishSteps()...) {
			lines = append(lines, p.inDir(step))
		}
	}
	return lines
}

// buildCalls returns the commands that run the package's build scripts. It skips a script
// that npm's hooks run anyway. Unless CI runs the script, it also skips one whose results
// seem to be committed.
func (p *npmPackage) buildCalls(t *tree, d *draft) []string {
	var names, calls []string
	if p.dir == "." {
		names = p.builtByCI(t)
	}
	// So far, names holds only the scripts that CI runs. If there are none, fall back to a
	// script with a usual name.
	mustBuild := names != nil || p.lacksFiles(t)
	if name := p.buildScript(); names == nil && name != "" {
		names = []string{name}
	}
	hooks := p.packScripts() + "\n" + p.script("prepublish") + "\n" + p.script("prepublishOnly")
	for _, name := range names {
		switch {
		case p.publishDir == "" && p.isRunBy(name, hooks): // hooks count only if p's own directory is packed
		case mustBuild:
			calls = append(calls, "npm run "+name)
		default:
			d.notef("the script %s of %s is not run, because the files that package.json names are committed", name, p.Name)
		}
	}
	return calls
}

func (p *npmPackage) buildScript() string {
	for _, name := range []string{"build", "build:all", "build:npm", "build:lib", "compile", "bundle", "dist"} {
		if p.script(name) != "" {
			return name
		}
	}
	return ""
}

// isRunBy reports whether hooks, the text of the scripts that npm runs by itself, seems to
// run the script called name or to do the same.
func (p *npmPackage) isRunBy(name, hooks string) bool {
	script := p.script(name)
	return slices.Contains(strings.Fields(hooks), name) || strings.Contains(hooks, script) || script == "npm run prepare" || script == "npm run prepack"
}

// publishSteps returns the commands for the scripts that run before npm publish, but not
// before npm pack. It leaves out their commands that npmChore matches.
func (p *npmPackage) publishSteps() []string {
	var lines []string
	for _, name := range []string{"prepublish", "prepublishOnly"} {
		switch steps, keptAll := buildSteps(p.script(name)); {
		case len(steps) == 0:
		// The script has no chores, so run it as it is.
		case keptAll:
			lines = append(lines, "npm run "+name)
		// Some remaining step is not a plain "npm run", so run the steps through npm exec.
		case slices.ContainsFunc(steps, func(step string) bool { return !npmRun.MatchString(step) }):
			lines = append(lines, words.Shell("npm", "exec", "--call", strings.Join(steps, " && ")))
		default:
			lines = append(lines, steps...)
		}
	}
	return lines
}

// lacksFiles reports whether the published package seems to need files that are not
// committed, and so must be built.
func (p *npmPackage) lacksFiles(t *tree) bool {
	has := func(name string) bool { return t.has(path.Join(p.dir, name)) }
	if p.publishDir != "" || slices.ContainsFunc(p.entryPoints(), func(file string) bool { return !resolves(file, has) }) {
		return true
	}
	// Without the member "files", an .npmignore replaces .gitignore, so ignored build
	// results are published. With "files", look for an entry whose part before any wildcard
	// is not in the tree.
	return p.Files == nil && has(".npmignore") || slices.ContainsFunc(stringsIn(p.Files), func(pattern string) bool {
		literal, _, hasWildcard := strings.Cut(pattern, "*")
		if hasWildcard {
			literal = path.Dir(literal)
		}
		_, err := fs.Stat(t.Tree, path.Join(p.dir, literal))
		return err != nil && !strings.HasPrefix(pattern, "!")
	})
}

// packNPM adds the command that packs p, and adds its tarball to the outputs.
func (d *draft) packNPM(p *npmPackage) {
	if dir := path.Join(p.dir, p.publishDir); dir == "." {
		d.addCommands("npm pack")
	} else {
		d.addCommands(words.Shell("npm", "pack", "./"+dir))
	}
	d.outputs = append(d.outputs, p.fileStem()+"-$REPROSIGN_VERSION.tgz")
	// Make the build check that the tarball has the first entry point. Skip that if another
	// directory than the package's own is packed.
	if entries := p.entryPoints(); len(entries) > 0 && entries[0] != "." && p.publishDir == "" {
		entry := []string{"package/" + entries[0]}
		if !javaScriptFile.MatchString(entries[0]) { // Node.js adds the ending
			entry = []string{"--wildcards", entry[0] + "*"}
		}
		d.addCommands(fmt.Sprintf("tar -tf %s-[0-9]*.tgz %s  # fails if the main file is missing", p.fileStem(), words.Shell(entry...)))
	}
	if p.localDependency() != "" || p.PublishConfig["main"] != nil || p.PublishConfig["exports"] != nil {
		d.warnf("pnpm or Yarn rewrite the package.json of %s when they publish it, and npm does not; add npm pkg set to the command", p.Name)
	}
}
