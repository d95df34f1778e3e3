package ledger

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/format/lostnames"
)

const (
	// lostPollInterval is the time between two checks for lost names and withdrawals that
	// are not in the log yet.
	lostPollInterval = time.Second
	// lostRetryDelay is the pause after a failed report. Reports fail with an older
	// coordinator, for example.
	lostRetryDelay = 10 * time.Second
)

// lost holds the entries of earlier logs that the present log lacks. When the admins
// restore a backup, they end the log and begin a next log without the newest entries. The
// signer must still honor two things in those entries: the withdrawals, and the names of
// files and tags, each of which stays bound to the content that was signed under it.
//
// The ledger has a copy of an ended log only if the operator has confirmed the next log, so
// a coordinator alone cannot make a decision count as lost.
type lost struct {
	origin    string // of the present log
	decisions map[attest.Digest]bool
	// unlogged are the names and withdrawals that other signers cannot read in the log yet.
	unlogged attest.Lost
}

// Lost reports whether a decision is in the ledger's copy of an ended log, and is not in
// the present log.
func (v View) Lost(decision attest.Digest) bool { return v.lost != nil && v.lost.decisions[decision] }

// CheckLostName is like [translog.Follower.CheckName], but also considers the names in lost
// decisions.
func (v View) CheckLostName(suite, source, name string, sha256 attest.Digest) error {
	// The set can be empty, because the follower knows the lost names; see findLost.
	return lostnames.Set{}.CheckName(v.Follower, suite, source, name, sha256)
}

// CheckLostTag refuses the approval of a Git tag if a lost entry binds the tag's name to
// another text, unless that text has been withdrawn.
func (v View) CheckLostTag(a attest.SigningApproval) error {
	return lostnames.Set{}.CheckTag(v.Follower, a)
}

// findLost sets l.lost by comparing the copies of ended logs with the present log, which
// must have been read to its end. From then on the follower enforces the lost names and
// withdrawals, including those that a restore has recorded in the ledger's directory.
func (l *Ledger) findLost() error {
	present := l.follower.Confirmed()
	if present.Size == 0 {
		return nil
	}
	if l.lost != nil && l.lost.origin == present.Origin {
		return nil // the ledger has compared this log already
	}
	all, err := l.leftByRestore()
	if err != nil {
		return err
	}
	found := &lost{origin: present.Origin, decisions: map[attest.Digest]bool{}}
	// noteIfLost records f if it is a lost decision, and reports whether it is one.
	noteIfLost := func(_ int64, f *translog.Fact) bool {
		if lacksDecision(l.follower, f) {
			found.decisions[f.Statement] = true
		}
		return found.decisions[f.Statement]
	}
	copies, _ := fs.Glob(os.DirFS(l.directory), lostnames.EndedLog("*")) // the pattern is valid
	for _, name := range copies {
		if name == lostnames.EndedLog(present.Origin) {
			// A coordinator that serves a shorter copy of an ended log must not make its entries count as lost.
			continue
		}
		path := filepath.Join(l.directory, name)
		ended, err := lostnames.InEndedLog(path, noteIfLost)
		if err != nil {
			return fmt.Errorf("reading the copy of an ended log: %s: %w; take it from a backup, or move it away, which frees the names and withdrawals that only it has", path, err)
		}
		all = append(all, ended)
	}
	// Keep the lost names and withdrawals that the present log does not record, and make
	// the follower enforce them.
	found.unlogged = l.follower.Lacks(lostnames.Merge(all...))
	l.follower.Recall(found.unlogged)
	l.lost = found
	return nil
}

// leftByRestore returns the lost names and withdrawals that reprosign restore has found in
// evidence, and recorded in the ledger's directory.
func (l *Ledger) leftByRestore() ([]attest.Lost, error) {
	names, err := lostnames.Read(l.directory)
	if err != nil {
		return nil, err
	}
	others, err := lostnames.ReadLost(l.directory)
	if err != nil {
		return nil, err
	}
	return []attest.Lost{{Names: names.All()}, others}, nil
}

// lacksDecision reports whether a fact is a decision that the present log does not have.
func lacksDecision(present *translog.Follower, f *translog.Fact) bool {
	switch {
	case f.Decision != nil:
		r, _ := present.Release(f.Decision.Release)
		return r.Decision == nil || r.Decision.Statement != f.Statement
	case f.Kind == translog.KindIndexDecision:
		_, kept := present.IndexDecision(f.Statement)
		return !kept
	case f.Kind == translog.KindApprovedDecision:
		_, kept := present.ApprovedDecision(f.Statement)
		return !kept
	}
	return false
}

// KeepReportingLost periodically calls report with the lost names and withdrawals that this
// signer knows, until it reads them in the log. It returns nil when ctx is done.
func (l *Ledger) KeepReportingLost(ctx context.Context, report func(context.Context, attest.Lost) error) error {
	for {
		pause := lostPollInterval
		if err := l.reportLost(ctx, report); err != nil && ctx.Err() == nil {
			l.log.WarnContext(ctx, "other signers do not know what a restore has lost; retrying, which requires an upgraded coordinator", slog.Any("reason", err))
			pause = lostRetryDelay
		}
		if retry.Sleep(ctx, pause) != nil {
			return nil //nolint:nilerr // the end of ctx is no failure, as in Run
		}
	}
}

func (l *Ledger) reportLost(ctx context.Context, report func(context.Context, attest.Lost) error) error {
	for page := range lostnames.Pages(l.unlogged(ctx)) {
		if err := report(ctx, page); err != nil {
			return err
		}
	}
	return nil
}

// unlogged returns the lost names and withdrawals that are not in the log yet. It returns
// none if the ledger is broken or has not read the log to its end.
func (l *Ledger) unlogged(ctx context.Context) attest.Lost {
	if l.lock(ctx) != nil {
		return attest.Lost{}
	}
	defer l.unlock()
	if l.lost == nil {
		return attest.Lost{}
	}
	l.lost.unlogged = l.follower.Lacks(l.lost.unlogged)
	return l.lost.unlogged
}
