package query

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/bus"
)

// RevocationWarnings returns a warning for each OpenPGP certificate that has signed d and
// whose revocation invalidates these signatures. Evidence contains no revocations, so it
// queries the coordinator. If the query fails, it returns a warning about that.
func RevocationWarnings(ctx context.Context, conn *bus.Conn, d *Release) (warnings []string) {
	if !slices.ContainsFunc(d.Artifacts, func(a Artifact) bool { return len(a.Signatures) > 0 }) {
		return nil
	}
	const unknown = "cannot tell whether a key that signed this release is revoked: %v"
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: d.Release, Revoked: true})
	if err != nil {
		return []string{fmt.Sprintf(unknown, err)}
	}
	revoked := map[string]openpgp.Revocation{}
	for _, data := range reply.Revoked {
		certificate, err := openpgp.ParsePublished(data)
		if err != nil {
			warnings = append(warnings, fmt.Sprintf(unknown, err))
			continue
		}
		revocation, isRevoked := certificate.Revocation()
		if isRevoked && !revocation.Reason.KeepsEarlier() {
			revoked[certificate.Certificate().Fingerprint()] = revocation
		}
	}
	advice := adviceAfterRevocation(d, revoked)
	for _, fingerprint := range slices.Sorted(maps.Keys(revoked)) {
		r := revoked[fingerprint]
		warnings = append(warnings, fmt.Sprintf("certificate %s has signed %s and is revoked (%v, %s), %s",
			fingerprint, d.Title(), r.Reason, r.Created.UTC().Format(time.DateOnly), advice))
	}
	return warnings
}

// adviceAfterRevocation returns the end of the warning. It tells the publisher to get the
// files signed again, unless each signed file also has a signature by an OpenPGP key that
// is not in revoked. An X.509 signature for Secure Boot is no substitute.
func adviceAfterRevocation(d *Release, revoked map[string]openpgp.Revocation) string {
	isValid := func(s Signature) bool {
		_, isRevoked := revoked[s.Fingerprint]
		return !isRevoked && !attest.IsX509(s.Fingerprint)
	}
	for _, a := range d.Artifacts {
		if len(a.Signatures) > 0 && !slices.ContainsFunc(a.Signatures, isValid) {
			return "so do not publish its signatures: users who have the revocation refuse them; " +
				"when the policy names the next key in its place, run reprosign submit --again for this source, and fetch into an empty directory " +
				"(docs/operate/stolen-key.md#an-openpgp-signing-key)"
		}
	}
	return "but another key has signed the same files; fetch writes the other key's signatures if the policy no longer lists the revoked certificate"
}
