package scaffold

import (
	"cmp"
	"fmt"
	"go/version"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/gomodules"
	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
)

// This file finds the version of Go that a project's CI release jobs use, and pins it in
// the draft of the build file. Different versions of Go produce different binaries, so the
// build must use the same version.

var (
	buildsGo    = regexp.MustCompile(`goreleaser|\bgo build\b`)
	goImage     = regexp.MustCompile(`(?:\A|/)golang(?::([^-@]+)|@|\z)`)
	envVariable = regexp.MustCompile(`\A\$\{\{\s*env\.(\w+)\s*\}\}\z`)
	// These match the version in go.mod, go.work or .tool-versions.
	toolchainLine = regexp.MustCompile(`(?m)^toolchain[ \t]+go(\S+)`)
	goLine        = regexp.MustCompile(`(?m)^go(?:lang)?[ \t]+(\S+)`)
	// exactGo matches the version of one exact release. With 1.26, 1.26.x or stable, a job
	// gets whichever release is the newest when it runs.
	exactGo = regexp.MustCompile(`\A(?:v|go)?(1\.\d+(?:\.\d+|rc\d+))\z`)
)

// goChoice is the version of Go that a release job requests.
type goChoice struct {
	version string // as it is written, such as 1.26.4 or stable
	place   string // FILE:LINE
	builds  bool   // the job mentions go build or goreleaser
	// isToolchainLine is true if the version comes from a toolchain line, which the build
	// reads too.
	isToolchainLine bool
}

// readSetupGo records what a step of GitHub Actions installs, if it is the action setup-go.
func (r *jobReader) readSetupGo(workflow, job, step *yamlnode.Node) {
	input := step.Get("with").Get("go-version", "go-version-file")
	if input == nil || !strings.HasPrefix(step.Text("uses"), "actions/setup-go@") {
		return
	}
	value := input.Scalar
	if name := group(envVariable, value); name != "" {
		value = cmp.Or(step.Get("env").Text(name), job.Get("env").Text(name), workflow.Get("env").Text(name), value)
	}
	if step.Get("with").Get("go-version") != nil {
		r.recordGoChoice(input, job, goChoice{version: value})
		return
	}
	file := path.Clean(value)
	if _, known := r.goFiles[file]; !known {
		r.goFiles[file] = goChoice{version: "from " + value}
		if r.top.has(file) {
			r.goFiles[file] = goChoiceIn(r.top.text(file))
		}
	}
	r.recordGoChoice(input, job, r.goFiles[file])
}

// goChoiceIn reads the file that the input go-version-file names.
func goChoiceIn(text string) goChoice {
	if toolchain := group(toolchainLine, text); toolchain != "" {
		return goChoice{version: toolchain, isToolchainLine: true}
	}
	return goChoice{version: cmp.Or(group(goLine, text), strings.TrimSpace(text))}
}

// readGoImage records the version in the image of a job, if that is the image golang.
func (r *jobReader) readGoImage(job, image *yamlnode.Node) {
	if image == nil {
		return
	}
	if found := goImage.FindStringSubmatch(image.Scalar + image.Text("name", "image")); found != nil {
		r.recordGoChoice(image, job, goChoice{version: cmp.Or(found[1], "latest")})
	}
}

func (r *jobReader) recordGoChoice(at, job *yamlnode.Node, c goChoice) {
	c.place = fmt.Sprintf("%s:%d", words.Plain(r.file), at.Line)
	c.builds = r.mentions(job, buildsGo)
	r.draft.goChoices = append(r.draft.goChoices, c)
}

// usesGo reports whether the build gets a Go toolchain and the module's dependencies.
func (d *draft) usesGo(t *tree) bool {
	if len(d.command) == 0 {
		return t.rules.GoPrograms
	}
	return t.has("go.mod") && !d.withoutGo
}

// followGoVersion sets the draft's toolchain to the version of Go that the release jobs
// use. If some jobs visibly build with Go, only these count. It warns, and sets nothing, if
// the jobs do not agree on one exact, usable release.
//
// It does nothing if the draft already has a toolchain, or if the jobs take their version
// from a "toolchain" line that the build reads too.
func (d *draft) followGoVersion(t *tree) {
	if !d.usesGo(t) || d.toolchain != "" || len(d.goChoices) == 0 {
		return
	}
	module, err := t.goModule("")
	if err != nil {
		return // warnOfMissingLocks reports what is wrong with go.mod.
	}
	choices := d.goChoices
	if slices.ContainsFunc(choices, func(c goChoice) bool { return c.builds }) {
		choices = slices.DeleteFunc(choices, func(c goChoice) bool { return !c.builds })
	}
	first := choices[0]
	advice := "the build uses " + module.Toolchain() + "; reprosign build --compare names the version of your last release, which you can set as go.toolchain"
	if at := slices.IndexFunc(choices, func(c goChoice) bool { return c.version != first.version }); at >= 0 {
		d.warnf("%s and %s name different versions of Go, and %s", first.place, choices[at].place, advice)
		return
	}
	toolchain := "go" + group(exactGo, first.version)
	if !version.IsValid(toolchain) {
		d.warnf("%s asks for Go %.40q, which is not one exact release, and %s", first.place, first.version, advice)
		return
	}
	if _, err := t.goModule(toolchain); err != nil {
		d.warnf("%s asks for %s, which the build cannot use (%v), so %s", first.place, toolchain, err, advice)
		return
	}
	if first.isToolchainLine && toolchain == module.Toolchain() {
		return // A copy in the build file would only become stale.
	}
	d.toolchain = toolchain
	d.notef("go.toolchain is %s, as in %s; change it whenever that job gets another version of Go", toolchain, first.place)
}

// goModule reads the Go module as a build would if go.toolchain were set to toolchain,
// which may be empty.
func (t *tree) goModule(toolchain string) (*gomodules.Module, error) {
	o := gomodules.Options{Dir: t.subdirectory, Toolchain: toolchain}
	if t.subdirectory == "" {
		return gomodules.ReadRequirements(t.Tree, o)
	}
	return gomodules.ReadRequirements(t.top, o)
}

// goSettings returns the YAML lines of the build file's setting "go", or "" if it needs none.
func (d *draft) goSettings() string {
	if d.withoutGo {
		return "go: false\n"
	}
	settings := ""
	if d.toolchain != "" {
		settings += "  toolchain: " + d.toolchain + "\n"
	}
	if len(d.platforms) > 0 {
		settings += "  platforms: [" + strings.Join(d.platforms, ", ") + "]\n"
	}
	if settings == "" {
		return ""
	}
	return "go:\n" + settings
}
