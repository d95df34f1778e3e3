package rollback

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/history"
)

// rollbackSigning has all that is needed to sign the statements of a rollback: the
// withdrawals of the bad version, which one admin signs, and the approvals that let an
// index go back to older versions, which may need several admins.
type rollbackSigning struct {
	*rollback

	statements *rollbackStatements
	key        attest.SigningKey // signs the withdrawals
	reason     string
	approvals  []savedApproval
}

// savedApproval is an approval, together with the file in which it is saved for the other
// admins.
type savedApproval struct {
	*statement.Approval

	file string
}

// prepareSigning loads the admin's key, and drafts the approvals. It needs no key if s is empty.
func (r *rollback) prepareSigning(s *rollbackStatements) (*rollbackSigning, error) {
	signing := &rollbackSigning{rollback: r, statements: s, reason: r.publicReason()}
	if s.isEmpty() {
		return signing, nil
	}
	if len(signing.reason) > attest.MaxReason {
		return nil, failure.Usagef("--reason is too long: with the names of the packages it has %d bytes, at most %d allowed", len(signing.reason), attest.MaxReason)
	}
	if len(r.signingKeys()) == 0 {
		return nil, r.errNoAdminKey()
	}
	// Load every key, so that a bad one fails early. The first signs the withdrawals.
	for i, file := range r.signingKeys() {
		key, err := statement.LoadKey(file, r.publisher.Policy, attest.RoleAdmin)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			signing.key = key
		}
	}
	for _, x := range r.indexes {
		files := s.toPermit[x.index.Name()]
		if len(files) == 0 {
			continue
		}
		a, err := x.draftPermission(files, signing.reason)
		if err != nil {
			return nil, err
		}
		signing.approvals = append(signing.approvals, savedApproval{a, x.approvalFile(files[0])})
	}
	return signing, nil
}

// confirmOnce prompts the user to confirm s on the first attempt that has something to
// sign. A rollback makes further attempts if another job changes the repository meanwhile.
// They do not prompt again, and fail if s goes beyond the confirmed statements.
func (r *rollback) confirmOnce(ctx context.Context, s *rollbackStatements) error {
	switch {
	case s.isEmpty():
		return nil
	case r.confirmed == nil:
		r.confirmed = s
		return r.Ask(ctx, "Roll back?")
	case !r.confirmed.includes(s):
		return failure.Advise(errors.New("another job has changed the repository, so the rollback needs more than you have confirmed"),
			"to see the new plan and finish the rollback, run `%s`", r.command(r.arguments()...))
	}
	return nil
}

// sign submits the withdrawals, and signs the approvals. It returns an error if an approval
// still lacks signatures. It first processes all approvals, so that the other admins get
// those of all indexes at once.
func (s *rollbackSigning) sign(ctx context.Context) error {
	if s.statements.isEmpty() {
		return nil
	}
	if err := s.withdrawAll(ctx); err != nil {
		return failure.Advise(err, "to continue, run `%s`", s.command(s.arguments()...))
	}
	var pending []savedApproval
	for _, draft := range s.approvals {
		a, err := s.approve(ctx, draft)
		if err != nil {
			return failure.Advise(err, "to continue, run `%s`", s.command(s.arguments()...))
		}
		if a.Tally.Missing > 0 {
			pending = append(pending, a)
		}
	}
	if len(pending) > 0 {
		return s.errMissingSignatures(pending)
	}
	s.Done("the coordinator has accepted the admins' signatures")
	return nil
}

func (s *rollbackSigning) withdrawAll(ctx context.Context) error {
	var all []attest.Withdrawal
	for _, release := range s.statements.releases {
		all = append(all, attest.Withdrawal{Release: release.Release, OnlyRelease: true})
	}
	for file := range s.statements.toWithdraw {
		all = append(all, attest.Withdrawal{File: file})
	}
	for _, w := range all {
		w.Role = attest.RoleAdmin
		w.By = s.key.Name()
		w.Reason = s.reason
		w.At = attest.At(time.Now())
		d := statement.WithdrawalDraft{Conn: s.conn, Key: s.key, Statement: w}
		if err := d.Submit(ctx); err != nil {
			return err
		}
	}
	return nil
}

// approve signs a, and returns it with its tally. It submits a if it has enough signatures,
// and otherwise saves it to a.file. If that file has an equivalent approval from an earlier
// run, it continues with that approval.
func (s *rollbackSigning) approve(ctx context.Context, a savedApproval) (savedApproval, error) {
	if saved := statement.ParseApproval(a.file); saved != nil && canStandInFor(saved, a.Approval) {
		a.Approval = saved // It has collected signatures already.
	}
	a.Effect = "permitted"
	err := a.Approve(ctx, s.conn, s.publisher.Policy, s.signingKeys())
	if err == nil && a.Tally.Missing > 0 {
		err = a.Save(a.file)
	}
	return a, err
}

// approvalFile returns the name of the file for the approval about f. The name is derived
// from f's source, so that a later run finds the collected signatures. The rpm index has a
// separate name, because one command can write approvals for both debs and rpms.
func (x *indexRollback) approvalFile(f history.File) string {
	// Only rpm has SignerReadsPackages.
	if x.format.SignerReadsPackages {
		return "rollback-" + x.nameOfSource(f) + "-rpm.json"
	}
	return "rollback-" + x.nameOfSource(f) + ".json"
}

// signingKeys returns the files with the admin keys to sign with.
func (r *rollback) signingKeys() []string {
	if len(r.Keys) > 0 {
		return r.Keys
	}
	return r.OwnKeys
}

// nameOfSource returns the name of f's source for use in a file name. The name comes from
// the coordinator, so if it is not a valid package name, f's short digest is used instead.
func (x *indexRollback) nameOfSource(f history.File) string {
	if source := x.facts.ReleaseOf(f).Source; attest.CheckPackageName(source) == nil {
		return source
	}
	return f.SHA256.Short()
}

// publicReason returns the reason of the withdrawals and the permissions.
func (r *rollback) publicReason() string {
	var titles []string
	for _, x := range r.indexes {
		if len(titles) == 0 {
			titles = x.titles()
		}
	}
	if len(titles) == 0 && len(r.requests) > 0 {
		titles = []string{r.requests[0].Name}
	}
	reason := "rollback"
	if len(titles) > 0 {
		reason += " of " + titles[0]
	}
	if len(titles) > 1 {
		reason += " and of " + words.Count(len(titles)-1, "other package")
	}
	if r.Reason != "" {
		reason += ": " + r.Reason
	}
	return reason
}
