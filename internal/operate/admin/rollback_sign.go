package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/offer"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// rollbackStatements is what the admins have not signed yet for a rollback.
//
// The withdrawal of a whole release would also stop every file that the release shares with the old
// version and with the next version, such as a licence. So a rollback withdraws the release alone,
// and each of its packages.
type rollbackStatements struct {
	releases []*bus.ReleaseStatus
	withdraw map[attest.Digest]string // the names of the files
	permit   []offer.File
}

func (s *rollbackStatements) count() int { return len(s.releases) + len(s.withdraw) + len(s.permit) }

func (r *rollback) findMissingStatements(ctx context.Context) (s *rollbackStatements, err error) {
	s = &rollbackStatements{}
	s.releases = slices.DeleteFunc(r.facts.releasesOf(r.plan.Bad), func(release *bus.ReleaseStatus) bool { return release.State == "withdrawn" })
	s.withdraw, err = r.findBadFiles(ctx, r.packagesOfSuite)
	if err != nil {
		return nil, err
	}
	// A publisher's withdrawal is not enough: it allows no lower version.
	maps.DeleteFunc(s.withdraw, func(file attest.Digest, _ string) bool { return r.facts.Withdrawn[file] == offer.WithdrawnByAdmin })
	s.permit, err = r.findUnpermitted(ctx)
	return s, err
}

// findBadFiles returns the names of the bad files that the index has listed, and of some further files of
// their releases. A file that an earlier version had too is not bad.
func (r *rollback) findBadFiles(ctx context.Context, filesOf func(*bus.ReleaseStatus) []bus.ArtifactStatus) (map[attest.Digest]string, error) {
	bad := map[attest.Digest]string{}
	for _, release := range r.facts.releasesOf(r.plan.Bad) {
		for _, a := range filesOf(release) {
			if err := r.facts.readFiles(ctx, []attest.Digest{a.SHA256}); err != nil {
				return nil, err
			}
			if r.facts.Releases[a.SHA256] == (offer.Release{Source: release.Source, Version: release.Version}) {
				bad[a.SHA256] = outputname.Short(a.Name)
			}
		}
	}
	for _, f := range r.plan.Bad {
		bad[f.SHA256] = f.FileName
	}
	return bad, nil
}

// sign asks the person, and signs what is missing. It fails unless the admins have then signed everything.
func (r *rollback) sign(ctx context.Context, s *rollbackStatements) error {
	if s.count() == 0 {
		return nil
	}
	reason := r.publicReason()
	if len(reason) > attest.MaxReason {
		return failure.Usagef("--reason is too long: with the names of the packages it has %d bytes, at most %d allowed", len(reason), attest.MaxReason)
	}
	if len(r.signingKeys()) == 0 {
		return failure.Advise(failure.Newf(failure.Denied, "a rollback requires an admin's key, and there is none beside the configuration; nothing was changed"),
			"an admin runs `%s --key KEY`, here or, without --dir, on another publisher's machine", r.command(r.Dir, r.arguments()...))
	}
	key, err := loadKey(r.signingKeys()[0], r.publisher.Policy, attest.RoleAdmin)
	if err != nil {
		return err
	}
	approvals, err := r.draftApprovals(ctx, s.permit, reason)
	if err != nil {
		return err
	}
	if err := r.confirm(ctx, "Roll back?"); err != nil {
		return err
	}
	if err := r.withdrawAll(ctx, s, key, reason); err != nil {
		return err
	}
	for _, a := range approvals {
		if err := r.approve(ctx, a, r.approvalFile(s.permit[0])); err != nil {
			return err
		}
	}
	r.Done("the coordinator has accepted the admins' signatures")
	return nil
}

// approvalFile is named after a package, so that a later run finds the signatures in it. One command can write
// the files for both the debs and the rpms of that package.
func (r *rollback) approvalFile(f offer.File) string {
	if r.format.SignerReadsPackages {
		return "rollback-" + r.nameOfSource(f) + "-rpm.json"
	}
	return "rollback-" + r.nameOfSource(f) + ".json"
}

func (r *rollback) signingKeys() []string {
	if len(r.Keys) > 0 {
		return r.Keys
	}
	return r.OwnKeys
}

// nameOfSource returns a word for the source of a file that is safe in a path, although the coordinator chose it.
func (r *rollback) nameOfSource(f offer.File) string {
	if source := r.facts.releaseOf(f).Source; attest.CheckPackageName(source) == nil {
		return source
	}
	return f.SHA256.Short()
}

// publicReason returns the reason of the withdrawals and the permission.
func (r *rollback) publicReason() string {
	titles := r.titles()
	if len(titles) == 0 {
		titles = []string{r.requests[0].Name}
	}
	reason := "rollback of " + titles[0]
	if len(titles) > 1 {
		reason += " and of " + words.Count(len(titles)-1, "other package")
	}
	if r.Reason != "" {
		reason += ": " + r.Reason
	}
	return reason
}

func (r *rollback) withdrawAll(ctx context.Context, s *rollbackStatements, key attest.SigningKey, reason string) error {
	var all []attest.Withdrawal
	for _, release := range s.releases {
		all = append(all, attest.Withdrawal{Release: release.Release, OnlyRelease: true})
	}
	for file := range s.withdraw {
		all = append(all, attest.Withdrawal{File: file})
	}
	for _, w := range all {
		w.Role = attest.RoleAdmin
		w.By = key.Name()
		w.Reason = reason
		w.At = attest.At(time.Now())
		d := withdrawalDraft{conn: r.conn, key: key, statement: w}
		if _, err := d.submit(ctx); err != nil {
			return failure.Advise(err, "run the command again to continue")
		}
	}
	return nil
}

// approve signs an approval. If signatures are missing, it saves the approval for the other admins, and fails.
func (r *rollback) approve(ctx context.Context, a *Approval, file string) error {
	if begun := parseApproval(file); begun != nil && begun.standsFor(a) {
		a = begun // It has collected signatures already.
	}
	a.Effect = "permitted"
	if err := a.approve(ctx, r.conn, r.publisher.Policy, r.signingKeys()); err != nil {
		return err
	}
	if a.Tally.Missing == 0 {
		return nil
	}
	if err := a.Save(file); err != nil {
		return err
	}
	return r.errMissingSignatures(a, file)
}
