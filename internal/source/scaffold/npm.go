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

func passedOverNPM(t *tree) string {
	if _, published, err := npmPackages(t); err == nil && published == nil {
		return ""
	}
	return "package.json is passed over: there is no package as npm pack makes it, and the source tarball is none"
}

func draftNPM(t *tree) (*draft, error) {
	if err := t.checkNoMember("package.json", "package-lock.json"); err != nil {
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
	if len(builds) > 0 || slices.ContainsFunc(packages, (*npmPackage).packsWithDependencies) {
		d.installNPMDependencies(t, top, packages)
	}
	if version := packages[0].Version; isPlaceholder(version) || npmVersionFromTag.MatchString(t.text("package.json")+t.releaseScripts()) {
		for _, p := range packages {
			d.run(p.inDir(`npm pkg set version="$REPROSIGN_VERSION"`))
		}
	}
	d.run(builds...)
	for _, p := range packages {
		d.packNPM(p)
	}
	return d, nil
}

// npmVersionFromTag matches the signs of a version that is set only for publishing.
var npmVersionFromTag = regexp.MustCompile(`semantic-release|npm version .*(\$|from-git)`)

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

func (p *npmPackage) packsWithDependencies() bool {
	return p.packScripts() != "" || p.Bundle != nil || p.Bundled != nil
}

var (
	// npmChore matches commands that make no file of the package. Many require the network or a browser.
	npmChore = regexp.MustCompile(`\A(npx |(npm|yarn|pnpm)( run)? )?(git|t|test|ci|install|lint|eslint|check|audit|mocha|jest|vitest|husky|` +
		`lefthook|simple-git-hooks|safe-publish-latest|not-in-publish|in-publish|npmignore)(\z|[\s:])`)
	npmRun       = regexp.MustCompile(`\Anpm run [\w:.-]+\z`)
	otherManager = regexp.MustCompile(`\b(yarn|pnpm) `)
)

// buildSteps returns the commands of some scripts that may make files, and whether there are no others.
func buildSteps(scripts string) (steps []string, all bool) {
	all = true
	for step := range strings.SplitSeq(strings.ReplaceAll(scripts, "\n", "&&"), "&&") {
		if step = strings.TrimSpace(step); npmChore.MatchString(step) {
			all = false
		} else if step != "" {
			steps = append(steps, step)
		}
	}
	return steps, all
}

// npmBuilds returns what must run before npm pack.
func npmBuilds(t *tree, d *draft, top *npmPackage, packages []*npmPackage) []string {
	var lines []string
	// Only the script of the workspace knows the order of its members.
	builtTogether := !slices.Contains(packages, top) && top.script("build") != ""
	if builtTogether {
		lines = append(lines, "npm run build")
	}
	for _, p := range packages {
		publishing := p.publishSteps()
		hooks := p.packScripts() + "\n" + p.script("prepublish") + "\n" + p.script("prepublishOnly")
		switch name := p.buildScript(); {
		case name == "" || builtTogether || p.isRunBy(name, hooks):
		case p.lacksFiles(t):
			lines = append(lines, p.inDir("npm run "+name))
		default:
			d.notef("the script %s of %s is not run, because the files that package.json names are committed", name, p.Name)
		}
		for _, step := range publishing {
			lines = append(lines, p.inDir(step))
		}
	}
	return lines
}

func (p *npmPackage) buildScript() string {
	for _, name := range []string{"build", "compile", "bundle", "dist"} {
		if p.script(name) != "" {
			return name
		}
	}
	return ""
}

// isRunBy reports whether hooks run a script, or do the same.
func (p *npmPackage) isRunBy(name, hooks string) bool {
	script := p.script(name)
	return slices.Contains(strings.Fields(hooks), name) || strings.Contains(hooks, script) || script == "npm run prepare" || script == "npm run prepack"
}

// publishSteps returns the commands for the scripts that run before npm publish, but not before npm pack.
func (p *npmPackage) publishSteps() []string {
	var lines []string
	for _, name := range []string{"prepublish", "prepublishOnly"} {
		switch steps, all := buildSteps(p.script(name)); {
		case len(steps) == 0:
		case all:
			lines = append(lines, "npm run "+name)
		case slices.ContainsFunc(steps, func(step string) bool { return !npmRun.MatchString(step) }):
			lines = append(lines, words.Shell("npm", "exec", "--call", strings.Join(steps, " && ")))
		default:
			lines = append(lines, steps...)
		}
	}
	return lines
}

// lacksFiles reports whether the package has files that are not committed.
func (p *npmPackage) lacksFiles(t *tree) bool {
	has := func(name string) bool { return t.has(path.Join(p.dir, name)) }
	if slices.ContainsFunc(p.entryPoints(), func(file string) bool { return !resolves(file, has) }) {
		return true
	}
	// Without a list, .npmignore lets in what .gitignore keeps out.
	return p.Files == nil && has(".npmignore") || slices.ContainsFunc(stringsIn(p.Files), func(pattern string) bool {
		fixed, _, wild := strings.Cut(pattern, "*")
		if wild {
			fixed = path.Dir(fixed)
		}
		_, err := fs.Stat(t.Tree, path.Join(p.dir, fixed))
		return err != nil && !strings.HasPrefix(pattern, "!")
	})
}

func (d *draft) installNPMDependencies(t *tree, top *npmPackage, packages []*npmPackage) {
	var dependencies, scripts []string
	for _, p := range append([]*npmPackage{top}, packages...) {
		dependencies = append(dependencies, stringsIn([]any{p.Dependencies, p.DevDependencies})...)
		scripts = append(scripts, stringsIn(p.Scripts)...)
	}
	if len(dependencies) > 0 {
		lock := t.first("npm-shrinkwrap.json", "package-lock.json")
		if lock == "" {
			lock = "package-lock.json"
			if other := t.first("yarn.lock", "pnpm-lock.yaml", "bun.lock", "bun.lockb"); other != "" {
				d.notef("%s cannot be used, so npm installs the dependencies, perhaps in other versions", other)
			}
			d.requireLock(lock, "npm install --package-lock --package-lock-only --ignore-scripts")
		}
		d.locks = []string{lock}
		d.run("npm ci --ignore-scripts  # install scripts tend to download")
		d.notef("if the build tools require a newer Node.js, use a newer Debian release (--debian) or an image")
	}
	text := strings.Join(scripts, "\n")
	d.installTools([]tool{{`(?m)(^|&& )make\b`, "make"}}, text)
	if name := group(otherManager, text); name != "" {
		d.run("# The scripts call one another with "+name+".", "mkdir -p node_modules/.bin",
			`echo '[ "$1" != run ] || shift; exec npm run -- "$@"' | install /dev/stdin node_modules/.bin/`+name)
	}
}

func (d *draft) packNPM(p *npmPackage) {
	dir := p.dir
	subdirectory, _ := p.PublishConfig["directory"].(string)
	if dir = path.Join(dir, subdirectory); dir == "." {
		d.run("npm pack")
	} else {
		d.run(words.Shell("npm", "pack", "./"+dir))
	}
	d.outputs = append(d.outputs, p.fileStem()+"-$REPROSIGN_VERSION.tgz")
	if entries := p.entryPoints(); len(entries) > 0 && entries[0] != "." && subdirectory == "" {
		entry := []string{"package/" + entries[0]}
		if !javaScriptFile.MatchString(entries[0]) { // Node.js adds the ending
			entry = []string{"--wildcards", entry[0] + "*"}
		}
		d.run(fmt.Sprintf("tar -tf %s-[0-9]*.tgz %s  # fails if the main file is missing", p.fileStem(), words.Shell(entry...)))
	}
	if p.localDependency() != "" || p.PublishConfig["main"] != nil || p.PublishConfig["exports"] != nil {
		d.notef("pnpm or Yarn rewrite the package.json of %s when they publish it, and npm does not; add npm pkg set to the command", p.Name)
	}
}
