package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/service/health"
)

// pauseIfRestored pauses the unfinished releases if v is the policy that a restore has
// created. Call it before v is stored. The new policy would open these releases again, and
// the backup does not show which of them were withdrawn later.
func (c *Coordinator) pauseIfRestored(ctx context.Context, v *policy.Version) error {
	// reprosign restore names the next log by putting the policy's serial and a dot in
	// front of the origin, the log's name. The first policy of an installation has no
	// predecessor, and cannot come from a restore.
	if !strings.HasPrefix(v.Log.Origin, fmt.Sprintf("%d.", v.Serial)) || v.Previous.IsZero() {
		return nil
	}
	return c.store.Pause(ctx, v.Serial)
}

// examinePaused reports the releases that a restore has paused until an admin resumes them.
func (e *Examiner) examinePaused(ctx context.Context) ([]health.Finding, error) {
	n, err := e.config.Store.Paused(ctx)
	if err != nil || n == 0 {
		return nil, err
	}
	return []health.Finding{{
		Level: health.Warning, Topic: health.Releases, Name: "paused",
		Text:   "a restore has paused " + words.Count(n, "unfinished release") + ", because withdrawals may be lost",
		Advice: "start all signers and repeat the lost withdrawals; then an admin runs `reprosign restore --resume` on the coordinator",
	}}, nil
}

// LogLost logs the lost names and withdrawals that a restore has found, unless they are
// already logged. Call it between [Coordinator.Prepare] and [Coordinator.Run], so that the
// next log begins with them.
func (c *Coordinator) LogLost(ctx context.Context, lost attest.Lost) error {
	for page := range lostnames.Pages(lost) {
		if err := c.retryWhileUnavailable(ctx, "what a restore has lost", func(ctx context.Context) error { return c.logLost(ctx, page) }); err != nil {
			return err
		}
	}
	return nil
}

// ReportLost implements [bus.LostAPI].
func (c api) ReportLost(ctx context.Context, signer string, lost attest.Lost) *bus.Error {
	if _, err := c.trust.Newest().SignerKey(signer); err != nil {
		return toBusError(err)
	}
	return toBusError(c.logLost(ctx, lost))
}

// LostAbout implements [bus.LostAPI].
func (c api) LostAbout(ctx context.Context, subject, after attest.Digest) (attest.Lost, *bus.Error) {
	lost, err := c.store.LostAbout(ctx, subject, after)
	return lost, toBusError(err)
}

// lostWithdrawalError returns an error that names the author and reason of a lost
// withdrawal that covers the file with the given digest. If there is none, it returns
// [ErrNotFound]. It never returns nil.
func (c *Coordinator) lostWithdrawalError(ctx context.Context, sha256 attest.Digest) error {
	for after := (attest.Digest{}); ; {
		page, err := c.store.LostAbout(ctx, sha256, after)
		if err != nil {
			return err
		}
		if page.Len() == 0 {
			return ErrNotFound
		}
		for _, w := range page.Withdrawals {
			if slices.Contains(w.Files, sha256) {
				return bus.Errorf(bus.KindConflict, "the file was withdrawn by %s %s: %s", w.Role, w.By, lostnames.Reason(w))
			}
		}
		// The next page starts after the highest ID of this page.
		ids := page.IDs()
		attest.SortDigests(ids)
		after = ids[len(ids)-1]
	}
}

// logLost logs the items of page that are not logged yet. It first repeats each lost
// withdrawal, and then logs one statement of loss for all items.
func (c *Coordinator) logLost(ctx context.Context, page attest.Lost) error {
	logged, err := c.store.LoggedLost(ctx, page.IDs())
	if err != nil {
		return err
	}
	lost := attest.Lost{
		Names:       slices.DeleteFunc(slices.Clone(page.Names), func(n attest.LostName) bool { return slices.Contains(logged, n.ID()) }),
		Withdrawals: slices.DeleteFunc(slices.Clone(page.Withdrawals), func(w attest.LostWithdrawal) bool { return slices.Contains(logged, w.ID()) }),
	}
	if lost.Len() == 0 {
		return nil
	}
	if err := c.refreshPolicies(ctx); err != nil {
		return err
	}
	for _, w := range lost.Withdrawals {
		if err := c.withdrawAgain(ctx, w.Signed); err != nil {
			return err
		}
	}
	return c.storeLoss(ctx, lost)
}

