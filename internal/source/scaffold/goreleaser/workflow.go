package goreleaser

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
)

// preparation is a script that a project's GitHub workflow runs before goreleaser. It may
// generate files that the release needs, such as man pages. In that case it is copied into
// the script that rebuilders run.
type preparation struct {
	script string
	// portable is set if the script appears to work without the network and outside GitHub
	// Actions. needed is set if it is portable and mentions a file that the release needs
	// and the source tree lacks.
	portable, needed bool
}

var (
	callsGoreleaser = regexp.MustCompile(`goreleaser-action|goreleaser (release|--)`)
	// trialRun matches calls that release nothing: snapshots, and goreleaser check.
	trialRun = regexp.MustCompile(`--snapshot|\Acheck\b`)
	// plainScript matches a single command without shell syntax.
	plainScript = regexp.MustCompile(`\A[\w./ -]+\z`)
)

// stepsBeforeRelease finds the first job that releases with goreleaser, and returns the
// steps that precede that call.
func (t *translator) stepsBeforeRelease(workflows []string) []*node {
	for _, text := range workflows {
		if !callsGoreleaser.MatchString(text) {
			continue
		}
		workflow, err := yamlnode.Parse(text)
		if err != nil {
			continue // an unreadable workflow contributes no steps
		}
		for _, job := range workflow.Get("jobs").Keys() {
			steps := workflow.Get("jobs").Get(job).Get("steps").Items()
			for i, s := range steps {
				call := s.Get("with").Text("args") + " " + s.Text("uses", "run")
				// spend limits the work that a huge workflow can cause. With install-only,
				// the action does not run goreleaser.
				if t.spend(len(call)) && callsGoreleaser.MatchString(call) && !trialRun.MatchString(call) && s.Get("with").Text("install-only") != "true" {
					return steps[:i]
				}
			}
		}
	}
	return nil
}

// readPreparations records the steps that precede goreleaser, except plain commands that
// produce no files, such as go test.
func (t *translator) readPreparations(workflows []string) {
	for _, s := range t.stepsBeforeRelease(workflows) {
		script := strings.TrimSpace(s.Text("run"))
		if plainScript.MatchString(script) && idleHook.MatchString(script) {
			continue
		}
		// A step is not portable if it has a condition, variables or a directory of its own,
		// or uses the expressions or variables of GitHub Actions.
		portable := isLocal(script) && s.Get("if", "env", "working-directory") == nil && !strings.Contains(script, "${{") && !strings.Contains(script, "GITHUB_")
		t.preparations = append(t.preparations, &preparation{script: script, portable: portable})
	}
}

// requirePreparationOf marks as needed each portable preparation that mentions file, and
// reports whether there is any. A script mentions file if it contains the base name, or if
// file's directory is a single alphanumeric word that the script contains.
func (t *translator) requirePreparationOf(file string) bool {
	dir := path.Dir(file)
	mentionsFile := func(script string) bool {
		return strings.Contains(script, path.Base(file)) || dir != "." && slices.Contains(token.FindAllString(script, -1), dir)
	}
	found := false
	for _, p := range t.preparations {
		if p.portable && t.spend(len(p.script)) && mentionsFile(p.script) {
			p.needed = true
			found = true
		}
	}
	return found
}

// addPreparations appends the needed preparations to b, and records them in t.Copied.
func (t *translator) addPreparations(b *block) {
	for _, p := range t.preparations {
		if !p.needed {
			continue
		}
		if plainScript.MatchString(p.script) {
			b.add("", strings.Fields(p.script)...)
		} else {
			b.add("bash -ec", p.script)
		}
		t.installTools(p.script)
		t.Copied = append(t.Copied, p.script)
	}
}
