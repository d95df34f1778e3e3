package publish

import (
	"slices"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// adviseAfterReview adds advice to the refusal of a restore, which would reset the
// repository to the last signed index. suspect holds the reviews that found concerns:
// changes for clients that the user has not requested, and that may come from a stolen key.
// The advice that is added last is printed first.
func adviseAfterReview(refusal error, runs []*publishRun, suspect []*restoreReview) error {
	run := runs[0]
	if slices.ContainsFunc(suspect, func(r *restoreReview) bool { return r.isWrongPlace }) {
		return AdviseWrongPlace(refusal, run.request.Remote)
	}
	refusal = failure.Advise(refusal, "to accept these changes: %s", publishCommand(run.Client, run.request, "--yes"))
	if slices.ContainsFunc(suspect, (*restoreReview).canSupersede) {
		refusal = adviseSupersede(run.Client, refusal, run.request)
	}
	// Advise each command only once. One rollback covers all indexes of the suite.
	// Likewise, when the admins lift (cancel) one withdrawal, that covers all files of a
	// release.
	for _, r := range suspect {
		if prereleases := r.adoptedPrereleases(); len(prereleases) > 0 {
			refusal = failure.Advise(refusal, "the signer refuses versions below a pre-release that it has signed for the index; "+
				"to drop the pre-release, an admin runs `%s`, and you repeat this command", r.rollbackCommand(prereleases))
			break
		}
	}
	for _, r := range suspect {
		lost := r.lostVersions()
		if i := slices.IndexFunc(lost, r.isWithdrawn); i >= 0 {
			refusal = r.adviseWithdrawn(refusal, lost[i])
			break
		}
	}
	return failure.Advise(refusal, "%s", suspectTheft)
}

// canSupersede reports whether --supersede, which continues the directory's index and
// ignores the last signed index, would avoid a changed field or the loss of a version that
// is not withdrawn.
func (r *restoreReview) canSupersede() bool {
	isListable := func(e repoindex.Entry) bool { return !r.isWithdrawn(e) }
	return r.hasIndex && (len(r.adoptedFields()) > 0 || slices.ContainsFunc(r.lostVersions(), isListable))
}

// adviseSupersede adds to err the command for p with --supersede in place of --restore.
func adviseSupersede(c *publisher.Client, err error, p Publication) error {
	p.Restore = false
	p.Supersede = true
	p.copies = nil
	return failure.Advise(err, "to ignore the last signed index, and continue the index in %s, pass --supersede in place of --restore: %s", p.place(), publishCommand(c, p))
}

// adviseWithdrawn adds to refusal the advice for the package e. Clients get e now, but a
// publisher has withdrawn it, and no higher version replaces it.
func (r *restoreReview) adviseWithdrawn(refusal error, e repoindex.Entry) error {
	refusal = failure.Advise(refusal, "if %s is good, `%s` shows how the admins lift the withdrawal",
		describeEntries([]repoindex.Entry{e}), r.run.Invocation.Here("list", "--rests-on", "publisher:"+r.withdrawn[e.SHA256].By))
	return failure.Advise(refusal, "publisher %s has withdrawn %s; if it is bad, an admin runs `%s`, and then publishes as that command says",
		r.withdrawn[e.SHA256].By, describeEntries([]repoindex.Entry{e}), r.rollbackCommand([]repoindex.Entry{e}))
}

// rollbackCommand returns the command that withdraws the release of the first regular entry
// in packages. An irregular entry, such as one with an invalid name, may hold arbitrary
// text, so it must not appear in a command. The command names no directory, because the
// admin may not have the repository.
func (r *restoreReview) rollbackCommand(packages []repoindex.Entry) string {
	nameAndVersion := "NAME=VERSION"
	if i := slices.IndexFunc(packages, func(e repoindex.Entry) bool { return e.Irregular == "" }); i >= 0 {
		nameAndVersion = packages[i].Name + "=" + packages[i].Version
	}
	index := signindex.Name{Suite: r.run.target.Suite.Name}
	if _, err := signindex.Find(r.run.Client, index, ""); err != nil {
		index = r.run.target.Name() // The suite has indexes for several repositories.
	}
	return r.run.Invocation.Here(slices.Concat([]string{"rollback", nameAndVersion}, index.Flags())...)
}