// storeLoss signs a statement of loss for the items in lost, and stores it with its log
// entry.
func (c *Coordinator) storeLoss(ctx context.Context, lost attest.Lost) error {
	newest := c.trust.Newest()
	key, err := newest.CoordinatorKey(c.key.Name())
	if err != nil || key.Fingerprint() != c.key.Fingerprint() {
		return bus.Errorf(bus.KindDenied, "opening key %s of this coordinator is not in policy %d", c.key.Name(), newest.Serial)
	}
	sealed, err := attest.Loss{Coordinator: c.key.Name(), Lost: lost}.Seal(c.key)
	if err != nil {
		return err
	}
	// Check that the statement parses. If readers of the log rejected it, its items would
	// count as logged but have no effect.
	if _, err := attest.ParseLoss(sealed.Payload); err != nil {
		return err
	}
	logged, err := newLogEntry(sealed, c.key.VerifierKey)
	if err != nil {
		return err
	}
	err = c.store.AddLost(ctx, lost, newest.Serial, logged)
	if errors.Is(err, ErrSuperseded) {
		return bus.Errorf(bus.KindUnavailable, "a policy after policy %d came into force meanwhile", newest.Serial)
	}
	if err != nil {
		return err
	}
	c.log.WarnContext(ctx, "logged what a restore has lost", slog.Int("names", len(lost.Names)), slog.Int("withdrawals", len(lost.Withdrawals)))
	return nil
}

// withdrawAgain logs the lost withdrawal e again, so that status queries and repositories
// see it too. It skips a withdrawal that readers of the log would reject, for example
// because the withdrawn release is lost too. The statement of loss keeps such a withdrawal
// in force.
func (c *Coordinator) withdrawAgain(ctx context.Context, e *attest.Envelope) error {
	w, err := lostnames.OpenWithdrawal(e, c.trust.Since(0))
	if err != nil {
		return nil //nolint:nilerr // nobody has kept the envelope, or the policy of its author is lost
	}
	if w.File.IsZero() {
		err = c.withdrawReleaseAgain(ctx, w, e)
	} else {
		err = c.withdrawFileAgain(ctx, w, e)
	}
	// Skip the withdrawal if its release is lost (ErrNotFound), if it would have no new
	// effect (ErrExists), if the admins have lifted it (ErrTooLate), or if its author may
	// not withdraw the release (KindDenied).
	if errors.Is(err, ErrNotFound) || errors.Is(err, ErrExists) || errors.Is(err, ErrTooLate) || bus.KindOf(err) == bus.KindDenied {
		return nil
	}
	return err
}

func (c *Coordinator) withdrawReleaseAgain(ctx context.Context, w attest.Withdrawal, e *attest.Envelope) error {
	release, err := c.store.Release(ctx, w.Release)
	if err != nil {
		return err
	}
	opening, err := attest.ParseOpening(release.Opening.Payload)
	if err != nil {
		return err
	}
	// The author must be listed in the newest policy, or in the policy of the release.
	authorities := []*policy.Version{c.trust.Newest()}
	if own, known := c.trust.ByDigest(opening.Policy); known {
		authorities = append(authorities, own)
	}
	if _, err := lostnames.OpenWithdrawal(e, authorities); err != nil {
		return denial(err)
	}
	return c.withdrawRelease(ctx, w, e)
}

func (c *Coordinator) withdrawFileAgain(ctx context.Context, w attest.Withdrawal, e *attest.Envelope) error {
	logged, err := c.newRecordEntry(attest.RecordWithdrawal, e)
	if err != nil {
		return err
	}
	return c.store.WithdrawFile(ctx, w, e, logged)
}
