package goreleaser

import (
	"cmp"
	"regexp"
	"slices"
)

// tools is a regular expression for programs that goreleaser's hooks often call, and whose
// Debian packages have the same names.
const tools = `make|ronn|scdoc|pandoc|asciidoctor|go-md2man|help2man`

var (
	toolCall = regexp.MustCompile(`(?:\A|[\s"'])(` + tools + `)(?:\s|\z)`)
	// idleHook matches commands that can be skipped, because they change nothing in a tree
	// that is fit for a release.
	idleHook = regexp.MustCompile(`\A(go (mod (tidy|download|verify)|test|vet|version|env)|make (test|lint))( |\z)`)
	// localHook matches commands whose program is expected in a build: a common tool, or a
	// relative path such as ./gen.sh. onlineHook matches common commands that download.
	localHook  = regexp.MustCompile(`\A(go|` + tools + `|git|(/bin/)?(ba)?sh|cp|mv|rm|ln|mkdir|chmod|touch|echo|sed|gzip|tar|env|install|[^/\s]+/\S+)(\s|\z)`)
	onlineHook = regexp.MustCompile(`\b(go get|go (install|run) \S+@\S+|git (clone|fetch|submodule)|curl|wget|apt-get)\b`)

	// hookWord matches one word of a command. Within a word, quoted matches a quoted string
	// or a backslash escape.
	hookWord = regexp.MustCompile(`(?s)("(\\.|[^"\\])*"|'[^']*'|\\.|[^\s"'\\])+`)
	quoted   = regexp.MustCompile(`(?s)"(\\.|[^"\\])*"|'[^']*'|\\.`)
	escaped  = regexp.MustCompile(`(?s)\\(.)`)
)

// isLocal reports whether command looks as if it can run in a rebuilder's build, which has
// no network and few programs.
func isLocal(command string) bool {
	return localHook.MatchString(command) && !onlineHook.MatchString(command)
}

// installTools adds the Debian packages of the [tools] that command mentions to the build
// environment.
func (t *translator) installTools(command string) {
	for _, m := range toolCall.FindAllStringSubmatch(command, -1) {
		appendNew(&t.Packages, m[1])
	}
}

// addHooks translates hooks, the commands that goreleaser runs before or after a build, and
// appends them to b. They get the NAME=VALUE assignments in env. It skips hooks that match
// idleHook, and warns of and skips those that fail [isLocal].
func (t *translator) addHooks(b *block, outer scope, hooks *node, env ...string) {
	for _, hook := range hooks.Items() {
		s, own := outer.withEnv(hook.Get("env"))
		source := cmp.Or(hook.Get("cmd"), hook)
		command, _ := s.text(source)
		if command == "" || idleHook.MatchString(command) {
			continue
		}
		if !isLocal(command) {
			t.omitf("left out: the hook %.100q, which requires the network or another program", source.Scalar)
			continue
		}
		t.warnUnknownSettings(hook, "hooks", "cmd env dir output")
		t.notef("hooks run without network; add the programs that they call to packages")
		t.hasHooks = true
		t.installTools(command)
		options := slices.Concat(env, own)
		if dir := s.textOr(hook.Get("dir"), ""); dir != "" {
			options = append([]string{"-C", dir}, options...)
		}
		if len(options) > 0 {
			options = append([]string{"env"}, options...)
		}
		b.add("", append(options, splitHook(command)...)...)
	}
}

// splitHook splits command into words. goreleaser runs it without a shell, so only quotes
// and backslashes are special.
func splitHook(command string) []string {
	all := hookWord.FindAllString(command, -1)
	for i, word := range all {
		all[i] = quoted.ReplaceAllStringFunc(word, func(q string) string {
			switch q[0] {
			case '\'':
				return q[1 : len(q)-1]
			case '"':
				return escaped.ReplaceAllString(q[1:len(q)-1], "$1")
			}
			return q[1:]
		})
	}
	return all
}
