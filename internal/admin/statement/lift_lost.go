package statement

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// liftOfLostItem prepares a lift, the admins' approval that cancels a restriction, for the
// lost item with the given ID. It returns nil if there is no such item. The ID refers to
// the whole item, so the lift is not limited to some of its files.
//
// A lost item ([attest.Lost]) is a restriction whose log entry was lost in a restore from a
// backup: a withdrawal, or a name that is bound to a file's content. The current log lists
// these items so that they stay in force until the admins lift them.
func (c Client) liftOfLostItem(ctx context.Context, conn *bus.Conn, id attest.Digest, reason string) (*lift, error) {
	l := &lift{}
	isLost, err := c.addLostItem(ctx, conn, l, id)
	if err != nil || !isLost {
		return nil, err
	}
	covered, err := l.coveredFiles(ctx, conn)
	if err != nil {
		return nil, err
	}
	// All covered files count as named by the admin.
	if err := l.setEffect(ctx, conn, covered, covered); err != nil {
		return nil, err
	}
	digests, err := c.withLostStatements(ctx, conn, l, []attest.Digest{id})
	if err != nil {
		return nil, err
	}
	l.approval, err = newApproval(attest.Approval{Kind: attest.ApprovalLift, Digests: digests, Reason: reason, At: attest.At(time.Now())})
	return l, err
}

// withLostStatements shows the original statements of the lost withdrawals that l ends,
// and returns digests with the digests of these statements appended. They are needed
// because a repository's clients know a withdrawal by its statement, not by the ID of the
// lost item.
//
// It skips statements of which no copy survived, and stops at [attest.MaxApproved]
// digests.
func (c Client) withLostStatements(ctx context.Context, conn *bus.Conn, l *lift, digests []attest.Digest) ([]attest.Digest, error) {
	for _, w := range l.lost {
		// The admin signs a digest only if its statement can be shown.
		if w.Signed == nil || slices.Contains(digests, w.Statement) || len(digests) >= attest.MaxApproved {
			continue
		}
		ends, err := l.endsWithdrawal(ctx, conn, w.Statement)
		if err != nil {
			return nil, err
		}
		if !ends {
			continue
		}
		if err := c.showLifted(w.Signed); err != nil {
			return nil, err
		}
		digests = append(digests, w.Statement)
	}
	return digests, nil
}

// endsWithdrawal reports whether l completely ends the withdrawal with the digest
// statement: it is not in force as a logged withdrawal, and l lifts every lost item that
// refers to it.
func (l *lift) endsWithdrawal(ctx context.Context, conn *bus.Conn, statement attest.Digest) (bool, error) {
	logged, err := query.Target{Digest: statement}.Withdrawable(ctx, conn)
	if err != nil || len(logged.Withdrawals) > 0 {
		return false, err
	}
	items, err := FetchLost(ctx, conn, statement)
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(items.Withdrawals, func(w attest.LostWithdrawal) bool { return !l.lifts(w) }), nil
}

// lostStatement returns the statement with this digest if one of the lift's lost withdrawals has it, or nil.
func (l *lift) lostStatement(digest attest.Digest) *attest.Envelope {
	for _, w := range l.lost {
		if w.Signed != nil && w.Statement == digest {
			return w.Signed
		}
	}
	return nil
}

// addLostItem shows the lost item with the given ID, and reports whether it exists. If it
// is a withdrawal, it is added to l. The ID is recomputed locally, so the coordinator
// cannot show one item and get a different one lifted.
func (c Client) addLostItem(ctx context.Context, conn *bus.Conn, l *lift, id attest.Digest) (bool, error) {
	lost, err := FetchLost(ctx, conn, id)
	if err != nil {
		return false, err
	}
	for _, n := range lost.Names {
		if n.ID() == id {
			c.Note("this lets the name %s in suite %s get another content than SHA-256 %v, which it had before a restore", n.Name, n.Suite, n.SHA256)
			return true, nil
		}
	}
	for _, w := range lost.Withdrawals {
		if w.ID() == id {
			c.showLost(w)
			l.lost = append(l.lost, w)
			return true, nil
		}
	}
	return false, nil
}

func (c Client) showLost(w attest.LostWithdrawal) {
	if w.Request.IsZero() {
		c.Note("this lifts the withdrawal of a file by %s %s before a restore", w.Role, w.By)
	} else {
		c.Note("this lifts what %s %s withdrew before a restore with the release of request %v", w.Role, w.By, w.Request)
		// The restore may have lost the release too, and then only the ID can name all its files.
		c.Note("the ID %v names all files of that withdrawal", w.ID())
	}
}

// addLostWithdrawalsOf adds the lost withdrawals that cover the named files, as many as the approval can lift.
func (l *lift) addLostWithdrawalsOf(ctx context.Context, conn *bus.Conn, named affectedFiles) error {
	for _, f := range named {
		lost, err := FetchLost(ctx, conn, f.sha256)
		if err != nil {
			return err
		}
		for _, w := range lost.Withdrawals {
			hasRoom := len(l.withdrawals)+len(l.lost) < attest.MaxApproved
			if hasRoom && !l.lifts(w) {
				l.lost = append(l.lost, w)
			}
		}
	}
	return nil
}

// lifts reports whether l lifts the lost withdrawal w, either by its ID or as a logged
// withdrawal with the same statement.
func (l *lift) lifts(w attest.LostWithdrawal) bool {
	id := w.ID()
	return slices.ContainsFunc(l.lost, func(other attest.LostWithdrawal) bool { return other.ID() == id }) ||
		slices.ContainsFunc(l.withdrawals, func(e *attest.Envelope) bool { return e.Digest() == w.Statement })
}

