package scaffold

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/gomodules"
	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

// goReference matches a reference to a variable in make, a shell, a GitHub workflow, just
// or Task, such as $(VERSION) or {{.VERSION}}. One of its three groups captures the name.
const goReference = `\$?\{\{\s*(?:env)?\.?([\w.]+)\s*\}\}|\$[({](\w+)[)}]|\$(\w+)`

var (
	goVariable = regexp.MustCompile(goReference)
	// goDefinition matches NAME = VALUE and NAME: VALUE.
	goDefinition = regexp.MustCompile(`(?m)^[ \t]*(?:export |override )?(\w+)[ \t]*(?:[:?]*=|: )[ \t]*(.*)`)
	// goSetter matches -X PACKAGE.NAME=VALUE, and captures these three parts.
	goSetter = regexp.MustCompile(`-X[ =]+\\?["']?((?:[\w./~-]|\$?\{\{[^}\n]*\}\}|\$[({][^)}\n]*[)}]|\$)+)\.(\w+)=\\?["']?` +
		`((?:\$?\{\{[^}\n]*\}\}|\$\([^)\n]*\)|` + "`[^`\n]*`" + `|[^\s"'\\])*)`)
	// goPlain matches text that is safe between a shell's double quotes.
	goPlain = regexp.MustCompile(`\A[\w./~+-]+\z`)
	// goStripped matches the linker flags -s and -w, which strip a program, if they are
	// adjacent.
	goStripped = regexp.MustCompile(`-s -w\b|-w -s\b`)
	// goWithoutV matches a number, and the usual ways to cut the v off a tag.
	goWithoutV = regexp.MustCompile(`\A\d|#(refs/tags/)?v|s.\^?v[/|,#]|v%|subst v,|-c ?2-|tr -d .?v`)
)

// These are shell expressions that the build evaluates. A stamp is a value that the
// linker's -X flag writes into a program.
const (
	goVersionStamp   = "$(go env GOVERSION)"
	dateStamp        = "$(date -ud @$SOURCE_DATE_EPOCH +%FT%TZ)"
	shortCommitStamp = "$(printf %.7s $REPROSIGN_COMMIT)"
	nativePlatform   = "linux/$(go env GOARCH)"
)

// goStamps guesses the value of a -X variable from its name. The first match wins.
var goStamps = []struct {
	name  *regexp.Regexp
	value string
}{
	{regexp.MustCompile(`(?i)\Ago_?version`), goVersionStamp},
	{regexp.MustCompile(`(?i)date|time`), dateStamp},
	{regexp.MustCompile(`(?i)commit|sha|hash|rev(ision)?\z`), "$REPROSIGN_COMMIT"},
	{regexp.MustCompile(`(?i)treestate`), "clean"},
	{regexp.MustCompile(`(?i)\A(app|build|cli|current|git|release)?_?(version(str|string|number)?|tag|release)\z`), "$REPROSIGN_TAG"},
}

// goScripts returns the paths of the files in which projects usually call go build. Some of
// them may not exist.
func goScripts(t *tree) []string {
	top := []string{"GNUmakefile", "Makefile", "makefile", "justfile", "Justfile", "Taskfile.yml", "Taskfile.yaml", "magefile.go", "build.sh", ".promu.yml"}
	return slices.Concat(top, t.list("scripts", "*build*"), t.list("scripts", "*release*"), t.list("hack", "*build*"), t.list(".github/workflows", "*.y*ml"))
}

// linkerVersion matches a flag that sets a Go variable such as main.version.
var linkerVersion = regexp.MustCompile(`(?i)-X[ =]*\\?["']?\S*\.\w*(version|tag|release)\w*=`)

// goVersionScript returns the first of [goScripts] that sets a version with a -X flag, or
// "".
func goVersionScript(t *tree) string {
	for _, file := range goScripts(t) {
		if linkerVersion.MatchString(t.code(file)) {
			return file
		}
	}
	return ""
}

// draftGoFlags drafts a build file that builds the same programs as the built-in rule for
// Go, which applies without a build file, but with the -X flags and the platforms of the
// project's scripts. It returns nil if there are no programs, or if the scripts neither set
// a version nor build for several platforms.
func draftGoFlags(t *tree, module string) (*draft, error) {
	script := goVersionScript(t)
	platformsFile, platforms := goPlatforms(t)
	if script == "" && platforms == nil {
		return nil, nil
	}
	programs, err := goPrograms(t)
	if err != nil || len(programs) == 0 {
		return nil, err
	}
	d := &draft{kind: "Go", more: []string{"tarball: true"}}
	d.notef("the release has bare programs, named NAME_vVERSION_GOOS_GOARCH; other names, archives and build tags require your own command")
	if platforms == nil {
		platforms = []string{nativePlatform}
		d.notef("the programs are only for Linux; add your other platforms to the command")
	} else {
		d.notef("the platforms are taken from %q; check them", platformsFile)
	}
	if rare := goRarePlatform.FindAllString(t.code(cmp.Or(platformsFile, script)), -1); rare != nil {
		slices.Sort(rare)
		d.omitf("left out: the programs for %s; add the platforms that you ship to the build file", words.And(slices.Compact(rare)))
	}
	if script == "" {
		d.platforms = platforms
		return d, nil
	}
	d.notef("the -X flags are taken from %q; check their values", script)
	d.buildGoPrograms(programs, platforms, d.goLinkerFlags(t.code(script), module, t.Name))
	return d, nil
}

