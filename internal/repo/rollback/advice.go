package rollback

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// explainRefusal turns a refusal of [history.Choose], which plans a rollback, into an error
// with advice for the user. In the messages, the record is the server's history of the
// files that the index has listed.
func (x *indexRollback) explainRefusal(refusal *history.Refusal) error {
	index := x.index.Name()
	other := words.Plain(refusal.Other.Version)
	switch {
	case errors.Is(refusal, history.ErrUnknownPackage):
		return failure.Advise(failure.Usagef("%v does not list a package %s, and the server has no record that it ever did", index, refusal.Name),
			"check the name; to bring back a package that the record lacks, pass its file")
	case errors.Is(refusal, history.ErrUnknownVersion):
		return failure.Advise(failure.Usagef("%v last listed %s %s, and there is no version %s in its record", index, refusal.Name, other, refusal.Version),
			"name the bad version as the index spells it; if it left before the record begins, pass only the files that are to return")
	case errors.Is(refusal, history.ErrUnrecorded):
		return failure.Advise(failure.Usagef("%s %s was published before the server kept a record of the index, so it may be the result of a rollback; nothing was changed", refusal.Name, other),
			"if %s is the bad version, run `%s`", other, x.command(x.argumentsWith(refusal.Name, refusal.Name+"="+other)...))
	case errors.Is(refusal, history.ErrNotServed):
		err := failure.Usagef("%s offers %s %s, but %s was signed after it, by a job that died or by a thief; nothing was changed",
			x.place().String(), refusal.Name, words.Plain(refusal.Rival.SourceVersion), words.Plain(refusal.Other.SourceVersion))
		return x.adviseNamingVersion(err, refusal.Name, refusal.Rival, refusal.Other)
	case errors.Is(refusal, history.ErrMayBeFix):
		err := failure.Usagef("%s %s has taken the place of the withdrawn version %s, so it may be the fix; nothing was changed",
			refusal.Name, words.Plain(refusal.Other.SourceVersion), words.Plain(refusal.Rival.SourceVersion))
		return x.adviseNamingVersion(err, refusal.Name, refusal.Rival, refusal.Other)
	case errors.Is(refusal, history.ErrTwoReleases):
		err := failure.Usagef("the last release of %s is %s in %v, but %s in the other index; nothing was changed",
			refusal.Name, words.Plain(refusal.Other.SourceVersion), index, words.Plain(refusal.Rival.SourceVersion))
		return x.adviseNamingVersion(err, refusal.Name, refusal.Other, refusal.Rival)
	case errors.Is(refusal, history.ErrNoEarlier):
		return x.errNoEarlierVersion(refusal.Other)
	case errors.Is(refusal, history.ErrWithdrawn):
		return failure.Advise(failure.Newf(failure.Refused, "%s %s is withdrawn or named as bad, so no index may list it; nothing was changed", refusal.Name, refusal.File.Version),
			"name the package instead of the file, to go back to the last version that is not withdrawn: `%s`", x.command(refusal.Name))
	case errors.Is(refusal, history.ErrOtherContent):
		return failure.Advise(failure.Usagef("the index lists %s with other content; nothing was changed", refusal.File.FileName),
			"pass the file from the repository instead")
	case errors.Is(refusal, history.ErrNotOlder):
		return failure.Advise(failure.Usagef("%s is newer than %s %s, which the index offered last", refusal.File.FileName, refusal.Name, other),
			"a newer version needs no rollback; pass it to reprosign publish")
	case errors.Is(refusal, history.ErrOvertaken):
		return failure.Advise(failure.Usagef("%v now lists %s %s, which is newer than the bad version; nothing was changed", index, refusal.Name, other),
			"to withdraw %s too, run `%s`", other, x.command(append([]string{argumentFor(refusal.Other)}, x.given...)...))
	case errors.Is(refusal, history.ErrTwoVersions):
		return failure.Usagef("%s and %s are for the same machines; name only the files that clients are to get", refusal.File.FileName, refusal.Other.FileName)
	}
	return refusal
}

// adviseNamingVersion adds to err a suggested command for each of choices, the versions
// that the user may mean by name. Advice is printed in the reverse order of adding it, so
// the functions in this file add the last step first. The choices are printed in the given
// order.
func (r *rollback) adviseNamingVersion(err error, name string, choices ...history.File) error {
	for _, f := range slices.Backward(choices) {
		version := words.Plain(f.SourceVersion)
		err = failure.Advise(err, "if %s is the bad version, run `%s`", version, r.command(r.argumentsWith(name, name+"="+version)...))
	}
	return err
}

