package scaffold

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
)

// This file compares the steps of a project's CI release jobs with the draft of its build
// file, which a template for the project's build system has generated. The tables list the
// steps that a template reproduces, or that are harmless. A missing entry only causes a
// needless note and warning.

// anyInput stands for all inputs of an action.
const anyInput = "*"

// knownActions lists the GitHub actions that need no note. inputs is a space-separated list
// of the action's inputs that change no released file. If kind is set, only a draft of that
// kind reproduces the action.
var knownActions = map[string]struct{ kind, inputs string }{
	"actions/checkout":                {"", "fetch-depth fetch-tags persist-credentials submodules token"},
	"actions/cache":                   {"", anyInput},
	"actions/upload-artifact":         {"", anyInput},
	"actions/download-artifact":       {"", anyInput},
	"actions/attest-build-provenance": {"", anyInput},
	"actions/setup-go":                {"", anyInput},
	"actions/setup-node":              {"", anyInput},
	"actions/setup-python":            {"", anyInput},
	"astral-sh/setup-uv":              {"", anyInput},
	"dtolnay/rust-toolchain":          {"", "toolchain components"},
	"pnpm/action-setup":               {"", "version"},
	"step-security/harden-runner":     {"", anyInput},
	"pypa/gh-action-pypi-publish":     {pythonKind, "user password repository-url skip-existing verbose print-hash attestations"},
	"goreleaser/goreleaser-action":    {"goreleaser", "distribution version install-only args"},
}

var (
	// harmlessVariable matches the names of credentials, and of settings for the log.
	harmlessVariable = regexp.MustCompile(`(?i)\A((\w+_)?(TOKEN|PASSWORD|PASSPHRASE|USERNAME|COLOR)|CI|GH_REPO|GIT_DEPTH|DEBIAN_FRONTEND|NPM_CONFIG_PROVENANCE)\z`)
	// harmlessCommand matches commands that are assumed to change no released file, such as
	// tests and echo. It does not match one with an output redirection, a pipe or a command
	// substitution.
	harmlessCommand = regexp.MustCompile(`\A(set [-+]\w+|echo|ls|pwd|exit|\w+ --version|go version|(sudo )?apt(-get)? update|twine check|` +
		`(npm|yarn|pnpm)( run)? (test|lint)|(go|cargo) (test|vet|clippy)|go mod (download|verify)|make (check|test|lint)\z|pytest)( [^>|&$(` + "`" + `]*(\$\{?\w[^>|&$(` + "`" + `]*)*)?\z`)
	commandEnd = regexp.MustCompile(`\n|&&|;`)
)

// followedCommands matches, by the kind of draft, the commands that the template reproduces
// with an equivalent.
var followedCommands = map[string]*regexp.Regexp{
	"autotools":  regexp.MustCompile(`\A(autoreconf( -[fiv]+| --(force|install|verbose))*|make( -j\d*)?( dist(check)?)?)\z`),
	"goreleaser": goreleaserRelease,
	"Cargo":      regexp.MustCompile(`\Acargo (publish|package)( --(locked|no-verify|verbose|token \S+))*\z`),
	"npm":        regexp.MustCompile(`\A(npm|yarn|pnpm) (ci|install)( --(ignore-scripts|frozen-lockfile|immutable|no-audit))*\z`),
	pythonKind: regexp.MustCompile(`\A((python3? -m |pipx run )?(build( --sdist --wheel)?( \.)?|pip install( -U| --upgrade| pip| build| twine)+|twine upload dist/\*)|` +
		`(uv|hatch|poetry|pdm) (build|publish))\z`),
}

var goreleaserRelease = regexp.MustCompile(`\Agoreleaser( release| --clean| --rm-dist)*\z`)

// normalizations rewrite a command into the form that templates use.
var normalizations = []struct {
	from *regexp.Regexp
	to   string
}{
	{regexp.MustCompile(`\s+#.*`), ""},
	{regexp.MustCompile(`\A(NOCONFIGURE=1 )?((ba)?sh )?\./`), "./"},
	{regexp.MustCompile(`\Anpm publish(.*?)( --provenance| --(access|tag)[ =]\w+)*\z`), "npm pack$1"},
	{regexp.MustCompile(`\A(yarn|pnpm)( run)? `), "npm run "},
}

func normalizeCommand(command string) string {
	for _, r := range normalizations {
		command = r.from.ReplaceAllString(command, r.to)
	}
	return command
}

// follows reports whether the draft runs command or an equivalent.
func (d *draft) follows(command string) bool {
	if known := followedCommands[d.kind]; known != nil && known.MatchString(command) {
		return true
	}
	command = normalizeCommand(command)
	return slices.ContainsFunc(d.command, func(line string) bool { return normalizeCommand(line) == command })
}

// readScript reports the first command of script that is neither harmless nor reproduced by
// the draft. script may also be a list of scripts, each of which is read. The result is
// true if any command is not harmless.
func (r *jobReader) readScript(script *yamlnode.Node) bool {
	matters, isCached := r.scripts[script]
	if isCached || script == nil {
		return matters
	}
	for _, item := range script.List {
		matters = r.readScript(item) || matters
	}
	// The draft may contain a rewritten copy of the whole script.
	copied := slices.Contains(r.draft.copied, strings.TrimSpace(script.Scalar))
	for _, command := range commandEnd.Split(strings.ReplaceAll(script.Scalar, "\\\n", " "), -1) {
		command = strings.Join(strings.Fields(command), " ")
		if command == "" || command[0] == '#' || harmlessCommand.MatchString(command) {
			continue
		}
		matters = true
		if !copied && !r.draft.follows(command) {
			r.reportScript(script, command)
			break
		}
	}
	r.scripts[script] = matters
	return matters
}

// reportScript reports command, the first command of script that the draft does not
// reproduce. Later commands are not listed, since they may depend on it.
func (r *jobReader) reportScript(script *yamlnode.Node, command string) {
	if commandEnd.MatchString(strings.TrimSpace(script.Scalar)) {
		r.report(script, "script from the command", command)
	} else {
		r.report(script, "command", command)
	}
}

// readAction reports a step's GitHub action, or its inputs, unless knownActions lists them
// for the draft.
func (r *jobReader) readAction(step *yamlnode.Node) {
	name, _, _ := strings.Cut(step.Text("uses"), "@")
	action, known := knownActions[name]
	switch {
	case !known, action.kind != "" && action.kind != r.draft.kind:
		r.report(step.Get("uses"), "action", name)
	case action.inputs != anyInput:
		r.reportUnknownKeys(step.Get("with"), "input", action.inputs)
	}
	args := step.Get("with").Get("args")
	if action.kind == "goreleaser" && args != nil && !goreleaserRelease.MatchString("goreleaser "+args.Scalar) {
		r.report(args, "arguments", args.Scalar)
	}
}

// readDirectory reports a working directory other than r.dir.
func (r *jobReader) readDirectory(dir *yamlnode.Node) {
	if dir != nil && path.Clean(dir.Scalar) != path.Clean(r.dir) {
		r.report(dir, "working directory", dir.Scalar)
	}
}

// readVariables reports the variables that may affect the build. It reports names but not
// values, which may be secret. If variables is a single expression instead of a mapping, it
// reports that expression.
func (r *jobReader) readVariables(variables *yamlnode.Node) {
	if !r.firstVisit(variables) {
		return
	}
	if variables.Scalar != "" {
		r.report(variables, "variables", variables.Scalar)
	}
	for _, name := range variables.Keys() {
		if !harmlessVariable.MatchString(name) {
			r.report(variables.Get(name), "variable", name)
		}
	}
}
