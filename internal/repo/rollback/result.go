package rollback

import (
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/history"
)

// hintPublishing ends a rollback for which the user named no repository, after the admins
// have signed everything. It prints what remains to be published, or the result if no index
// has to change.
func (r *rollback) hintPublishing() {
	if !r.changesAnyIndex() {
		r.reportResult()
		return
	}
	r.Warn("nothing is published yet")
	if r.indexes[0].knownRemote() != "" {
		r.Hint("finish on a machine that may write to the host, which needs no admin key: `%s`", r.finishCommand())
		r.warnOfInstalled()
		return
	}
	for _, x := range r.indexes {
		x.hintOtherTool()
	}
	r.warnOfInstalled()
	r.Hint("if reprosign publish manages the repository, finish on the machine that has it, which needs no admin key: `%s`; %s", r.finishCommand(), remoteAdvice)
}

// hintOtherTool prints the changes to make by hand if a tool other than reprosign publish
// manages the repository.
func (x *indexRollback) hintOtherTool() {
	if len(x.plan.Leaving) > 0 {
		x.Hint("with another tool, remove %s", listFiles(x.plan.Leaving))
	}
	for _, f := range x.plan.Returning {
		// A file that belongs to no release cannot be downloaded with reprosign fetch.
		if _, isRebuilt := x.facts.Releases[f.SHA256]; !isRebuilt {
			x.Hint("with another tool, add %s", words.Plain(f.FileName))
			continue
		}
		fetch := x.Invocation.Here("fetch", f.SHA256.String(), "--out", "dist")
		x.Hint("with another tool, add %s; if you no longer have it, run `%s`", words.Plain(f.FileName), fetch)
	}
}

// reportResult prints the versions that clients get now.
func (r *rollback) reportResult() {
	for _, x := range r.indexes {
		x.reportOffers()
	}
	if !r.changesAnyIndex() && !r.hasWithdrawn() {
		r.hintGoingFurther()
	}
	r.warnOfInstalled()
}

// hasWithdrawn reports whether the statements that the user confirmed include a withdrawal.
func (r *rollback) hasWithdrawn() bool { return r.confirmed != nil && r.confirmed.withdraws() }

func (x *indexRollback) reportOffers() {
	offered := offersAfter(x.plan.Offers)
	if len(offered) == 0 {
		x.Done("%v does not list %s", x.index.Name(), words.Shell(x.arguments()...))
	}
	for _, source := range x.sourcesOf(offered) {
		versions := words.Plain(source) + " " + x.describeVersions(source, offered)
		switch {
		case slices.ContainsFunc(x.plan.Offers, history.Change.Differs):
			x.Done("%s now offers %s", x.place().String(), versions)
		case x.changesAnyIndex() || x.hasWithdrawn():
			x.Done("%v offers %s, as before", x.index.Name(), versions)
		default:
			x.Done("nothing to roll back: %v offers %s", x.index.Name(), versions)
		}
	}
}

// hintGoingFurther prints, for each source package, the command that rolls back its current
// version. It is called if there was nothing to roll back, in case the user meant that
// version.
func (r *rollback) hintGoingFurther() {
	var hinted []history.Release
	for _, x := range r.indexes {
		offered := offersAfter(x.plan.Offers)
		for _, source := range x.sourcesOf(offered) {
			newest := slices.MaxFunc(x.ofSource(source, offered), x.facts.CompareSources)
			if release := x.facts.ReleaseOf(newest); !slices.Contains(hinted, release) {
				hinted = append(hinted, release)
				// Leave out the user's --reason, which is about another release.
				command := slices.Concat([]string{"rollback", argumentFor(newest)}, r.Index.Flags(), r.placeFlags(), keyFlags(r.Keys))
				r.Hint("if %s is bad too, run `%s`", x.describeVersion(newest), r.Invocation.Here(command...))
			}
		}
	}
}
