package ledger

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// The reasons why the ledger, the signer's verified copy of the log, halts. While it is
// halted, the signer neither decides nor signs.
var (
	// ErrForked means that the log's key signed two histories, or that the served entries
	// do not match the signed history. The halt lasts until a person removes the file that
	// records the fork.
	ErrForked = translog.ErrForked
	// ErrShrunk means that the published log lacks entries or a policy that the ledger has
	// seen before: the log's database was restored, or the log is dishonest.
	ErrShrunk = errors.New("log has become shorter")
	// ErrMissingBody means that the reader does not serve an entry, or the envelope that an
	// entry names.
	ErrMissingBody = translog.ErrMissingBody
	// ErrOldPolicy means that the log has entries under a policy that is older than all
	// known policies.
	ErrOldPolicy = translog.ErrOldPolicy
	// ErrNextLog means that the admins replaced the log, for example after restoring a
	// backup, and that the next log lacks entries which were verified before. The halt
	// lasts until [Config].NextLog names that log.
	ErrNextLog = errors.New("the log has ended")
	// ErrUnreadablePolicy means that the admins signed a policy that this program cannot
	// read. The halt lasts until a newer version of the program is installed. If the log
	// does not contain that policy, pinning a newer policy can end it too.
	ErrUnreadablePolicy = policy.ErrUnreadable
	// ErrUnwitnessed means that fewer witnesses than the policy requires have cosigned the
	// newest checkpoint.
	ErrUnwitnessed = errors.New("checkpoint lacks cosignatures of the policy's witnesses")
	// ErrBadCheckpoint means that the newest checkpoint is not signed by the log's key.
	ErrBadCheckpoint = errors.New("checkpoint is not the log's")
)

// The names of the ledger's file, and of the file that records a fork.
const (
	logName    = "log.jsonl"
	forkedName = "forked.txt"
)

// withAdvice adds the operator's next step to an error about the pinned policy, the one
// that the signer is configured to trust. It returns other errors, and nil, unchanged.
func withAdvice(err error) error {
	switch {
	case errors.Is(err, policy.ErrOtherChain):
		return fmt.Errorf("the pinned policy does not fit the log: %w; pin a policy of this installation that is in its log, and keep the signer's state", err)
	case errors.Is(err, translog.ErrPinNotLogged):
		return fmt.Errorf("%w; after a restore, the signer only waits until the witnesses cosign the next log; otherwise have the admins submit it and those before it, or pin a policy that is in the log", err)
	case errors.Is(err, ErrOldPolicy):
		return fmt.Errorf("%w; pin the trust.json that reprosign trust export writes, or the log's first policy", err)
	}
	return err
}

// recordFork writes the two checkpoints that prove a fork to a file. While that file exists,
// [Open] returns a halted ledger.
func (l *Ledger) recordFork(cause error, note []byte) error {
	verified := l.note
	// While the ledger reads the log again from the start, l.awaited holds the larger
	// checkpoint that it had verified before.
	if l.awaited.reached.Size > l.follower.Confirmed().Size {
		verified = l.awaited.Checkpoint
	}
	text := fmt.Sprintf(`This signer has stopped: %v.

It decides and signs nothing until a person has found out why and removed this
file; docs/operate/troubleshooting.md, "The signer has halted", says how. Keep a copy: the two
checkpoints below prove to anybody what the log's key signed.

Verified before:

%s
Served since, with other entries behind it:

%s`, cause, verified, note)
	path := filepath.Join(l.directory, forkedName)
	if err := durable.Replace(path, []byte(text), fileMode); err != nil {
		cause = errors.Join(cause, err)
	}
	return fmt.Errorf("%w; see %s", cause, path)
}

// checkForked returns [ErrForked] if an earlier run has recorded a fork.
func checkForked(directory string) error {
	path := filepath.Join(directory, forkedName)
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("%w: read %s, find out why, and remove it", ErrForked, path)
}
