package signerd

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
	"github.com/reprosign/reprosign/internal/service/health"
)

const (
	// revocationsPause is the time between two comparisons of the signer's files with the log.
	revocationsPause = time.Second
	// revocationsTimeout bounds the wait for a ledger that is catching up with the log.
	revocationsTimeout = time.Second
)

// revocationCarrier carries revocations between the signer's files and the log, in both directions.
// The log tells the other signers of a revocation. The files keep it if a restore loses its entry,
// and the carrier then has it logged again.
//
// The carrier needs no device, and the signer obeys the log's revocations without the carrier.
type revocationCarrier struct {
	file  settingsFile
	keys  []signingkey.Key // in the last settings that could be read
	state signingkey.State
	read  func(context.Context) ([]translog.RevocationFact, error)
	send  func(context.Context, bus.Revocation) error
	log   *slog.Logger

	lastLogged string // the last error
}

// run returns when ctx ends.
func (c *revocationCarrier) run(ctx context.Context) error {
	for {
		c.report(ctx, c.carry(ctx))
		if err := retry.Sleep(ctx, revocationsPause); err != nil {
			return err
		}
	}
}

// carry compares the files with the log once, and gives each what it lacks.
func (c *revocationCarrier) carry(ctx context.Context) error {
	if s, err := c.file.read(); err == nil {
		c.keys = keyUses(s).OpenPGP
	}
	logged := c.logged(ctx)
	errs := []error{c.keep(logged)}
	for _, r := range unloggedRevocations(c.keys, c.state, logged) {
		if err := c.send(ctx, r.Revocation); err != nil {
			errs = append(errs, fmt.Errorf("sending the revocation of certificate %s to a coordinator: %w; %s", r.fingerprint, err, unloggedAdvice))
		}
	}
	return errors.Join(errs...)
}

// logged returns the revocations in the log, or none while the ledger is busy. The carrier then
// sends all that the files have, and coordinators ignore those that they know.
func (c *revocationCarrier) logged(ctx context.Context) []translog.RevocationFact {
	ctx, cancel := context.WithTimeout(ctx, revocationsTimeout)
	defer cancel()
	logged, _ := c.read(ctx)
	return logged
}

// keep stores those of the log's revocations that are about the signer's certificates.
func (c *revocationCarrier) keep(logged []translog.RevocationFact) error {
	var signatures openpgp.Revocations
	for _, r := range logged {
		signatures = append(signatures, r.Signature)
	}
	return signingkey.KeepRevocations(c.keys, c.state, signatures)
}

// report logs an error once.
func (c *revocationCarrier) report(ctx context.Context, err error) {
	if err == nil {
		c.lastLogged = ""
		return
	}
	if err.Error() != c.lastLogged && ctx.Err() == nil {
		c.log.WarnContext(ctx, "exchanging revocations with the log failed, retrying", slog.Any("reason", err))
		c.lastLogged = err.Error()
	}
}

// unloggedRevocation is a revocation that the signer's files have and the log lacks.
type unloggedRevocation struct {
	bus.Revocation

	fingerprint string // of the certificate
}

const unloggedAdvice = "the signer sends it until a coordinator of this version has logged it; " +
	"meanwhile, replace the certificate's file on each other signer with the revoked certificate, or stop those signers"

func unloggedRevocations(keys []signingkey.Key, state signingkey.State, logged []translog.RevocationFact) []unloggedRevocation {
	signatures := signingkey.Revocations(keys, state)
	if len(signatures) == 0 {
		return nil
	}
	var unlogged []unloggedRevocation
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
			unlogged = append(unlogged, unloggedRevocation{bus.Revocation{Certificate: c.Certificate().Binary(), Signature: signature}, c.Fingerprint()})
		}
	}
	return unlogged
}

// examineRevocations reports each revocation that the other signers cannot know yet. It goes by the
// signer's copy of the log, so it answers also while no coordinator is reachable.
func (e *examiner) examineRevocations(ctx context.Context, keys []signingkey.Key) []health.Finding {
	logged, err := e.logCopy.Revocations(ctx)
	if err != nil {
		return nil // examineLog reports a ledger that does not answer.
	}
	var findings []health.Finding
	for _, r := range unloggedRevocations(keys, signingkey.State(e.settings.State), logged) {
		findings = append(findings, health.Finding{
			Level: health.Problem, Topic: health.Certificate, Name: "revocation of " + r.fingerprint, Advice: unloggedAdvice,
			Text: "the revocation of certificate " + r.fingerprint + " is not in the log yet, so other signers may still sign with its key",
		})
	}
	return findings
}
