package rebuilder

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// depositTimeout limits how long a permanent agent, one that runs with [Agent.Run], waits
// for the response to a deposit.
const depositTimeout = 10 * time.Second

// depositFunc makes a deposit, and returns what the coordinator has stored for the release.
// If d has no statement, it only looks that up.
//
// A rebuilder may run as several agents (processes), but must make only one final statement
// about a release: its vote, or its report that the build failed or timed out. So an agent
// deposits an encrypted copy at the coordinator before it publishes the statement, and the
// first deposit wins.
type depositFunc func(d bus.Deposit) (bus.Deposited, error)

// errAnswered means that this agent publishes nothing about a release, because the coordinator already has the
// rebuilder's final statement.
var errAnswered = errors.New("another process of this rebuilder has answered")

// faultError is a fault of this machine that prevented the final statement about a release.
type faultError struct{ report backend.Report }

func (e *faultError) Error() string { return e.report.Err.Error() }

// depositor returns the function with which a permanent agent makes deposits.
//
// If the coordinator accepts no deposit for the release ([bus.KindNotFound]), the function
// treats the agent's own statement as the first, so that the agent publishes it. A
// coordinator that does not know the release responds with a signed rejection. Other errors
// are returned.
func (a *Agent) depositor(ctx context.Context, timeout time.Duration) depositFunc {
	return func(d bus.Deposit) (bus.Deposited, error) {
		// An agent that is stopping must still deliver its result.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		stored, err := a.Bus.Deposit(ctx, a.Name, d)
		if bus.KindOf(err) == bus.KindNotFound {
			a.Log.DebugContext(ctx, "the coordinator stores no deposit for this release", slog.Any("release", d.Release), slog.Any("reason", err))
			return bus.Deposited{Sealed: d.Sealed}, nil
		}
		return stored, err
	}
}

// signAndDeposit signs a build's result, deposits it, and stores the rebuilder's final
// statement in the spool, the agent's directory of state. The caller publishes it. If an
// earlier deposit exists, own is false, and [Agent.adoptDeposit] handles that deposit
// instead. If the key in ssh-agent is unavailable, signAndDeposit waits for it until
// deadline.
func (a *Agent) signAndDeposit(ctx context.Context, j *job, res result, deadline time.Time, deposit depositFunc) (own bool, err error) {
	var v bus.EncodedVote
	var sealed []byte
	err = a.withKey(ctx, j, deadline, func() (err error) {
		v, err = a.signResult(j, res)
		if err != nil {
			return err
		}
		sealed, err = sealDeposit(a.Key, j.id, v)
		return err
	})
	if err != nil {
		return false, a.statementFault(ctx, j, err)
	}
	// Until the deposit succeeds, the statement exists only in memory, so the agent cannot publish it by
	// mistake.
	stored, err := deposit(bus.Deposit{Release: j.id, Sealed: sealed})
	if err != nil {
		return false, fmt.Errorf("depositing the statement: %w", err)
	}
	// The coordinator returns the first deposit. If that is not this one, it takes
	// precedence.
	if !bytes.Equal(stored.Sealed, sealed) {
		return false, a.adoptDeposit(j, stored)
	}
	if err := a.Spool.Put(j.id, v); err != nil {
		return false, a.statementFault(ctx, j, err)
	}
	a.Spool.markHasStatement(j)
	return true, nil
}

// statementFault logs why a result could not be signed or stored, and returns the reason as a [faultError].
func (a *Agent) statementFault(ctx context.Context, j *job, err error) error {
	a.Log.ErrorContext(ctx, "outcome cannot be signed or stored", slog.Any("release", j.id), slog.Any("reason", err))
	return &faultError{a.faultReport(err)}
}

// hasFinalStatement reports whether the answer to a deposit shows that the rebuilder has already made its
// final statement.
func hasFinalStatement(stored bus.Deposited) bool { return stored.Answered || stored.Sealed != nil }

// adoptDeposit decrypts the statement that was deposited first, and stores it in the spool.
// If the coordinator has already received the published statement, it drops the agent's own
// result instead, and returns errAnswered.
func (a *Agent) adoptDeposit(j *job, stored bus.Deposited) error {
	if stored.Answered {
		if err := a.Spool.dropResult(keptResult{release: j.id, opening: j.opening}); err != nil {
			return err
		}
		return errAnswered
	}
	v, err := openDeposit(a.Key, j.id, stored.Sealed)
	if err != nil {
		return err
	}
	// The deposit can be this agent's own, if the coordinator's answer to it was lost. In that case the
	// outputs in the spool belong to the statement, and must not be removed.
	if a.isSignedResult(j, v) {
		err = a.Spool.Put(j.id, v)
	} else {
		err = a.Spool.adoptStatement(j.id, j.task, v)
	}
	if err != nil {
		return err
	}
	a.Spool.markHasStatement(j)
	return nil
}

// isSignedResult reports whether v is the statement that this agent gets by signing the result that the spool
// has for a job.
func (a *Agent) isSignedResult(j *job, v bus.EncodedVote) bool {
	res, err := a.Spool.result(j.id)
	if err != nil {
		return false
	}
	own, err := a.signResult(j, res)
	return err == nil && own.Statement() == v.Statement()
}

// depositLabel is the message whose signature is the secret from which the keys for a
// rebuilder's deposits are derived. A deposit is an encrypted copy of a statement, which a
// process of the rebuilder stores at the coordinator before it publishes the statement. The
// first deposit for a release wins, so the processes cannot cast two different votes.
//
// The messages that are signed for statements begin with "DSSEv1", so no statement reveals
// this signature.
const depositLabel = "reprosign deposit key v1"

// depositCipher returns the cipher for the deposits of one key about one release. The key's
// signatures are deterministic, so every process with that key derives the same cipher.
func depositCipher(key attest.SigningKey, release attest.Digest) (cipher.AEAD, error) {
	secret, err := key.Sign([]byte(depositLabel))
	if err != nil {
		return nil, err
	}
	const aes256 = 32
	derived, err := hkdf.Key(sha256.New, secret, nil, string(release[:]), aes256)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// sealDeposit encrypts a statement for a deposit. If another deposit wins, nobody must be
// able to use this statement as a second vote.
func sealDeposit(key attest.SigningKey, release attest.Digest, v bus.EncodedVote) ([]byte, error) {
	aead, err := depositCipher(key, release)
	if err != nil {
		return nil, fmt.Errorf("encrypting the statement: %w", err)
	}
	return aead.Seal(nil, nil, v.Data(), nil), nil //nolint:gosec // this cipher chooses a random nonce itself
}

// errForeignDeposit means that a release's deposit cannot be decrypted. The rebuilder then
// makes no statement, because another statement may already have been published.
var errForeignDeposit = errors.New("the coordinator has a deposit that this attestation key did not make for this release; " +
	"tell the admins, since the database is damaged or somebody else has this rebuilder's nkey")

// openDeposit returns the statement that [sealDeposit] encrypted for this key and release.
func openDeposit(key attest.SigningKey, release attest.Digest, sealed []byte) (bus.EncodedVote, error) {
	aead, err := depositCipher(key, release)
	if err != nil {
		return bus.EncodedVote{}, fmt.Errorf("decrypting the deposit: %w", err)
	}
	data, err := aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return bus.EncodedVote{}, errForeignDeposit
	}
	v, err := bus.DecodeVote(data)
	if err != nil {
		return bus.EncodedVote{}, fmt.Errorf("reading the deposit: %w", err)
	}
	return bus.EncodeVote(v)
}
