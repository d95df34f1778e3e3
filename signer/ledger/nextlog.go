package ledger

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/format/lostnames"
)

// largestVerified returns the largest checkpoint of the present log that the ledger has
// verified, or zero. While the ledger reads the log again, that is the checkpoint which it
// had reached before.
func (l *Ledger) largestVerified() translog.Checkpoint {
	known := l.follower.Confirmed()
	if known.Size >= l.awaited.reached.Size {
		return known
	}
	return l.awaited.reached
}

// nextLogPolicy detects a next log, which the admins begin under a new origin (name) and
// key, for example after restoring a backup. note is the signed checkpoint that the
// reader serves.
//
// It returns the newest policy that the admins signed, if that policy names the key that
// signed note, and is newer than the policies of the verified log. Otherwise it returns
// nil. It returns an error if it found no such policy, but could not fetch or read all
// policies.
func (l *Ledger) nextLogPolicy(ctx context.Context, note []byte) (*policy.Version, error) {
	ended := l.largestVerified()
	// A next log needs a verified log before it, and a checkpoint with another origin.
	if ended.Size == 0 || note == nil || translog.Origin(note) == ended.Origin {
		return nil, nil
	}
	chains, fetchErr := l.chainsAhead(ctx)
	for _, chain := range chains {
		next := chain.Newest()
		if _, err := translog.OpenCheckpoint(note, next.Log.Key); err != nil {
			continue
		}
		if next.Serial > l.lastPolicyOf(ended.Origin).Serial {
			return next, nil
		}
	}
	return nil, fetchErr
}

// lastPolicyOf returns the last policy that was in force for the log with this origin, or
// the policy in force now if there is none. The two differ if the ledger has read a next
// log's policy before it could compare the checkpoint.
func (l *Ledger) lastPolicyOf(origin string) *policy.Version {
	for _, v := range slices.Backward(l.follower.Policies()) {
		if v.Log.Origin == origin {
			return v
		}
	}
	return l.follower.InForce()
}

// changeLog switches to a next log, although that log lacks entries that the ledger has
// verified. next is the policy that names it. changeLog keeps a copy of the ledger's file
// and restarts the ledger. If the operator has not named the log in [Config].NextLog, it
// halts the ledger with [ErrNextLog] instead.
//
// The admins' signatures are not enough: a policy does not say which entries may be lost,
// so a coordinator could drop withdrawals whenever the log changes.
func (l *Ledger) changeLog(ctx context.Context, next *policy.Version) error {
	ended := l.largestVerified()
	if next.Log.Origin != l.allowedNextLog {
		l.broken = fmt.Errorf("%w: policy %d replaces log %s by %s, which does not continue the %d entries verified here; "+
			"ask the admins whether they restored a backup, and to repeat lost withdrawals; "+
			"then stop the signer and run `reprosign restore --in-place --trust policy.json` with their policy, which sets next_log = %q",
			ErrNextLog, next.Serial, ended.Origin, next.Log.Origin, ended.Size, next.Log.Origin)
		return l.broken
	}
	kept := filepath.Join(l.directory, lostnames.EndedLog(ended.Origin))
	if err := l.markBrokenOn(l.keepCopy(kept)); err != nil {
		return err
	}
	// From now on the ledger refuses every log that lacks this policy, including the ended log.
	if err := l.markBrokenOn(l.storeAwaited(awaited{Policy: l.awaited.Policy, Serial: next.Serial})); err != nil {
		return err
	}
	l.log.WarnContext(ctx, "continuing in the next log, which lacks entries of the ended one",
		slog.String("ended", ended.Origin), slog.Int64("size", ended.Size), slog.String("log", next.Log.Origin), slog.String("copy", kept))
	return l.restart()
}

// keepCopy copies the ledger's file: it may be the only record of the lost entries.
func (l *Ledger) keepCopy(path string) error {
	f, err := os.Open(filepath.Join(l.directory, logName))
	if err != nil {
		return err
	}
	defer f.Close()
	return durable.Copy(path, f, fileMode)
}
