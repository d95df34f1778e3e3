package goreleaser

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
)

// preparation is a script that a GitHub workflow runs before goreleaser.
type preparation struct {
	script string
	// portable is set if the script can run in a build, outside GitHub Actions. needed is
	// set if it mentions a file that the source tree lacks.
	portable, needed bool
}

var (
	callsGoreleaser = regexp.MustCompile(`goreleaser-action|goreleaser (release|--)`)
	trialRun        = regexp.MustCompile(`--snapshot|\Acheck\b`)
	plainScript     = regexp.MustCompile(`\A[\w./ -]+\z`)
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
			continue // Package scaffold reports such a workflow, and the steps that are not copied.
		}
		for _, job := range workflow.Get("jobs").Keys() {
			steps := workflow.Get("jobs").Get(job).Get("steps").Items()
			for i, s := range steps {
				call := s.Get("with").Text("args") + " " + s.Text("uses", "run")
				if t.spend(len(call)) && callsGoreleaser.MatchString(call) && !trialRun.MatchString(call) && s.Get("with").Text("install-only") != "true" {
					return steps[:i]
				}
			}
		}
	}
	return nil
}

func (t *translator) readPreparations(workflows []string) {
	for _, s := range t.stepsBeforeRelease(workflows) {
		script := strings.TrimSpace(s.Text("run"))
		if plainScript.MatchString(script) && idleHook.MatchString(script) {
			continue
		}
		portable := isLocal(script) && s.Get("if", "env", "working-directory") == nil && !strings.Contains(script, "${{") && !strings.Contains(script, "GITHUB_")
		t.preparations = append(t.preparations, &preparation{script: script, portable: portable})
	}
}

// requirePreparationOf marks as needed each portable preparation that mentions file or its
// directory, so that the generated script runs it. It reports whether there is any.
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
