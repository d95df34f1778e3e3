package translog

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// RevocationFact is a verified revocation of an OpenPGP key.
type RevocationFact struct {
	// Certificate is the fingerprint by which a policy names the certificate in the entry.
	Certificate string `json:"certificate"`
	// Key is the fingerprint of the revoked key. If that is a primary key, the revocation also
	// holds for the other certificates with this primary key.
	Key string `json:"key"`
	// Signature is the binary OpenPGP packet.
	Signature []byte `json:"signature"`
}

// readRevocation reads the revocation of an OpenPGP key. The follower accepts it even if no policy names
// the certificate. Otherwise a later policy could add the certificate, and the revoked key would sign.
func (r *entryReader) readRevocation() error {
	statement, err := attest.ParseRevocation(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	if err := r.authenticate(KindRevocation, statement.Coordinator, (*policy.Policy).CoordinatorKey, r.policiesSoFar()...); err != nil {
		return err
	}
	certificate, err := openpgp.ParseCertificate(statement.Certificate)
	if err != nil {
		return problemf("revocation: %w", err)
	}
	key, err := certificate.RevokedKey(statement.Signature)
	if err != nil {
		return problemf("%w", err)
	}
	r.fact.Revocation = &RevocationFact{Certificate: certificate.Fingerprint(), Key: key, Signature: statement.Signature}
	return nil
}

func (x *followerState) learnRevocation(r *RevocationFact) error {
	if r == nil {
		return errInconsistentFact
	}
	x.revocations = append(x.revocations, *r)
	return nil
}

// Revocations returns the revocations in the log, oldest first. The caller must not modify
// their Signature slices.
func (f *Follower) Revocations() []RevocationFact { return slices.Clone(f.state.revocations) }

// Revoked reports whether the log has a revocation whose Certificate or Key equals
// fingerprint.
func (f *Follower) Revoked(fingerprint string) bool {
	return slices.ContainsFunc(f.state.revocations, func(r RevocationFact) bool {
		return r.Certificate == fingerprint || r.Key == fingerprint
	})
}