func (r *rollback) errNoRepository(t signindex.Target) error {
	err := failure.Usagef("%s has no repository that reprosign publish has written for %v", r.place().String(), t.Name())
	err = r.place().AdviseWrong(err)
	if r.Dir == "" {
		return err
	}
	return failure.Advise(err, "if the repository is on another machine, such as CI, or if another tool manages it, leave out --dir here; the command then says how to finish there")
}

func (r *rollback) errNoAdminKey() error {
	err := failure.Newf(failure.Denied, "a rollback requires an admin's key, and there is none beside the configuration; nothing was changed")
	where := "here or, without --dir, on another publisher's machine"
	if r.Dir == "" {
		where = "here or on another publisher's machine"
	}
	return failure.Advise(err, "an admin runs `%s --key KEY`, %s", r.command(r.arguments()...), where)
}

// errNoEarlierVersion returns the error for a bad release without an earlier version, with
// advice on removing the release instead. It also prints why versions were skipped.
func (x *indexRollback) errNoEarlierVersion(bad history.File) error {
	for _, reason := range x.plan.Reasons {
		x.Note("%s", words.Plain(reason.String()))
	}
	err := fmt.Errorf("found no earlier version of %s that %v would offer without this release; nothing was changed",
		words.Plain(bad.Source), x.index.Name())
	err = failure.Advise(err, "if you have the file of an earlier version, pass that file in place of the name; otherwise publish a fixed, higher version")
	// Collect the files of the bad source that would leave any of the indexes.
	var listed, notWithdrawn []history.File
	for _, other := range x.indexes {
		for _, f := range other.ofSource(x.facts.ReleaseOf(bad).Source, other.plan.Leaving) {
			listed = append(listed, f)
			if other.facts.Withdrawn[f.SHA256] == history.NotWithdrawn {
				notWithdrawn = append(notWithdrawn, f)
			}
		}
	}
	if len(listed) > 0 {
		err = failure.Advise(err, "to take the package out of the repository, run `%s`", x.publishCommand(removeFlags(listed)...))
	}
	for _, f := range notWithdrawn {
		withdraw := x.Invocation.Here("withdraw", f.SHA256.String(), "--only-file", "--reason", cmp.Or(x.Reason, "bad release"), "--as", "admin", "--key", x.keysOrPlaceholder()[0])
		err = failure.Advise(err, "to keep %s out of every later index, run `%s`", words.Plain(f.FileName), withdraw)
	}
	return err
}

func (x *indexRollback) errNotRebuilt(files []history.File) error {
	err := failure.Newf(failure.Refused, "nobody has rebuilt %s, and the index has the rule %s; nothing was changed", listFiles(files), x.index.Index.Rule)
	err = failure.Advise(err, "then run `%s`", x.command(x.arguments()...))
	return failure.Advise(err, "to offer such files all the same, the admins exempt them with `%s`", x.exemptCommand(files))
}

// errStopped returns the error for files whose signing depended on a stolen key.
func (x *indexRollback) errStopped(files []history.File) error {
	err := failure.Newf(failure.Refused, "the signing of %s depended on a key that is declared stolen; nothing was changed", listFiles(files))
	err = failure.Advise(err, "then run `%s`", x.command(x.arguments()...))
	return failure.Advise(err, "first submit each good version that the index is to list, with reprosign submit --again (docs/operate/stolen-key.md)")
}

// errMissingSignatures returns the error for a rollback that awaits the signatures of other
// admins. It has the exit status for pending work, so that no script assumes that the bad
// version is gone. The advice is added in reverse, because the last advice is printed
// first.
func (r *rollback) errMissingSignatures(pending []savedApproval) error {
	err := failure.Newf(failure.Timeout, "the rollback is not finished: it needs %s", pending[0].Tally)
	var removable []history.File
	for _, x := range r.indexes {
		removable = append(removable, x.findRemovable()...)
	}
	if len(removable) > 0 {
		err = failure.Advise(err, "until then, clients can install the bad version; to take it out at once, run `%s`", r.publishCommand(removeFlags(removable)...))
	}
	if r.publishes() {
		err = failure.Advise(err, "when they have signed, finish here with `%s`", r.finishCommand())
	} else {
		err = failure.Advise(err, "when they have signed, finish with `%s` on the machine that has the repository; %s; if another tool manages it, leave out --dir",
			r.finishCommand(), remoteAdvice)
	}
	for _, a := range slices.Backward(pending) {
		err = failure.Advise(err, "send them %s; each runs `%s`", a.file, r.Invocation.Elsewhere("countersign", a.file, "--key", "KEY"))
	}
	return err
}

