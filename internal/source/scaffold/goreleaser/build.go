package goreleaser

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// plan holds the shell commands that make goreleaser's files for one target platform.
type plan struct {
	target

	// scope has the values that goreleaser's templates can refer to.
	scope    scope
	programs []program
	// stages hold the commands for programs, archives and packages.
	stages [3][]block
}

// The indexes of a plan's stages.
const (
	compiling = iota
	archiving
	packaging
)

func (p *plan) add(stage int, b block) { p.stages[stage] = append(p.stages[stage], b) }

// program is a built executable. build is the ID of its build, name is its path in an
// archive without the extension, and path is where the generated script writes it.
type program struct{ build, name, path string }

// programsFor returns the programs that belong in n, an archive or package. It returns nil
// once the translation exceeds [MaxWork].
func (p *plan) programsFor(n *node) []program {
	ids := n.Get("ids", "builds").Texts()
	if !p.scope.t.spend(len(ids) * len(p.programs)) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.programs), func(built program) bool { return ids != nil && !slices.Contains(ids, built.build) })
}

// scopeFor returns the scope for n, an archive or package that contains built. It applies
// the setting replacements, with which version 1 of goreleaser could rename platforms.
func (p *plan) scopeFor(n *node, built program) scope {
	f := p.fields()
	for name, value := range f {
		f[name] = cmp.Or(n.Get("replacements").Text(value), value)
	}
	f["Binary"] = path.Base(built.name)
	f["ArtifactName"] = built.name + p.extension()
	f["ArtifactExt"] = p.extension()
	return p.scope.with(f)
}

// buildSettings lists the keys of an entry of the section builds that cause no warning
// about an unknown setting.
const buildSettings = `id main binary dir env flags ldflags tags gcflags asmflags buildmode hooks skip overrides builder command tool gobinary
	goos goarch goarm goarm64 goamd64 go386 gomips goppc64 goriscv64 ignore targets mod_timestamp no_unique_dist_dir no_main_check`

// builds returns the entries of the section builds that are not skipped and make a program
// with go build, and warns of unsupported entries.
func (t *translator) builds(s scope) []*node {
	var all []*node
	for _, b := range cmp.Or(t.config.Get("builds", "build"), &node{}).Items() {
		switch {
		case s.isTrue(b.Get("skip")):
		case cmp.Or(b.Text("builder"), "go") != "go", cmp.Or(b.Text("tool", "gobinary"), "go") != "go", cmp.Or(b.Text("command"), "build") != "build":
			t.omitf("left out: the build in line %d, which does not run go build", b.Line)
		case strings.HasPrefix(b.Text("buildmode"), "c-"), strings.HasSuffix(b.Text("main"), "..."):
			t.omitf("left out: the build in line %d, which does not name one program", b.Line)
		default:
			t.warnUnknownSettings(b, "builds", buildSettings)
			all = append(all, b)
		}
	}
	return all
}

// planPrograms returns a plan for each target that has a program, sorted. It returns nil
// if it finds that the translation has exceeded [MaxWork].
func (t *translator) planPrograms(s scope, builds []*node) []*plan {
	// variables lists the variant variables, such as GOARM, that any target needs. Every
	// target sets all of them, so that the targets' commands can be merged into one loop.
	var variables []string
	for _, b := range builds {
		for _, target := range t.targetsOf(b) {
			if name := variants[target.arch].variable; name != "" && target.explicitVariant() != "" {
				appendNew(&variables, name)
			}
		}
	}
	plans := map[target]*plan{}
	for _, b := range builds {
		for _, target := range t.targetsOf(b) {
			if !t.spend(maxText) {
				return nil
			}
			p := cmp.Or(plans[target], &plan{target: target, scope: s.with(target.fields())})
			t.planProgram(p, b, target.environment(variables))
			if p.programs != nil {
				plans[target] = p
			}
		}
	}
	return slices.SortedFunc(maps.Values(plans), func(a, b *plan) int { return cmp.Compare(a.String(), b.String()) })
}

