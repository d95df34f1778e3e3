package statement

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// Lift signs a lift, an approval that ends withdrawals so that their files may be signed
// again. It signs with the keys in the files keys, and submits the lift if it then has
// enough signatures. For the first admin, arg is a release, a file or its digest, and
// reason is required. For the other admins, arg is the file with the approval, and reason
// must be empty.
//
// A withdrawal can only be lifted as a whole, but may cover more files than the first admin
// named. To keep those files withdrawn, Lift first uses keys[0] to withdraw each of them
// separately, unless the file already has such a withdrawal.
//
// If arg is the digest of a withdrawal that only the admins of an earlier policy have
// lifted, Lift renews that lift.
func (c Client) Lift(ctx context.Context, arg, reason string, keys []string) (*Approval, error) {
	if len(keys) == 0 {
		return nil, failure.Usagef("no key; pass an admin's key with --key FILE")
	}
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	newest, err := c.Newest(ctx, conn)
	if err != nil {
		return nil, err
	}
	// a is nil if arg is not an approval. The user is then the first admin, and arg names
	// the target of a new lift.
	a, err := readApproval(arg, attest.ApprovalLift)
	var l *lift
	switch {
	case err != nil:
	case a == nil:
		l, err = c.newLift(ctx, conn, newest, arg, reason)
	case reason != "":
		err = failure.Usagef("%s already has a reason, which others signed: %s", arg, a.Reason)
	default:
		l, err = c.reviewLift(ctx, conn, newest, arg, a)
	}
	if err != nil {
		return nil, err
	}
	c.showEffect(l.effect)
	if err := c.Ask(ctx, "Sign this lift?"); err != nil {
		return nil, err
	}
	// The files outside the scope get their own withdrawals before the lift can free them.
	if l.isLimited {
		if err := withdrawUnnamed(ctx, conn, l.effect, l.withdrawals, keys[0], newest); err != nil {
			return nil, err
		}
	}
	l.approval.Effect = "lifted"
	return l.approval, l.approval.Approve(ctx, conn, newest, keys)
}

// lift is an approval that lifts withdrawals, together with its effect.
//
// The files that the first admin has named are the lift's scope. If the withdrawals cover
// other files too, the lift is limited: it frees only the files in its scope, and the
// scope is appended to its reason (see [scopeFormat]).
//
// A lift can also name lost items ([attest.Lost]). These are withdrawals, and bindings of
// file names to their content, whose log entries were lost in a restore from a backup. The
// current log lists them so that they stay in force.
type lift struct {
	approval *Approval
	// withdrawals are the logged withdrawals in force that the approval lifts.
	withdrawals []*attest.Envelope
	lost        []attest.LostWithdrawal // the lost withdrawals that the approval names by ID
	effect      liftEffect
	isLimited   bool // the withdrawals also cover files that nobody named
}

// newLift prepares an unsigned lift for the target arg, and shows the withdrawals that it
// lifts. The target may be a lost item, a withdrawal whose lift needs renewal, or a file or
// release. In the last case, the lift names the withdrawals that cover the target.
func (c Client) newLift(ctx context.Context, conn *bus.Conn, newest *policy.Version, arg, reason string) (*lift, error) {
	t, err := query.ParseRelease(arg)
	if err == nil {
		t, err = t.Identify(ctx, conn, query.ToChange, c.Note)
	}
	if err != nil {
		return nil, err
	}
	// Try the two special kinds of target. Each call returns nil if t is not of its kind.
	if l, err := c.liftOfLostItem(ctx, conn, t.Digest, reason); l != nil || err != nil {
		return l, err
	}
	if l, err := c.newRenewal(ctx, conn, newest, t.Digest, reason); l != nil || err != nil {
		return l, err
	}

	// Find the files that the admin named, and the withdrawals that cover them.
	liftScope, named, err := scopeOfTarget(ctx, conn, t)
	if err != nil {
		return nil, err
	}
	l := &lift{}
	if l.withdrawals, err = withdrawalsOf(ctx, conn, t, named); err != nil {
		return nil, err
	}
	if err := l.addLostWithdrawalsOf(ctx, conn, named); err != nil {
		return nil, err
	}
	if len(l.withdrawals) == 0 && len(l.lost) == 0 {
		return nil, c.errNothingToLift(ctx, conn, t)
	}

	// Show each withdrawal, and name it in the approval: a logged withdrawal by its digest,
	// and a lost withdrawal by its ID.
	a := attest.Approval{Kind: attest.ApprovalLift, Reason: reason, At: attest.At(time.Now())}
	for _, e := range l.withdrawals {
		if err := c.showLifted(e); err != nil {
			return nil, err
		}
		a.Digests = append(a.Digests, e.Digest())
	}
	for _, w := range l.lost {
		c.showLost(w)
		a.Digests = append(a.Digests, w.ID())
	}
	// Also name the original statements of the lost withdrawals, because a repository's
	// clients do not know the IDs.
	if a.Digests, err = c.withLostStatements(ctx, conn, l, a.Digests); err != nil {
		return nil, err
	}

	// These withdrawals may cover other files too. If so, record the scope in the reason,
	// so that the other admins keep these files withdrawn as well.
	covered, err := l.coveredFiles(ctx, conn)
	if err != nil {
		return nil, err
	}
	if err := l.setEffect(ctx, conn, covered, named); err != nil {
		return nil, err
	}
	l.isLimited = slices.ContainsFunc(l.effect.stillWithdrawn(), func(f affectedFile) bool { return !named.has(f.sha256) })
	if l.isLimited && reason != "" { // newApproval refuses an empty reason
		a.Reason = fmt.Sprintf(scopeFormat, reason, liftScope)
	}
	l.approval, err = newApproval(a)
	return l, err
}

