// Package revocations synchronizes the revocations of OpenPGP keys between a signer's files and the
// log.
package revocations

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

const (
	// pause is the time between two comparisons of the signer's files with the log.
	pause = time.Second
	// ledgerTimeout bounds the wait for a ledger that is catching up with the log.
	ledgerTimeout = time.Second
)

// Ledger is a signer's verified copy of the log. It halts if it cannot safely follow the
// log.
type Ledger interface {
	// Revocations returns the revocations that the ledger has read, even if it has halted.
	Revocations(ctx context.Context) ([]translog.RevocationFact, error)
	// Ready returns an error if the ledger has halted.
	Ready(ctx context.Context) error
}

// Carrier copies revocations between a signer's files and the log, in both directions.
// Through the log, the other signers learn of a revocation. If the coordinators are
// restored from a backup that lacks its log entry, the files preserve the revocation, and
// the carrier submits it to the log again.
//
// The carrier needs no signing device. The signer obeys the log's revocations even without
// the carrier.
type Carrier struct {
	Keys func() []signingkey.Key // returns the keys in the signer's current settings
	// State is the signer's state directory, in which revoked certificates are stored.
	State  signingkey.State
	Ledger Ledger
	// Send asks a coordinator to add a revocation to the log.
	Send func(context.Context, bus.Revocation) error
	Log  *slog.Logger

	lastLogged string // the text of the last logged error
}

// Prepare stores the ledger's revocations in the signer's files. Call it before the ledger
// runs, because the ledger may then switch to a log that lacks them.
func (c *Carrier) Prepare(ctx context.Context) {
	c.logIfNew(ctx, c.storeInFiles(c.Keys(), c.loggedRevocations(ctx)))
}

// Run calls [Carrier.Carry] until ctx ends.
func (c *Carrier) Run(ctx context.Context) error {
	for {
		c.logIfNew(ctx, c.Carry(ctx))
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// Carry synchronizes once: it stores the log's revocations in the files, and sends the
// revocations that the log lacks to a coordinator.
func (c *Carrier) Carry(ctx context.Context) error {
	keys := c.Keys()
	logged := c.loggedRevocations(ctx)
	errs := []error{c.storeInFiles(keys, logged)}
	if c.Ledger.Ready(ctx) != nil {
		// A halted ledger may still hold the old log, which a restore from backup has
		// ended, while other signers follow its successor. So send all revocations.
		logged = nil
	}
	for _, r := range FindUnlogged(keys, c.State, logged) {
		if err := c.Send(ctx, r.Revocation); err != nil {
			errs = append(errs, fmt.Errorf("sending the revocation of certificate %s to a coordinator: %w; %s", r.Fingerprint, err, UnloggedAdvice))
		}
	}
	return errors.Join(errs...)
}

// loggedRevocations returns the revocations in the log, or none while the ledger is busy. The carrier
// then sends every revocation in the files. That does no harm, because coordinators ignore a
// revocation that they already know.
func (c *Carrier) loggedRevocations(ctx context.Context) []translog.RevocationFact {
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	logged, _ := c.Ledger.Revocations(ctx)
	return logged
}

// storeInFiles stores the log's revocations that are about the signer's certificates.
func (c *Carrier) storeInFiles(keys []signingkey.Key, logged []translog.RevocationFact) error {
	var signatures openpgp.Revocations
	for _, r := range logged {
		signatures = append(signatures, r.Signature)
	}
	return signingkey.KeepRevocations(keys, c.State, signatures)
}

// logIfNew logs err as a warning, unless the previous call had the same error or ctx is
// done.
func (c *Carrier) logIfNew(ctx context.Context, err error) {
	if err == nil {
		c.lastLogged = ""
		return
	}
	if err.Error() != c.lastLogged && ctx.Err() == nil {
		c.Log.WarnContext(ctx, "exchanging revocations with the log failed, retrying", slog.Any("reason", err))
		c.lastLogged = err.Error()
	}
}

// Unlogged is a revocation that the signer's files have and the log lacks.
type Unlogged struct {
	bus.Revocation

	Fingerprint string // of the certificate
}

// UnloggedAdvice is the advice to the operator for an [Unlogged] revocation.
const UnloggedAdvice = "the signer sends it until a coordinator of this version has logged it; " +
	"meanwhile, replace the certificate's file on each other signer with the revoked certificate, or stop those signers"

// FindUnlogged returns the revocations in a signer's files that apply to one of its
// certificates and are not in logged.
func FindUnlogged(keys []signingkey.Key, state signingkey.State, logged []translog.RevocationFact) []Unlogged {
	signatures := signingkey.Revocations(keys, state)
	if len(signatures) == 0 {
		return nil
	}
	var unlogged []Unlogged
	for _, c := range signingkey.Certificates(keys, state) {
		for _, signature := range signatures {
			isSame := func(r translog.RevocationFact) bool {
				return r.Certificate == c.Fingerprint() && bytes.Equal(r.Signature, signature)
			}
			if slices.ContainsFunc(logged, isSame) {
				continue
			}
			if _, err := c.Certificate().RevokedKey(signature); err != nil {
				continue // The signature is about another key.
			}
			unlogged = append(unlogged, Unlogged{bus.Revocation{Certificate: c.Certificate().Binary(), Signature: signature}, c.Fingerprint()})
		}
	}
	return unlogged
}
