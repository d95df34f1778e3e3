package goreleaser

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
)

// preparation is a script that a workflow of GitHub runs before goreleaser.
type preparation struct {
	script string
	// portable is set if it can run in a build, and needed if it names a file that the tree lacks.
	portable, needed bool
}

var (
	callsGoreleaser = regexp.MustCompile(`goreleaser-action|goreleaser (release|--)`)
	trialRun        = regexp.MustCompile(`--snapshot|\Acheck\b`)
	plainScript     = regexp.MustCompile(`\A[\w./ -]+\z`)
)

// stepsBeforeRelease returns the steps of the first job that releases with goreleaser, up to that call.
func (t *translator) stepsBeforeRelease(workflows []string) []*node {
	for _, text := range workflows {
		if !callsGoreleaser.MatchString(text) {
			continue
		}
		workflow, err := yamlnode.Parse(text)
		if err != nil {
			continue // The package scaffold names such a workflow, and all steps that are not copied.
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

// requirePreparationOf reports whether a step of the workflow names a file or its directory. The script then runs that step.
func (t *translator) requirePreparationOf(file string) bool {
	dir := path.Dir(file)
	names := func(script string) bool {
		return strings.Contains(script, path.Base(file)) || dir != "." && slices.Contains(token.FindAllString(script, -1), dir)
	}
	found := false
	for _, p := range t.preparations {
		if p.portable && t.spend(len(p.script)) && names(p.script) {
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
