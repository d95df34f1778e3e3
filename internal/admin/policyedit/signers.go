package policyedit

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// addSignerCertificates adds the certificates in a signer's join request r to the first
// suite. A request has certificates if the signer has created the signing keys itself. The
// function does nothing if p already has one of them. Otherwise it fails if the suite
// already has a certificate for signing artifacts.
func addSignerCertificates(p *policy.Policy, r policydiff.JoinRequest) error {
	s := &p.Suites[0]
	known := func(c policy.Certificate) bool { return Uses(p, c.Fingerprint) > 0 }
	switch {
	case len(r.Certificates) == 0 || slices.ContainsFunc(r.Certificates, known):
	case signsFiles(s):
		return failure.Advise(failure.Usagef("signer %s has created other signing keys than suite %s has", r.Key.Name(), s.Name),
			"all signers use the same keys; let it join again, with the output of reprosign invite signer --to KEY from a signer that has them")
	default:
		s.Certificates = append(s.Certificates, r.Certificates...)
	}
	return nil
}

func signsFiles(s *policy.Suite) bool {
	return slices.ContainsFunc(s.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseArtifacts })
}

// checkRemainingParties rejects a change that removes the last signer or the last
// rebuilder. An insecure policy may have none, but only so that a new installation can
// exist before the first ones join. The function also rejects a change that adds the first
// signer and leaves the first suite without a signing key.
func checkRemainingParties(before, after *policy.Policy) error {
	const advice = "nothing was written; add its successor in the same command, with --add"
	switch {
	case len(before.Signers) > 0 && len(after.Signers) == 0:
		return failure.Advise(failure.Usagef("the changed policy is not valid: it has lost its last signer"), advice)
	case len(before.Rebuilders) > 0 && len(after.Rebuilders) == 0:
		return failure.Advise(failure.Usagef("the changed policy is not valid: it has lost its last rebuilder"), advice)
	case len(before.Signers) == 0 && len(after.Signers) > 0 && len(after.Suites) > 0 && !signsFiles(&after.Suites[0]):
		return failure.Advise(failure.Usagef("suite %s has no signing key yet", after.Suites[0].Name),
			"nothing was written; also pass --add with the request of the first signer, which names the keys")
	}
	return nil
}
