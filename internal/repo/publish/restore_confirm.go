package publish

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// confirmRestores refuses the doubtful restores of p, unless the user has passed --yes, or can
// be asked and agrees.
func (p *Plan) confirmRestores(ctx context.Context) error {
	if len(p.doubtful) == 0 {
		return nil
	}
	var concerns []string
	for _, r := range p.doubtful {
		concerns = append(concerns, fmt.Sprintf("in %v, %s", r.step.Name(), strings.Join(r.concerns(), ", and ")))
	}
	text := strings.Join(concerns, "; ")
	s := p.doubtful[0].step
	switch {
	case s.change.AcceptsLosses:
		s.client.Progress.Warnf("with this restore, %s", text)
		return nil
	case s.change.Confirm != nil:
		s.client.Progress.Warnf("with this restore, %s; %s", text, suspectTheft)
		if agreed, err := s.change.Confirm(ctx, "Restore?"); agreed || err != nil {
			return err
		}
	}
	return adviseAfterReview(publisher.Refusedf("nothing was restored or signed: %s", text), p.doubtful)
}

// adviseAfterReview adds advice to the refusal of a restore, which would reset the
// repository to the last signed index. suspect holds the reviews that found concerns:
// changes for clients that the user has not requested, and that may come from a stolen key.
// The advice that is added last is printed first.
func adviseAfterReview(refusal error, suspect []*restoreReview) error {
	first := suspect[0].step
	if slices.ContainsFunc(suspect, func(r *restoreReview) bool { return r.step.wrongPlace != nil }) {
		return first.place.AdviseWrong(refusal)
	}
	refusal = failure.Advise(refusal, "to accept these changes: %s", first.command("--yes"))
	if slices.ContainsFunc(suspect, (*restoreReview).canSupersede) {
		refusal = adviseSupersede(refusal, first.Edit)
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
	return r.step.Served != nil && (len(r.adoptedFields()) > 0 || slices.ContainsFunc(r.lostVersions(), isListable))
}

// adviseSupersede adds to err the command for e with --supersede in place of --restore.
func adviseSupersede(err error, e Edit) error {
	e.change.Restore = false
	e.change.Supersede = true
	e.copies = nil
	return failure.Advise(err, "to ignore the last signed index, and continue the index in %v, pass --supersede in place of --restore: %s", e.place, e.command())
}

// adviseWithdrawn adds to refusal the advice for the package e. Clients get e now, but a
// publisher has withdrawn it, and no higher version replaces it.
func (r *restoreReview) adviseWithdrawn(refusal error, e repoindex.Entry) error {
	refusal = failure.Advise(refusal, "if %s is good, `%s` shows how the admins lift the withdrawal",
		describeEntries([]repoindex.Entry{e}), r.step.client.Invocation.Here("list", "--rests-on", "publisher:"+r.withdrawn[e.SHA256].By))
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
	index := signindex.Name{Suite: r.step.Suite.Name}
	if _, err := signindex.Find(r.step.client, index, ""); err != nil {
		index = r.step.Name() // The suite has indexes for several repositories.
	}
	return r.step.client.Invocation.Here(slices.Concat([]string{"rollback", nameAndVersion}, index.Flags())...)
}
