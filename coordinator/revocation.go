package coordinator

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/bus"
)

// RevocationStore is what a [Store] also implements to log the revocations of OpenPGP keys.
type RevocationStore interface {
	// LogRevocation stores a verified revocation with its certificate and its
	// log entry. It returns ErrExists if the log has that signature for that certificate already.
	LogRevocation(ctx context.Context, certificate *openpgp.Certificate, signature []byte, entry Entry) error
}

// LogRevocation implements [bus.RevocationAPI].
func (c api) LogRevocation(ctx context.Context, r bus.Revocation) *bus.Error {
	return answer(c.logRevocation(ctx, r))
}

// logRevocation adds a revocation to the log, where every signer reads it. Who has sent the
// revocation does not matter, because only the holder of the primary key can have made it.
func (c *Coordinator) logRevocation(ctx context.Context, r bus.Revocation) error {
	store, ok := c.store.(RevocationStore)
	if !ok {
		return bus.Errorf(bus.KindInvalid, "this coordinator's store logs no revocations")
	}
	certificate, err := openpgp.ParseCertificate(r.Certificate)
	if err != nil {
		return bus.Errorf(bus.KindInvalid, "revocation: %v", err)
	}
	if _, err := certificate.RevokedKey(r.Signature); err != nil {
		return bus.Errorf(bus.KindInvalid, "%v", err)
	}
	sealed, err := attest.Revocation{Coordinator: c.key.Name(), Certificate: certificate.Binary(), Signature: r.Signature}.Seal(c.key)
	if err != nil {
		return err
	}
	logged, err := entry(sealed, c.key.VerifierKey)
	if err != nil {
		return err
	}
	err = store.LogRevocation(ctx, certificate, r.Signature, logged)
	if errors.Is(err, ErrExists) {
		return nil
	}
	if err != nil {
		return err
	}
	c.log.WarnContext(ctx, "revocation logged", slog.String("certificate", certificate.Fingerprint()))
	return nil
}
