package ledger

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// discardOldForm empties the file of the ledger, the signer's copy of the log, if its
// format version is below oldestKeptForm, because what it records about the log's entries
// may be incomplete or wrong for this program. It first stores the file's newest
// checkpoint, so that a coordinator cannot serve a shorter or different log when the ledger
// reads the log again.
func (l *Ledger) discardOldForm() error {
	form, err := l.file.form()
	if err != nil {
		return err
	}
	if form == 0 || form >= oldestKeptForm {
		return nil
	}
	_, last, err := l.file.lastProof()
	if err != nil {
		return err
	}
	if last != nil {
		if err := l.awaitProof(last); err != nil {
			return fmt.Errorf("its newest checkpoint: %w", err)
		}
	}
	l.log.Info("the ledger has an older format, reading the log again", slog.Int("form", form), slog.Int64("verified_before", l.awaited.reached.Size))
	return l.file.empty()
}

// awaitProof calls [Ledger.awaitAgain] for the checkpoint in data, a [proof] line of the
// file.
func (l *Ledger) awaitProof(data []byte) error {
	var proofLine line
	if err := json.Unmarshal(data, &proofLine); err != nil {
		return err
	}
	return l.awaitAgain(proofLine.Proof.Checkpoint)
}

// awaitAgain records that the ledger must provide no view of the log until the log has
// again reached note, a signed checkpoint.
func (l *Ledger) awaitAgain(note []byte) error {
	reached, err := translog.ReadForeign(note)
	if err != nil {
		return err
	}
	if reached.Size <= l.awaited.reached.Size {
		return nil // an earlier run began to read the log again, and awaits at least as much
	}
	next := l.awaited
	next.Checkpoint = note
	next.reached = reached
	return l.storeAwaited(next)
}

// form returns the format version in the file's first line, or zero if that line is
// missing, incomplete or not valid JSON.
func (c *file) form() (int, error) {
	if _, err := c.f.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	data, err := durable.ReadLine(bufio.NewReader(c.f), maxLine)
	if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	var first struct {
		Head struct {
			Form int `json:"form"`
		} `json:"head"`
	}
	if json.Unmarshal(data, &first) != nil {
		return 0, nil //nolint:nilerr // reading the file says what is wrong
	}
	return first.Head.Form, nil
}

// awaitedName is the file that stores [awaited]. It belongs to the ledger's file: if the
// operator removes the ledger's file, [Open] removes this file too.
const awaitedName = "awaited.json"

// awaited records state that the ledger (the signer's copy of the log) has seen in the log,
// but that the ledger's file does not hold. The ledger provides no view of the log until
// the log shows that state again. Otherwise a coordinator could make the signer forget it
// by withholding it.
type awaited struct {
	// Checkpoint is the newest checkpoint of a file that the ledger has emptied. The log must continue it.
	Checkpoint []byte `json:"checkpoint,omitzero"`
	// Policy is a policy that the admins signed, and that this program or an earlier
	// version could not read.
	Policy *attest.Envelope `json:"policy,omitzero"`
	// Serial is the serial of the policy with which the admins replaced the old log by a
	// new one. The log must reach that policy.
	Serial uint64 `json:"serial,omitzero"`

	reached translog.Checkpoint // Checkpoint, parsed
}

// loadAwaited loads l.awaited from awaited.json. If the ledger's file did not exist
// (hasLedgerFile is false), it deletes awaited.json instead.
func (l *Ledger) loadAwaited(hasLedgerFile bool) error {
	path := filepath.Join(l.directory, awaitedName)
	if !hasLedgerFile {
		return l.clearAwaited()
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

// storeAwaited sets l.awaited to a, in memory and on disk.
func (l *Ledger) storeAwaited(a awaited) error {
	data, err := json.Marshal(a, json.Deterministic(true))
	if err != nil {
		return err
	}
	l.awaited = a
	return durable.Replace(filepath.Join(l.directory, awaitedName), data, fileMode)
}

// clearAwaited resets l.awaited and removes its file. A crash may undo the removal. That is
// safe, because the ledger then only awaits the same state again.
func (l *Ledger) clearAwaited() error {
	l.awaited = awaited{}
	err := os.Remove(filepath.Join(l.directory, awaitedName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// checkAwaited returns an error if the log lacks something in l.awaited, or has not reached
// the pinned policy (the one that the operator trusts). [Ledger.checkAwaitedPolicy] can
// waive the awaited policy. Once nothing more is awaited, checkAwaited clears l.awaited.
// The caller must have read the log to its end.
func (l *Ledger) checkAwaited() error {
	a := l.awaited
	// Nothing is awaited. Pending returns an error until the log has reached the pinned
	// policy.
	if a.Checkpoint == nil && a.Policy == nil && a.Serial == 0 {
		return l.follower.Pending()
	}
	if err := l.checkAwaitedPolicy(a.Policy); err != nil {
		return err
	}
	if l.follower.InForce().Serial < a.Serial {
		return fmt.Errorf("%w: it does not show policy %d, with which the next log began", ErrShrunk, a.Serial)
	}
	if l.follower.Confirmed().Size < a.reached.Size {
		return fmt.Errorf("%w: %d entries are read again, %d were verified before", ErrShrunk, l.follower.Confirmed().Size, a.reached.Size)
	}
	if err := l.markBrokenOn(l.clearAwaited()); err != nil {
		return err
	}
	return l.follower.Pending()
}

// checkAwaitedPolicy checks e, a policy that was once unreadable. It returns an error in
// two cases:
//
//   - This program cannot read e either.
//   - The log lacks e, although e follows from the log's policies.
//
// It returns nil if e is nil, or if the operator has pinned a newer policy.
func (l *Ledger) checkAwaitedPolicy(e *attest.Envelope) error {
	if e == nil {
		return nil
	}
	head, err := policy.ReadHead(e.Payload)
	if err == nil && head.Serial < l.pinned.Serial {
		return nil // the operator has pinned a newer policy
	}
	p, err := policy.Parse(e.Payload)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnreadablePolicy, err)
	}
	chain := policy.ChainOf(l.follower.Policies()...)
	if _, known := chain.ByDigest(e.Digest()); known {
		return nil
	}
	// The log lacks e. Check returns nil or ErrStale if e is properly signed, and is
	// newer or older than the log's newest policy.
	err = chain.Check(e)
	if err == nil || errors.Is(err, policy.ErrStale) {
		return fmt.Errorf("%w: it does not show policy %d any more, which its admins signed", ErrShrunk, p.Serial)
	}
	// The policy does not follow from the log's policies, so it was never in force.
	return nil
}