// scopeOfTarget returns the scope to which a lift of t is limited, and the files in that
// scope. The scope can name a derived value, such as an rpm header. Rebuilders compute such
// a value from a built file and vote on it, and attaching a signature does not change it.
func scopeOfTarget(ctx context.Context, conn *bus.Conn, t query.Target) (scope, affectedFiles, error) {
	s := scope{target: t.Digest}
	named, err := s.files(ctx, conn)
	// If a decided release contains the files, t's own digest is enough.
	if err != nil || len(named.sharers()) > 0 {
		return s, named, err
	}
	if !t.Derived.IsZero() {
		// The file has an attached signature, so it also stands for the file that was built.
		built, err := namedFiles(ctx, conn, t.Derived)
		return scope{target: t.Derived}, append(built, named...), err
	}
	// If a restore has lost the decision and its names, the derived value must be computed
	// from the file itself.
	derived, err := derivedValueOf(t.File)
	if err != nil || derived.IsZero() || named.has(derived) {
		return s, named, err
	}
	s.derived = derived
	named, err = s.files(ctx, conn)
	return s, named, err
}

// withdrawalsOf returns the withdrawals that cover t or the files in named, up to the
// number that one approval can lift.
func withdrawalsOf(ctx context.Context, conn *bus.Conn, t query.Target, named affectedFiles) ([]*attest.Envelope, error) {
	found, err := t.Withdrawable(ctx, conn)
	if err != nil {
		return nil, err
	}
	all := found.Withdrawals
	// named includes t.Digest itself if t is a file, but not if t is a release.
	isRelease := !named.has(t.Digest)
	// The derived values of a file can have withdrawals of their own.
	for _, f := range named {
		// The response for a release already includes its files, unless a restore has lost
		// their decision.
		if isRelease && len(f.Holders) > 0 {
			continue
		}
		for _, e := range f.Withdrawals {
			if !hasStatement(all, e) {
				all = append(all, e)
			}
		}
	}
	return all[:min(len(all), attest.MaxApproved)], nil
}

// reviewLift shows the withdrawals that the approval a would lift, and computes its effect.
// The approval was read from file, and other admins have signed it.
func (c Client) reviewLift(ctx context.Context, conn *bus.Conn, newest *policy.Version, file string, a *Approval) (*lift, error) {
	// A renewal repeats a lift of earlier admins. The call returns nil for any other lift.
	if l, err := c.reviewRenewal(ctx, conn, newest, file, a); l != nil || err != nil {
		return l, err
	}
	l := &lift{approval: a}
	// Each of a.Digests is the ID of a lost item, or the digest of a withdrawal's statement.
	// Handle the lost items first, because a statement may belong to one of them.
	var statements []attest.Digest
	for _, d := range a.Digests {
		isLost, err := c.addLostItem(ctx, conn, l, d)
		if err != nil {
			return nil, err
		}
		if !isLost {
			statements = append(statements, d)
		}
	}
	for _, d := range statements {
		found, err := query.Target{Digest: d}.Withdrawable(ctx, conn)
		if err != nil {
			return nil, err
		}
		// The statement is not in force as a logged withdrawal, but is the original of a lost
		// withdrawal that a also names.
		if lost := l.lostStatement(d); lost != nil && len(found.Withdrawals) == 0 {
			if err := c.showLifted(lost); err != nil {
				return nil, err
			}
			continue
		}
		if len(found.Withdrawals) != 1 || found.Withdrawals[0].Digest() != d {
			return nil, fmt.Errorf("withdrawal %v, which %s names, is not in force: it was lifted, or does not exist", d, file)
		}
		if err := c.showLifted(found.Withdrawals[0]); err != nil {
			return nil, err
		}
		l.withdrawals = append(l.withdrawals, found.Withdrawals[0])
	}
	c.Note("the reason that others signed: %s", a.Reason)

	// The lift is limited if the first admin's program has appended a scope to the reason.
	// Otherwise all covered files count as named.
	liftScope, err := scopeOf(a.Reason)
	if err != nil {
		return nil, err
	}
	l.isLimited = !liftScope.target.IsZero()
	covered, err := l.coveredFiles(ctx, conn)
	if err != nil {
		return nil, err
	}
	named := covered
	if l.isLimited {
		if named, err = liftScope.files(ctx, conn); err != nil {
			return nil, err
		}
	}
	return l, l.setEffect(ctx, conn, covered, named)
}

// showLifted shows the withdrawal e. The admin signs its digest, so the coordinator cannot
// show one withdrawal and get a different one lifted.
func (c Client) showLifted(e *attest.Envelope) error {
	w, err := attest.ParseWithdrawal(e.Payload)
	if err != nil {
		return err
	}
	if w.File.IsZero() {
		c.Note("this lifts what %s %s withdrew at %v with release %v: %s", w.Role, w.By, w.At, w.Release, w.Reason)
	} else {
		c.Note("this lifts the withdrawal of the file with SHA-256 %v by %s %s at %v: %s", w.File, w.Role, w.By, w.At, w.Reason)
	}
	return nil
}