// findRemovable returns the withdrawn files that can leave the index before the admins have
// permitted the older versions. It returns none if removing them would make machines fall
// back to a listed file of another architecture, which the signer may refuse without that
// permission.
func (x *indexRollback) findRemovable() []history.File {
	withdrawn := slices.DeleteFunc(slices.Clone(x.plan.Leaving), func(f history.File) bool {
		// Drop a good file. What remains is withdrawn by this rollback, or was withdrawn
		// earlier.
		return !slices.Contains(x.plan.Bad, f) && x.facts.Withdrawn[f.SHA256] == history.NotWithdrawn
	})
	// With the index setting keep_exempted, a version that an admin has withdrawn does not
	// block the lower versions that are still listed.
	if len(x.plan.Returning) == 0 && x.index.Index.KeepExempted {
		return withdrawn
	}
	for _, s := range x.facts.Spans {
		fallsBackToSpan := func(f history.File) bool {
			return f.Name == s.Name && f.Architecture != s.Architecture && x.format.ShareClients(f.Architecture, s.Architecture)
		}
		if s.IsListed() && !slices.Contains(withdrawn, s.File) && slices.ContainsFunc(withdrawn, fallsBackToSpan) {
			return nil
		}
	}
	return withdrawn
}

// adviseOnOutdated adds advice to refusal, an error that says that the directory lacks the
// last signed index. The plan is based on that index, so it treats that index's last
// release as bad. But that release may be the fix for the version that the directory
// offers. So if the directory offers a lower version, the advice has a rollback command for
// each of the two versions.
func (r *rollback) adviseOnOutdated(refusal error) error {
	switch {
	case errors.Is(refusal, remote.ErrChanged):
		return failure.Advise(refusal, "nothing was changed; run the command again")
	case errors.Is(refusal, publish.ErrWrongPlace):
		return refusal
	}
	// The refusal's own advice is for publish, and would restore one index without the files that are to leave.
	err := failure.Mark(failure.Newf(failure.Refused, "%s; nothing was changed", refusal.Error()), publish.ErrStale)
	var offered []string
	for _, x := range r.indexes {
		if len(offered) == 0 {
			offered = x.findOlderOffers()
		}
	}
	if len(offered) > 0 {
		err = failure.Advise(err, "if you mean the version that %s offers now, run `%s` instead", r.Dir, r.command(append(offered, r.given...)...))
	}
	err = failure.Advise(err, "then, if the last signed version is the bad version, run `%s`", r.command(r.arguments()...))
	return failure.Advise(err, "get the current repository, with a new download from your object store or with `%s`", r.publishCommand("--restore"))
}

// findOlderOffers returns NAME=VERSION for each bad release of which the directory's index
// lists only lower versions. VERSION is the highest of these, unless that is rolled back already.
func (x *indexRollback) findOlderOffers() []string {
	byVersion := func(a, b history.File) int { return x.format.CompareVersions(a.Version, b.Version) }
	var arguments []string
	for _, bad := range x.plan.Releases {
		versions := slices.DeleteFunc(x.facts.knownFilesOf(x.served.Served.Entries()), func(f history.File) bool { return f.Name != bad.Name })
		if len(versions) == 0 {
			continue
		}
		if newest := slices.MaxFunc(versions, byVersion); byVersion(newest, bad) < 0 && x.facts.Withdrawn[newest.SHA256] != history.WithdrawnByAdmin {
			arguments = append(arguments, argumentFor(newest))
		}
	}
	return arguments
}

// adviseOnRefusal adds advice to err for the case that the signer would refuse some indexes
// of the plan. The command for all indexes is printed first, and then any for the indexes
// that would pass alone.
func (r *rollback) adviseOnRefusal(err error, plan *publish.Plan) error {
	refused := plan.Refusals()
	passing := slices.DeleteFunc(slices.Clone(r.indexes), func(x *indexRollback) bool { return !plan.Passes(x.index.Name()) })
	// others are further packages that must be rolled back too for the indexes to pass.
	var others []string
	for _, result := range refused {
		others = appendNew(others, result.ToRollBack...)
	}
	if len(others) > 0 {
		err = r.adviseOthersAlone(err, passing)
		return failure.Advise(err, "nothing was changed; these packages must go back in the same index: `%s`", r.command(appendNew(r.arguments(), others...)...))
	}
	if len(refused) > 0 {
		err = failure.Advise(err, "if an earlier version cannot be listed any more, add it as NAME=VERSION to go back further")
	}
	err = r.adviseOthersAlone(err, passing)
	return failure.Advise(err, "nothing was changed; when the cause is gone, run `%s`", r.command(r.arguments()...))
}