// planProgram adds to p the commands for one entry of the section builds. platform has the
// target's environment variables.
func (t *translator) planProgram(p *plan, build *node, platform []string) {
	override := p.overrideIn(build)
	s, env := p.scope.withEnv(build.Get("env"), override.Get("env"))
	// A program needs cgo if the configuration enables it. iOS, and Android except on arm64,
	// always need it.
	if s.env["CGO_ENABLED"] == "1" || p.os == "ios" || p.os == "android" && p.arch != "arm64" {
		// The only C compiler of the build is gcc for linux/amd64.
		if p.os != "linux" || p.arch != "amd64" || !slices.Contains([]string{"", "gcc", "x86_64-linux-gnu-gcc"}, s.env["CC"]) {
			t.omitf("left out: %s/%s of the build in line %d, which requires cgo and another C compiler", p.os, p.arch, build.Line)
			return
		}
		t.notef("linux/amd64 is built with cgo; add the C libraries that it requires to packages")
		appendNew(&t.Packages, "gcc")
		appendNew(&t.Packages, "libc6-dev")
		env = append(env, "CGO_ENABLED=1")
	}
	built := t.addProgram(p, build, s)
	s = s.with(fields{"Binary": path.Base(built.name), "Name": built.name + p.extension(), "Ext": p.extension(), "Path": built.path})
	var args []string
	if dir := path.Clean(s.textOr(build.Get("dir"), ".")); dir != "." {
		args = append(args, "-C", dir)
		if sums := path.Join(dir, "go.sum"); t.exists(sums) {
			appendNew(&t.Locks, sums)
		}
	}
	args = append(args, "-o", built.path)
	args = append(args, s.flags(func(key string) *node { return cmp.Or(override.Get(key), build.Get(key)) })...)
	args = append(args, s.textOr(build.Get("main"), "."))

	var b block
	t.addHooks(&b, s, build.Get("hooks").Get("pre"), env...)
	b.add("env", slices.Concat(env, platform, []string{"go", "build"}, args)...)
	t.addHooks(&b, s, build.Get("hooks").Get("post"), env...)
	p.add(compiling, b)
}

func (t *translator) addProgram(p *plan, build *node, s scope) program {
	built := program{
		build: cmp.Or(build.Text("id"), s.fields["ProjectName"]),
		name:  s.textOr(build.Get("binary"), "{{.ProjectName}}"),
	}
	// A second program of the same name gets a numbered directory, so that it does not
	// overwrite the first.
	dir := ""
	if slices.ContainsFunc(p.programs, func(other program) bool { return other.name == built.name }) {
		dir = strconv.Itoa(len(p.programs) + 1)
	}
	built.path = t.scratch(path.Join(dir, built.name+p.extension()))
	p.programs = append(p.programs, built)
	return built
}

// overrideIn returns the entry of the build's overrides for this target, or nil.
func (p target) overrideIn(build *node) *node {
	for _, o := range build.Get("overrides").Items() {
		if newTarget(o.Text("goos"), o.Text("goarch"), o.Text(variants[p.arch].setting)) == p {
			return o
		}
	}
	return nil
}

// flags returns the flags for go build, from the build's settings that setting looks up.
// -trimpath keeps the rebuilder's directories out of the program.
func (s scope) flags(setting func(key string) *node) []string {
	args := []string{"-trimpath"}
	for _, flag := range s.texts(setting("flags")) {
		// A single string may hold several flags, but an item of a list is one argument.
		if setting("flags").List == nil {
			args = append(args, strings.Fields(flag)...)
		} else {
			args = append(args, flag)
		}
	}
	args = slices.Compact(args)
	for _, key := range []string{"asmflags", "gcflags", "buildmode"} {
		for _, value := range s.texts(setting(key)) {
			args = append(args, "-"+key, value)
		}
	}
	if tags := s.texts(setting("tags")); tags != nil {
		args = append(args, "-tags", strings.Join(strings.Fields(strings.Join(tags, " ")), ","))
	}
	return append(args, "-ldflags", s.linkerFlags(cmp.Or(setting("ldflags"), &node{Scalar: defaultLinkerFlags})))
}

const defaultLinkerFlags = "-s -w -X main.version={{.Version}} -X main.commit={{.Commit}} -X main.date={{.Date}} -X main.builtBy=goreleaser"

// linkerFlag matches one flag in ldflags. It keeps -X and -extldflags together with their
// argument.
var linkerFlag = regexp.MustCompile(`(-(X|extldflags)\s+)?("[^"]*"|'[^']*'|\S+)`)

// linkerFlags evaluates the setting ldflags. A value is unknown if only the project's own
// release job has it. Where possible, linkerFlags drops only the flags with unknown values
// and not their whole line, which often sets the version too.
func (s scope) linkerFlags(n *node) string {
	var lines []string
	for _, item := range n.Items() {
		text, ok := s.evaluate(item.Scalar)
		if !ok || strings.TrimSpace(text) == s.t.unknown() {
			s.noteUnknown(item, item.Scalar)
			s.t.warnf("the programs may lack their version; add it to -ldflags in the command")
			continue
		}
		lines = append(lines, text)
	}
	var known []string
	for _, flag := range linkerFlag.FindAllString(strings.Join(lines, " "), -1) {
		if strings.Contains(flag, s.t.unknown()) {
			s.t.omitf("left out: the linker flag %.200q, whose value is not in the tree", s.t.toShellVariables(strings.ReplaceAll(flag, s.t.unknown(), "…")))
		} else {
			known = append(known, flag)
		}
	}
	return strings.Join(known, " ")
}
