package goreleaser

import (
	"maps"
	"slices"
	"strings"
)

// loop merges plans, each of which holds the commands for one target platform, into one
// shell loop over the targets. Words that differ between targets become shell variables,
// and commands that only some targets need go into case statements.
type loop struct {
	t     *translator
	plans []*plan
	// choices are the shell variables that merging has introduced so far.
	choices []choice
}

// lines returns the shell code of the whole loop.
func (l *loop) lines() []string {
	head := []string{"for target in"}
	for _, p := range l.plans {
		head = append(head, byTarget.of(p))
	}
	// The body comes first, because merging adds the choices that the assignments set.
	body := l.body()
	return slices.Concat(
		[]string{strings.Join(wrapLines("", head), " \\\n") + "; do", "  os=${target%/*} arch=${target#*/}"},
		l.assignments(),
		body,
		[]string{"  go clean -cache # saves disk; the next target can use none of it", "done"},
	)
}

// step is a block of commands that one or more targets have at the same position, with the
// same shell code but their own arguments. shape is the block of the first such target.
type step struct {
	shape  block
	blocks map[*plan]block
}

// steps returns the steps of all targets, and keeps the order of each target's own steps.
func (l *loop) steps() []step {
	var all []step
	// The stages are compiling, archiving and packaging, in that order.
	for stage := range packaging + 1 {
		var byPosition [][]step
		for _, p := range l.plans {
			for i, b := range p.stages[stage] {
				if i == len(byPosition) {
					byPosition = append(byPosition, nil)
				}
				at := slices.IndexFunc(byPosition[i], func(s step) bool { return sameCode(s.shape, b) })
				if at < 0 {
					at = len(byPosition[i])
					byPosition[i] = append(byPosition[i], step{b, map[*plan]block{}})
				}
				byPosition[i][at].blocks[p] = b
			}
		}
		all = append(all, slices.Concat(byPosition...)...)
	}
	// Empty blocks only keep the positions aligned.
	return slices.DeleteFunc(all, func(s step) bool { return s.shape == nil })
}

// body returns the lines of the merged steps. Consecutive steps with the same condition
// share one case statement.
func (l *loop) body() []string {
	var lines []string
	openCondition := ""
	for _, s := range l.steps() {
		b := l.merge(s)
		condition := l.condition(s)
		if condition != "" && condition != openCondition {
			lines = append(lines, "  "+condition, "  esac")
		}
		openCondition = condition
		if openCondition == "" {
			lines = append(lines, l.t.render(b, "  ")...)
		} else {
			// Insert the commands before the closing esac.
			lines = slices.Insert(lines, len(lines)-1, l.t.render(b, "    ")...)
		}
	}
	return lines
}

// condition returns the start of a case statement that selects exactly the targets of s, or
// "" if all targets have s.
func (l *loop) condition(s step) string {
	if len(s.blocks) == len(l.plans) {
		return ""
	}
	hasStep := map[*plan]bool{}
	for _, p := range l.plans {
		hasStep[p] = s.blocks[p] != nil
	}
	key, cases := keyFor(hasStep)
	maps.DeleteFunc(cases, func(_ string, has bool) bool { return !has })
	return "case $" + string(key) + " in " + strings.Join(slices.Sorted(maps.Keys(cases)), " | ") + ")"
}

// merge returns one block that expands to each target's own block in s.
func (l *loop) merge(s step) block {
	var merged block
	for i, command := range s.shape {
		merged = append(merged, slices.Clone(command))
		for j := range command {
			texts := values{}
			for p, b := range s.blocks {
				texts[p] = b[i][j].text
			}
			merged[i][j].text = l.generalize(texts)
		}
	}
	return merged
}