// goPrograms returns the programs that the built-in rule builds.
func goPrograms(t *tree) ([]gomodules.Program, error) {
	o := gomodules.Options{Dir: t.subdirectory}
	top := t.Tree
	if t.subdirectory != "" {
		top = t.top
	}
	m, err := gomodules.Read(top, o)
	if err != nil {
		return nil, err
	}
	return m.Programs, nil
}

// goPackagePath returns the argument with which go builds a program.
func goPackagePath(p gomodules.Program) string {
	return "." + strings.TrimSuffix(path.Join("/", p.Dir), "/")
}

// buildGoPrograms adds commands that build bare programs, and name them as the built-in rule does.
func (d *draft) buildGoPrograms(programs []gomodules.Program, platforms, linkerFlags []string) {
	d.outputs = []string{goreleaser.Out + "/*"}
	d.addCommands(
		`flags="`+strings.Join(linkerFlags, " ")+`"`,
		goreleaser.MakeOut,
		"for platform in "+strings.Join(platforms, " ")+"; do",
		"  export CGO_ENABLED=0 GOARM=7 GOOS=${platform%/*} GOARCH=${platform#*/}",
		"  end=v${REPROSIGN_VERSION}_${GOOS}_$GOARCH$(go env GOEXE)",
	)
	for _, p := range programs {
		d.addCommands(fmt.Sprintf(`  go build -trimpath -ldflags "$flags" -o "%s/%s_$end" %s`, goreleaser.Out, p.Name, goPackagePath(p)))
	}
	d.addCommands("done")
}

// goLinkerFlags translates the -s, -w and -X flags in the text script, for use in the
// shell's double quotes. It warns of -X flags that it cannot evaluate. module is the module
// path, and name is the project's name, which may prefix a variable, as in helloVersion.
func (d *draft) goLinkerFlags(script, module, name string) []string {
	const maxFlags = 64
	// "go list -m" prints the module path. Turn that call into a made-up variable, so that
	// it is expanded like the script's own variables.
	script = strings.NewReplacer("$(shell go list -m)", "$(go_module)", "$(go list -m)", "$(go_module)").Replace(script)
	definitions := map[string]string{"go_module": module, "github.repository": strings.TrimPrefix(module, "github.com/")}
	// Iterate backward, so that the first definition of a variable wins.
	for _, m := range slices.Backward(goDefinition.FindAllStringSubmatch(script, -1)) {
		definitions[m[1]] = strings.Trim(m[2], `"' `)
	}
	flags := goStripped.FindAllString(script, 1)
	seen := map[string]bool{}
	for _, m := range goSetter.FindAllStringSubmatch(script, maxFlags) {
		// m holds the parts of -X PACKAGE.NAME=VALUE, from index 1 on.
		symbol := goExpand(m[1], definitions) + "." + m[2]
		value := goStamp(strings.TrimPrefix(strings.ToLower(m[2]), name), m[3], goExpand(m[3], definitions))
		switch {
		case seen[symbol]: // the first flag for a symbol wins
		case value == "" || !goPlain.MatchString(symbol):
			d.omitf("left out: the linker flag %.200q, which cannot be evaluated", m[0])
		default:
			flags = append(flags, "-X "+symbol+"="+value)
		}
		seen[symbol] = true
	}
	return flags
}

// goExpand replaces the variables that have a definition, a few levels deep.
func goExpand(text string, definitions map[string]string) string {
	const depth, maxText = 4, 512
	for range depth {
		if len(text) > maxText {
			break
		}
		text = goVariable.ReplaceAllStringFunc(text, func(reference string) string {
			value, ok := definitions[strings.Join(goVariable.FindStringSubmatch(reference)[1:], "")]
			if !ok || len(value) > maxText {
				return reference
			}
			return value
		})
	}
	return text
}

// goStamp returns the shell text for the value of the -X variable name, or "" if it is
// unknown. written is the value in the script, and expanded is that value with the script's
// variables replaced. If name matches none of goStamps, the written value is kept, provided
// that it is plain text.
func goStamp(name, written, expanded string) string {
	for _, s := range goStamps {
		switch {
		case !s.name.MatchString(name):
		// The script strips the tag's v, or uses a bare number.
		case s.value == "$REPROSIGN_TAG" && !strings.HasPrefix(expanded, "v") && goWithoutV.MatchString(expanded):
			return "$REPROSIGN_VERSION"
		case s.value == "$REPROSIGN_COMMIT" && (strings.Contains(expanded, "--short") || strings.Contains(expanded, "%h")):
			return shortCommitStamp
		default:
			return s.value
		}
	}
	return goPlain.FindString(written)
}
