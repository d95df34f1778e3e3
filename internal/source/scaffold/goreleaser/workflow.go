package goreleaser

import (
	"path"
	"regexp"
	"slices"
	"strings"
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
	// buildsParts matches scripts that may make what the programs embed.
	buildsParts = regexp.MustCompile(`\b(make|task|just|mage|npm|yarn|pnpm|bun|go (generate|run))\b|\w\.sh\b`)
	plainScript = regexp.MustCompile(`\A[\w./ -]+\z`)
)

// stepsBeforeRelease returns the steps of the first job that releases with goreleaser, up to that call.
func (t *translator) stepsBeforeRelease(workflows []string) []*node {
	for _, text := range workflows {
		if !callsGoreleaser.MatchString(text) {
			continue
		}
		workflow, err := parse(text)
		if err != nil {
			t.notef("a workflow that calls goreleaser was not read: %v", err)
			continue
		}
		for _, job := range workflow.get("jobs").keys() {
			steps := workflow.get("jobs").get(job).get("steps").items()
			for i, s := range steps {
				call := s.get("with").text("args") + " " + s.text("uses", "run")
				if t.spend(len(call)) && callsGoreleaser.MatchString(call) && !trialRun.MatchString(call) && s.get("with").text("install-only") != "true" {
					return steps[:i]
				}
			}
		}
	}
	return nil
}

func (t *translator) readPreparations(workflows []string) {
	for _, s := range t.stepsBeforeRelease(workflows) {
		script := strings.TrimSpace(s.text("run"))
		if plainScript.MatchString(script) && idleHook.MatchString(script) {
			continue
		}
		portable := isLocal(script) && s.get("if", "env", "working-directory") == nil && !strings.Contains(script, "${{") && !strings.Contains(script, "GITHUB_")
		t.preparations = append(t.preparations, &preparation{script: script, portable: portable})
	}
}

// prepare reports whether a step of the workflow names a file or its directory. The script then runs that step.
func (t *translator) prepare(file string) bool {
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
		switch {
		case p.needed && plainScript.MatchString(p.script):
			b.add("", strings.Fields(p.script)...)
		case p.needed:
			b.add("bash -ec", p.script)
		case buildsParts.MatchString(p.script):
			t.notef("left out: %.100q, which the workflow runs first; if the programs embed its files, add it to the command", p.script)
		}
		if p.needed {
			t.installTools(p.script)
		}
	}
}
