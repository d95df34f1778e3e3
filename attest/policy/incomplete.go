package policy

import "fmt"

// Parties generate their keys on their own machines, and join an installation that already
// exists. The first policies of an installation may therefore have no rebuilder and no
// signer, if they are marked insecure. Without a signer they need no certificates for
// artifacts and indexes either, because the signer's device creates those.

// incomplete reports whether the policy has no signer or no rebuilder yet.
func (p *Policy) incomplete() bool { return len(p.Signers) == 0 || len(p.Rebuilders) == 0 }

// minParties returns the minimum number of signers, which is also the minimum number of
// rebuilders.
func (p *Policy) minParties() int {
	if p.Insecure {
		return 0
	}
	return 1
}

// minCertificates returns the minimum number of certificates for a suite's artifacts, and
// for each index: 1, or 0 while the policy has no signer.
func (p *Policy) minCertificates() int { return min(1, len(p.Signers)) }

// checkHasSigner returns an error if the policy has no signer, because no request could
// then be decided.
func (p *Policy) checkHasSigner() error {
	if len(p.Signers) == 0 {
		return fmt.Errorf("policy %d has no signer yet; one joins with reprosign join --role signer, and the admins add it with reprosign policy edit --add", p.Serial)
	}
	return nil
}
