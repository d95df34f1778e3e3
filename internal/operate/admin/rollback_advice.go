package admin

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/pure/offer"
)

// explainRefusal says why no plan meets a request, and what the person can do.
func (r *rollback) explainRefusal(q *offer.Refusal) error {
	index := r.index.Name()
	other := words.Plain(q.Other.Version)
	switch {
	case errors.Is(q, offer.ErrUnknownPackage):
		return failure.Advise(failure.Usagef("%v does not list a package %s, and the server has no record that it ever did", index, q.Name),
			"check the name; to bring back a package that the record lacks, pass its file")
	case errors.Is(q, offer.ErrUnknownVersion):
		return failure.Advise(failure.Usagef("%v last listed %s %s, and there is no version %s in its record", index, q.Name, other, q.Version),
			"name the bad version as the index spells it; if it left before the record begins, pass only the files that are to return")
	case errors.Is(q, offer.ErrUnrecorded):
		return failure.Advise(failure.Usagef("%s %s was published before the server kept a record of the index, so it may be the result of a rollback; nothing was changed", q.Name, other),
			"if %s is the bad version, run `%s`", other, r.command(r.Dir, r.argumentsWith(q.Name, q.Name+"="+other)...))
	case errors.Is(q, offer.ErrNoEarlier):
		return r.errNoEarlierVersion(q.Other)
	case errors.Is(q, offer.ErrWithdrawn):
		return failure.Advise(failure.Newf(failure.Refused, "%s %s is withdrawn or named as bad, so no index may list it; nothing was changed", q.Name, q.File.Version),
			"name the package instead of the file, to go back to the last version that is not withdrawn: `%s`", r.command(r.Dir, q.Name))
	case errors.Is(q, offer.ErrOtherContent):
		return failure.Advise(failure.Usagef("the index lists %s with other content; nothing was changed", q.File.FileName),
			"pass the file from the repository instead")
	case errors.Is(q, offer.ErrNotOlder):
		return failure.Advise(failure.Usagef("%s is newer than %s %s, which the index offered last", q.File.FileName, q.Name, other),
			"a newer version needs no rollback; pass it to reprosign publish")
	case errors.Is(q, offer.ErrOvertaken):
		return failure.Advise(failure.Usagef("%v now lists %s %s, which is newer than the bad version; nothing was changed", index, q.Name, other),
			"to withdraw %s too, run `%s`", other, r.command(r.Dir, append([]string{argumentFor(q.Other)}, r.given...)...))
	case errors.Is(q, offer.ErrTwoVersions):
		return failure.Usagef("%s and %s are for the same machines; name only the files that clients are to get", q.File.FileName, q.Other.FileName)
	}
	return q
}

// errNoEarlierVersion says how a bad release can leave the index instead.
func (r *rollback) errNoEarlierVersion(bad offer.File) error {
	err := fmt.Errorf("found no earlier version of %s that %v would offer without this release, because removals and withdrawals stand; nothing was changed",
		words.Plain(bad.Source), r.index.Name())
	err = failure.Advise(err, "if you have the file of an earlier version, pass that file in place of the name; otherwise publish a fixed, higher version")
	listed := r.ofSource(r.facts.releaseOf(bad).Source, r.plan.Leaving)
	if len(listed) == 0 {
		return err
	}
	err = failure.Advise(err, "to take the package out of the repository, run `%s`", r.removeCommand(listed))
	for _, f := range listed {
		if r.facts.Withdrawn[f.SHA256] == offer.NotWithdrawn {
			withdraw := r.Invocation.Here("withdraw", f.SHA256.String(), "--only-file", "--reason", cmp.Or(r.Reason, "bad release"), "--as", "admin", "--key", r.keysOrPlaceholder()[0])
			err = failure.Advise(err, "to keep %s out of every later index, run `%s`", words.Plain(f.FileName), withdraw)
		}
	}
	return err
}

func (r *rollback) errNotRebuilt(files []offer.File) error {
	err := failure.Newf(failure.Refused, "nobody has rebuilt %s, and the index has the rule %s; nothing was changed", listFiles(files), r.index.Index.Rule)
	err = failure.Advise(err, "then run `%s`", r.command(r.Dir, r.arguments()...))
	return failure.Advise(err, "to offer such files all the same, the admins exempt them with `%s`", r.exemptCommand(files))
}