// coveredFiles returns the files of all withdrawals that the lift names.
func (l *lift) coveredFiles(ctx context.Context, conn *bus.Conn) (affectedFiles, error) {
	covered, err := coveredByAll(ctx, conn, l.withdrawals)
	if err != nil {
		return nil, err
	}
	// A withdrawal that was logged again after a restore can also cover files whose decision is lost.
	items := slices.Clone(l.lost)
	for _, e := range l.withdrawals {
		lost, err := FetchLost(ctx, conn, e.Digest())
		if err != nil {
			return nil, err
		}
		items = append(items, lost.Withdrawals...)
	}
	for _, w := range items {
		if err := covered.addLost(ctx, conn, w); err != nil {
			return nil, err
		}
	}
	return covered, nil
}

// setEffect sets l.effect, which classifies the files by what the lift does to them.
// covered are all files of the withdrawals that l lifts, and named are the files that the
// admin means to free. A file does not count as freed if another lost withdrawal still
// covers it.
func (l *lift) setEffect(ctx context.Context, conn *bus.Conn, covered, named affectedFiles) error {
	// effectOf considers only logged withdrawals, so the loop corrects its result for the
	// lost ones.
	l.effect = effectOf(l.withdrawals, covered, named)
	var freed affectedFiles
	for _, f := range l.effect.freed {
		lost, err := FetchLost(ctx, conn, f.sha256)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(lost.Withdrawals, func(w attest.LostWithdrawal) bool { return !l.lifts(w) }) {
			l.effect.stillCovered = append(l.effect.stillCovered, f)
		} else {
			freed = append(freed, f)
		}
	}
	l.effect.freed = freed
	return nil
}

// addLost adds the files that the lost withdrawal w covers: those decided for its request,
// and those that it lists. It adds none if w stops only its release.
func (r *affectedFiles) addLost(ctx context.Context, conn *bus.Conn, w attest.LostWithdrawal) error {
	if w.OnlyRelease {
		return nil
	}
	attempts, err := attemptsAtRequest(ctx, conn, w.Request)
	if err != nil {
		return err
	}
	if err := r.addAttempts(ctx, conn, attempts); err != nil {
		return err
	}
	for _, file := range w.Files {
		if r.has(file) {
			continue
		}
		lost, err := FetchLost(ctx, conn, file)
		if err != nil {
			return err
		}
		var name string
		if len(lost.Names) > 0 {
			name = lost.Names[0].Name
		}
		if err := r.add(ctx, conn, name, file); err != nil {
			return err
		}
	}
	return nil
}

// addLostFilesOf adds the files that release had when it was withdrawn before a restore. If
// release was instead ended by a withdrawn file whose decision is lost, it adds that file.
func (r *affectedFiles) addLostFilesOf(ctx context.Context, conn *bus.Conn, release attest.Digest) error {
	s, err := StatusOf(ctx, conn, release)
	if err != nil {
		return err
	}
	lost, err := FetchLost(ctx, conn, s.Request)
	if err != nil {
		return err
	}
	for _, w := range lost.Withdrawals {
		if err := r.addLost(ctx, conn, w); err != nil {
			return err
		}
	}
	if err := r.addNames(ctx, conn, lost.Names); err != nil {
		return err
	}
	return r.addBlockingFile(ctx, conn, s)
}

// attemptsAtRequest returns the IDs of all attempts at request. It returns none if request
// is zero, or if a restore has lost it.
func attemptsAtRequest(ctx context.Context, conn *bus.Conn, request attest.Digest) ([]attest.Digest, error) {
	if request.IsZero() {
		return nil, nil
	}
	reply, err := conn.Status(ctx, bus.StatusRequest{Request: request})
	if bus.KindOf(err) == bus.KindNotFound {
		return nil, nil
	}
	if err != nil || reply.Release == nil {
		return nil, err
	}
	return attemptsAt(ctx, conn, reply.Release.Release)
}

// errNothingToLift returns the error for a target that no withdrawal covers. If the file
// has lost names, the advice explains how to free them.
func (c Client) errNothingToLift(ctx context.Context, conn *bus.Conn, t query.Target) error {
	s, err := StatusOf(ctx, conn, t.Digest)
	// t may be a release that was stopped by a withdrawn file. If the query has failed, for
	// example because t is a file, the general advice below applies.
	if err == nil && reason.WithdrawnFile(s.Reason, s.Code) != "" {
		return failure.Advise(fmt.Errorf("%s: the release has no decided files: %s", t.Given, words.Plain(s.Reason)),
			"name that file or its withdrawn release; if the withdrawal is lifted already, use submit --again")
	}
	lost, err := FetchLost(ctx, conn, t.Digest)
	if err != nil {
		return err
	}
	lost.Names = slices.DeleteFunc(lost.Names, func(n attest.LostName) bool { return n.SHA256 != t.Digest })
	err = fmt.Errorf("%s: no withdrawal covers it", t.Given)
	if len(lost.Names) == 0 {
		return failure.Advise(err, "there is nothing to lift: it may be signed in a new release")
	}
	for _, n := range lost.Names {
		err = failure.Advise(err, "to free its name %s: %s", n.Name, c.Invocation.Here("withdraw", "lift", n.ID().String()))
	}
	return err
}

// FetchLost queries the coordinator for the lost names and withdrawals that concern digest.
// The result is empty if digest is zero.
func FetchLost(ctx context.Context, conn *bus.Conn, digest attest.Digest) (attest.Lost, error) {
	if digest.IsZero() {
		return attest.Lost{}, nil
	}
	return conn.LostAbout(ctx, digest)
}
