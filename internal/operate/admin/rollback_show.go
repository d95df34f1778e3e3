package admin

import (
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

func (r *rollback) showPlans(plans []*rollbackPlan, s *rollbackStatements) {
	for _, p := range plans {
		if !p.changesIndex() {
			continue
		}
		if p.keepsNewest() {
			r.Note("this takes %v out of %v; %s stays the newest version", p, r.index.Name(), words.Plain(p.good.number))
		} else {
			r.Note("this takes %v in %v", p, r.index.Name())
		}
		for _, f := range p.leaving() {
			r.Note("  leaves the index: %s", words.Plain(f.name))
		}
		for _, f := range p.returning {
			r.Note("  returns: %s", words.Plain(f.name))
		}
	}
	if len(s.withdraw) > 0 {
		r.Note("this withdraws %s", listFiles(s.withdraw))
	}
	for _, release := range s.releases {
		r.Note("this withdraws release %s: %s", release.Release.Short(),
			titleOf(bus.Holder{Source: release.Source, Version: release.Version, Architecture: release.Architecture, Suite: release.Suite}))
	}
	if len(s.exempt) == 0 {
		return
	}
	until := r.exemptionPeriod(s).Until
	r.Note("this exempts %s until %v, which requires %s", listFiles(s.exempt), until, words.Count(r.publisher.Policy.Admins.Threshold, "admin"))
	if !r.index.Index.KeepExempted {
		r.Warn("the index lacks keep_exempted, so it is refused if it still lists the old version after %v; by then, publish a higher version, "+
			"repeat this command, or run `%s policy edit --keep-exempted on --key %s`, which requires policy format 5", until, r.Program, r.keyArgument())
	}
}

func listFiles(files []*packageFile) string { return words.Plain(strings.Join(fileNames(files), ", ")) }

// errMissingSignatures has the status for pending work, so that no script takes the bad version for gone.
// The advice that is added last is printed first.
func (r *rollback) errMissingSignatures(plans []*rollbackPlan, pending *Approval, file string) error {
	err := failure.Newf(failure.Timeout, "the rollback is not finished: it needs %s", pending.Tally)
	var bad []*packageFile
	for _, p := range plans {
		bad = append(bad, p.bad.listed()...)
	}
	if len(bad) > 0 {
		err = failure.Advise(err, "until then, clients can install the bad version; to take it out at once, run `%s`", r.removeCommand(bad))
	}
	finish := r.finishCommand(plans)
	if r.Dir != "" {
		err = failure.Advise(err, "when they have signed, finish here with `%s`", finish)
	} else {
		err = failure.Advise(err, "when they have signed, finish with `%s` on the machine that has the repository; if another tool manages it, leave out --dir", finish)
	}
	return failure.Advise(err, "send them %[1]s; each runs `reprosign countersign %[1]s --key KEY`", words.Shell(file))
}

// hintPublishing says what to publish after the admins have signed everything.
func (r *rollback) hintPublishing(plans []*rollbackPlan) {
	changing := slices.DeleteFunc(slices.Clone(plans), func(p *rollbackPlan) bool { return !p.changesIndex() })
	if len(changing) == 0 {
		r.reportResult(plans)
		return
	}
	r.Warn("nothing is published yet")
	for _, p := range changing {
		if len(p.leaving()) > 0 {
			r.Hint("with another tool, remove %s", listFiles(p.leaving()))
		}
		for _, f := range p.returning {
			if f.path != "" {
				r.Hint("with another tool, add %s", words.Shell(f.path))
			} else {
				r.Hint("with another tool, add %s; if you no longer have it, run `%s fetch %v --out dist`", words.Plain(f.name), r.Program, f.sha256)
			}
		}
	}
	r.warnOfInstalled(changing)
	r.Hint("if reprosign publish manages the repository, finish on the machine that has it, which needs no admin key: `%s`", r.finishCommand(plans))
}

// finishCommand returns the command that publishes a rollback. If the repository is not here, the
// command may be for another machine, so it does not name this machine's configuration.
func (r *rollback) finishCommand(plans []*rollbackPlan) string {
	dir := r.guessDir()
	there := *r
	if dir == unknownDir {
		there.Program = "reprosign"
	}
	return there.command(dir, r.argumentsOf(plans)...)
}

func (r *rollback) reportResult(plans []*rollbackPlan) {
	for _, p := range plans {
		if p.changesIndex() {
			r.Done("%s now offers %s %s", r.Dir, words.Plain(p.source.names[0]), words.Plain(p.good.number))
		} else {
			r.Done("nothing to roll back: %v lists %s %s", r.index.Name(), p.name, words.Plain(p.good.number))
		}
	}
	r.warnOfInstalled(plans)
}

func (r *rollback) warnOfInstalled(plans []*rollbackPlan) {
	for _, p := range plans {
		if !p.changesIndex() || p.keepsNewest() {
			continue
		}
		bad := "the bad version"
		if p.bad != nil {
			bad = words.Plain(p.bad.number)
		}
		r.Warn("machines that have installed %s do not downgrade by themselves; tell their users to install %s, or publish a fixed version that is higher than %[1]s",
			bad, words.Plain(p.good.number))
	}
}

func (r *rollback) argumentsOf(plans []*rollbackPlan) []string {
	var all []string
	for _, p := range plans {
		all = append(all, p.arguments()...)
	}
	return all
}

// command returns the command that rolls packages back in this index. dir may be empty.
func (r *rollback) command(dir string, packages ...string) string {
	arguments := slices.Concat([]string{"rollback"}, packages, r.indexFlags())
	if dir != "" {
		arguments = append(arguments, "--dir", dir)
	}
	return r.Program + " " + words.Shell(arguments...)
}

// removeCommand returns the command that takes files out of the repository.
func (r *rollback) removeCommand(files []*packageFile) string {
	arguments := append([]string{"publish", r.guessDir()}, r.indexFlags()...)
	for _, f := range files {
		arguments = append(arguments, "--remove", f.name)
	}
	return r.Program + " " + words.Shell(arguments...)
}

// indexFlags returns the flags with which the person has chosen the index.
func (r *rollback) indexFlags() []string {
	var flags []string
	if r.Index.Suite != "" {
		flags = append(flags, "--suite", r.Index.Suite)
	}
	if r.Index.Index != "" {
		flags = append(flags, "--index", r.Index.Index)
	}
	return flags
}

// unknownDir stands in a hint for a repository that was not found.
const unknownDir = "REPOSITORY"

// guessDir returns the repository for a hint: the directory that the person has named, or else the only
// repository in the working directory. It may be a mere copy, so nothing is published there unasked.
func (r *rollback) guessDir() string {
	if r.Dir != "" {
		return r.Dir
	}
	candidates := []string{"."}
	entries, _ := os.ReadDir(".") // without them, the hint has a placeholder
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), "-") {
			candidates = append(candidates, e.Name())
		}
	}
	candidates = slices.DeleteFunc(candidates, func(dir string) bool { return !r.index.IsPublishedIn(dir) })
	if len(candidates) != 1 {
		return unknownDir
	}
	return candidates[0]
}

func (r *rollback) keyArgument() string {
	if len(r.Keys) == 0 {
		return "KEY"
	}
	return words.Shell(r.Keys[0])
}
