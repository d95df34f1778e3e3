package goreleaser

import (
	"cmp"
	"maps"
	"os"
	"regexp"
	"strings"
)

// fields maps the names of template fields or environment variables to their values.
type fields map[string]string

// scope holds the values that goreleaser's templates can refer to at one place in the
// configuration: fields such as .Version, and the variables of .Env.
type scope struct {
	t           *translator
	fields, env fields
}

// projectScope returns the outermost scope. Values that depend on the released tag or
// commit are not known yet, so they are placeholders: characters that later become shell
// variables of the generated script. The arguments of [translator.placeholder] are the
// variable's name, the shell code that computes it (empty if the build's environment
// provides it), and two sample values.
func (t *translator) projectScope(p Project) scope {
	// numbers is the version without its pre-release and build metadata, such as 1.2.3.
	const numbers = `${REPROSIGN_VERSION%%[-+]*}`
	part := func(name, n string) string {
		return t.placeholder(name, `$(echo "`+numbers+`.0.0" | cut -d. -f`+n+`)`, "0", "10")
	}
	tag := t.placeholder("REPROSIGN_TAG", "", "v1.2.3", "v10.0.0-rc.1")
	commit := t.placeholder("REPROSIGN_COMMIT", "", strings.Repeat("1a", 20), strings.Repeat("b2", 20))
	date := t.placeholder("date", `$(date -ud "@$SOURCE_DATE_EPOCH" +%FT%TZ)`, "2001-02-03T04:05:06Z", "2011-12-13T14:15:16Z")
	seconds := t.placeholder("SOURCE_DATE_EPOCH", "", "981173106", "1323785716")
	return scope{t: t, env: fields{}, fields: fields{
		"ProjectName": cmp.Or(t.config.Text("project_name"), t.config.Get("release").Get("github", "gitlab", "gitea").Text("name"), p.Name),
		"ModulePath":  p.Module,
		"Version":     t.placeholder("REPROSIGN_VERSION", "", "1.2.3", "10.0.0-rc.1"),
		"RawVersion":  t.placeholder("raw_version", numbers, "1.2.3", "10.0.0"),
		"Prerelease":  t.placeholder("prerelease", `$(echo "${REPROSIGN_VERSION%%+*}" | cut -s -d- -f2-)`, "", "rc.1"),
		"ShortCommit": t.placeholder("short_commit", `$(printf %.7s "$REPROSIGN_COMMIT")`, "1a1a1a1", "b2b2b2b"),

		"Major": part("major", "1"), "Minor": part("minor", "2"), "Patch": part("patch", "3"),
		"Tag": tag, "Summary": tag, "Commit": commit, "FullCommit": commit,
		"Date": date, "CommitDate": date, "Timestamp": seconds, "CommitTimestamp": seconds,
		"Branch": "HEAD", "GitTreeState": "clean",
	}}
}

// with returns a copy of s that also has the fields in more.
func (s scope) with(more fields) scope {
	s.fields = maps.Clone(s.fields)
	maps.Copy(s.fields, more)
	return s
}

var (
	// reservedVariable matches the variables that a configuration may not assign, because
	// the rebuilder or the script controls them. The script's own names are in lower case.
	reservedVariable = regexp.MustCompile(`\A(CGO_ENABLED|GO(111MODULE|OS|ARCH|PROXY|NOPROXY|PRIVATE|SUMDB|PATH|ROOT|CACHE|MODCACHE|TOOLCHAIN)|` +
		`PATH|HOME|SOURCE_DATE_EPOCH|REPROSIGN_\w+|[a-z0-9_]+)\z`)
	toolchain = regexp.MustCompile(`\Ago1\.\d+\.\d+\z`)
)

// withEnv returns s extended by lists of NAME=VALUE, and the assignments that the script
// has to make, which exclude reserved variables. It skips items that it cannot evaluate. If
// GOTOOLCHAIN names an exact version, it records that as the release's toolchain.
func (s scope) withEnv(lists ...*node) (scope, []string) {
	s.env = maps.Clone(s.env)
	var assignments []string
	for _, list := range lists {
		for _, item := range list.Items() {
			text, ok := s.text(item)
			if !ok || !assignment.MatchString(text) {
				continue
			}
			name, value, _ := strings.Cut(text, "=")
			// A value that refers to $NAME depends on the environment of the project's own
			// release job.
			if os.Expand(value, func(string) string { return "" }) != value {
				s.noteUnknown(item, item.Scalar)
				continue
			}
			s.env[name] = value
			if name == "GOTOOLCHAIN" && toolchain.MatchString(value) {
				s.t.Toolchain = value
			}
			if !reservedVariable.MatchString(name) {
				assignments = append(assignments, text)
			}
		}
	}
	return s, assignments
}

// text evaluates the template in n, which may be nil, and trims the result. If that fails
// or the result contains an unknown value, it warns that the setting is left out and
// returns false.
func (s scope) text(n *node) (string, bool) {
	if n == nil {
		return "", true
	}
	text, ok := s.evaluate(n.Scalar)
	if !ok || strings.Contains(text, s.t.unknown()) {
		s.noteUnknown(n, n.Scalar)
		return "", false
	}
	return strings.TrimSpace(text), true
}

func (s scope) noteUnknown(n *node, what string) {
	s.t.omitf("left out: %.100q in line %d, which cannot be evaluated", what, n.Line)
}

// textOr evaluates n. If n is missing or empty or cannot be evaluated, it evaluates
// fallback, goreleaser's default.
func (s scope) textOr(n *node, fallback string) string {
	text, _ := s.text(n)
	if text == "" {
		text, _ = s.evaluate(fallback)
	}
	return text
}

// texts evaluates the items of n, and drops empty results.
func (s scope) texts(n *node) []string {
	var all []string
	for _, item := range n.Items() {
		if text, _ := s.text(item); text != "" {
			all = append(all, text)
		}
	}
	return all
}

func (s scope) isTrue(n *node) bool { return strings.EqualFold(s.textOr(n, ""), "true") }