// errLostRelease says how to go on if the repository lists files that a restore of the server has lost. The
// signer knows nothing of these files, so the files of the backup can return without a permission.
func (r *rollback) errLostRelease(lost []offer.File) error {
	publish := append([]string{"publish", r.Dir}, r.Index.Flags()...)
	var undo []string
	for _, f := range lost {
		undo = append(undo, "--remove", f.FileName)
	}
	for _, s := range r.facts.Spans {
		if !s.IsListed() {
			continue
		}
		if err := r.readStoredCopies(s.FileName); err != nil {
			return err
		}
		undo = append(undo, cmp.Or(r.copies[s.SHA256].Path, "./"+words.Plain(s.FileName)))
	}
	err := failure.Newf(failure.Refused, "%s lists %s, but a restore of the server has lost that index; nothing was changed", r.Dir, listFiles(lost))
	err = failure.Advise(err, "if the signer refuses these files, withdraw them, and go back to the versions of the backup with `%s`",
		r.Invocation.Here(slices.Concat(publish, undo)...))
	return failure.Advise(err, "first run `%s`, so that the server records them, and then repeat this command", r.Invocation.Here(publish...))
}

// errMissingSignatures has the status for pending work, so that no script takes the bad version for gone.
// The advice that is added last is printed first.
func (r *rollback) errMissingSignatures(pending *Approval, file string) error {
	err := failure.Mark(failure.Newf(failure.Timeout, "the rollback is not finished: it needs %s", pending.Tally), errSignaturesMissing)
	if bad := r.findRemovable(); len(bad) > 0 {
		err = failure.Advise(err, "until then, clients can install the bad version; to take it out at once, run `%s`", r.removeCommand(bad))
	}
	if r.Dir != "" {
		err = failure.Advise(err, "when they have signed, finish here with `%s`", r.finishCommand())
	} else {
		err = failure.Advise(err, "when they have signed, finish with `%s` on the machine that has the repository; if another tool manages it, leave out --dir", r.finishCommand())
	}
	return failure.Advise(err, "send them %s; each runs `%s`", file, r.Invocation.Elsewhere("countersign", file, "--key", "KEY"))
}

// findRemovable returns the listed files that are withdrawn now. It returns none if machines would fall back
// to a file of another architecture, and the signer would refuse that without the permission.
func (r *rollback) findRemovable() []offer.File {
	withdrawn := slices.DeleteFunc(slices.Clone(r.plan.Leaving), func(f offer.File) bool {
		return !slices.Contains(r.plan.Bad, f) && r.facts.Withdrawn[f.SHA256] == offer.NotWithdrawn
	})
	if len(r.plan.Returning) == 0 && r.index.Index.KeepExempted {
		return withdrawn
	}
	for _, s := range r.facts.Spans {
		hides := func(f offer.File) bool {
			return f.Name == s.Name && f.Architecture != s.Architecture && r.format.ShareClients(f.Architecture, s.Architecture)
		}
		if s.IsListed() && !slices.Contains(withdrawn, s.File) && slices.ContainsFunc(withdrawn, hides) {
			return nil
		}
	}
	return withdrawn
}

// adviseFinishing says how to go on if the admins have signed everything, and the publication has failed.
func (r *rollback) adviseFinishing(err error, result *publisher.IndexResult, change publisher.Publication) error {
	const state = "the admins have signed the rollback, but it is not published"
	again := r.command(r.Dir, r.arguments()...)
	if errors.Is(err, publisher.ErrStale) {
		return failure.Advise(err, state+"; get the current repository, for example with a new download from your object store, and run `%s` with that directory", again)
	}
	if result == nil || result.Verdict == nil {
		return failure.Advise(err, state+"; to finish it, run `%s`", again)
	}
	isOwn := func(argument string) bool { return slices.Contains(change.Awaited, filepath.Base(argument)) }
	if others := slices.DeleteFunc(slices.Clone(result.ToRollBack), isOwn); len(others) > 0 {
		return failure.Advise(err, "these packages must go back in the same index: `%s`", r.command(r.Dir, append(r.arguments(), others...)...))
	}
	err = failure.Advise(err, "if an earlier version cannot be listed any more, add it as NAME=VERSION to go back further")
	return failure.Advise(err, state+"; when the cause is gone, run `%s`", again)
}
