package policy

import "fmt"

// Parties create their keys where they use them, and they join an installation that exists. So its
// first policies may have no signer, whose device creates the certificates, and no rebuilder.

// incomplete reports whether signers or rebuilders are still to join.
func (p *Policy) incomplete() bool { return len(p.Signers) == 0 || len(p.Rebuilders) == 0 }

// minParties returns how many signers, and how many rebuilders, the policy needs.
func (p *Policy) minParties() int {
	if p.Insecure {
		return 0
	}
	return 1
}

// minCertificates returns how many certificates the files of a suite need, and each index.
func (p *Policy) minCertificates() int { return min(1, len(p.Signers)) }

// checkHasSigner refuses a request that nobody could decide.
func (p *Policy) checkHasSigner() error {
	if len(p.Signers) == 0 {
		return fmt.Errorf("policy %d has no signer yet; one joins with reprosign join --role signer, and the admins add it with reprosign policy edit --add", p.Serial)
	}
	return nil
}
