package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// awaitedName is the file of what the log has to show again. It belongs to the
// copy of the log: whoever removes that begins without either.
const awaitedName = "awaited.json"

// awaited is what the log has shown and this copy of it does not hold. The
// ledger answers nothing before it has seen that again: else a coordinator could
// have it forgotten by keeping it back.
type awaited struct {
	// Checkpoint was verified by a copy that is read anew, and the log continues it.
	Checkpoint []byte `json:"checkpoint,omitzero"`
	// Policy is one that the admins signed and this program, or the one before it,
	// could not read.
	Policy *attest.Envelope `json:"policy,omitzero"`
	// Serial is that of the policy with which a next log began.
	Serial uint64 `json:"serial,omitzero"`

	reached translog.Checkpoint // the one in Checkpoint
}

// loadAwaited reads what an earlier run left. begun says whether there is a
// copy of the log.
func (l *Ledger) loadAwaited(begun bool) error {
	path := filepath.Join(l.directory, awaitedName)
	if !begun {
		return l.forget()
	}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(data, &l.awaited, json.RejectUnknownMembers(true))
	}
	if err == nil && l.awaited.Checkpoint != nil {
		l.awaited.reached, err = translog.ReadForeign(l.awaited.Checkpoint)
	}
	if err != nil {
		return fmt.Errorf("%s beside it: %w", awaitedName, err)
	}
	return nil
}

// await makes durable what the log has to show.
func (l *Ledger) await(a awaited) error {
	data, err := json.Marshal(a, json.Deterministic(true))
	if err != nil {
		return err
	}
	l.awaited = a
	return durable.Replace(filepath.Join(l.directory, awaitedName), data, fileMode)
}

// forget ends the waiting. If a crash brings the file back, what it asks for is
// in the copy already.
func (l *Ledger) forget() error {
	l.awaited = awaited{}
	if err := os.Remove(filepath.Join(l.directory, awaitedName)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// shown reports what the log, read up to its newest checkpoint, has not shown again.
func (l *Ledger) shown() error {
	a := l.awaited
	if a.Checkpoint == nil && a.Policy == nil && a.Serial == 0 {
		return l.follower.Pending()
	}
	if err := l.policyShown(a.Policy); err != nil {
		return err
	}
	if l.follower.InForce().Serial < a.Serial {
		return fmt.Errorf("%w: it does not show policy %d, with which the next log began", ErrShrunk, a.Serial)
	}
	if l.follower.Confirmed().Size < a.reached.Size {
		return fmt.Errorf("%w: %d entries are read again, %d were verified before", ErrShrunk, l.follower.Confirmed().Size, a.reached.Size)
	}
	return cmp.Or(l.breakOn(l.forget()), l.follower.Pending())
}

// policyShown reports that a policy which could not be read still cannot, or that
// it can and the log keeps it back. A newer pinned one supersedes it, and one that
// proves not to follow from the others was never in force.
func (l *Ledger) policyShown(e *attest.Envelope) error {
	if e == nil {
		return nil
	}
	if head, err := policy.ReadHead(e.Payload); err == nil && head.Serial < l.pinned.Serial {
		return nil
	}
	p, err := policy.Parse(e.Payload)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnreadablePolicy, err)
	}
	chain := policy.ChainOf(l.follower.Policies()...)
	if _, known := chain.ByDigest(e.Digest()); known {
		return nil
	}
	if err := chain.Check(e); err == nil || errors.Is(err, policy.ErrStale) {
		return fmt.Errorf("%w: it does not show policy %d any more, which its admins signed", ErrShrunk, p.Serial)
	}
	return nil
}
