package publisher

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
)

// NewestTrust is the trust file that users get today, with the newest policy. It determines
// which signatures, and which inclusion proofs from the log, users need. The publisher's
// own trust file is unsuitable for that, because it often dates from the day of the
// installation.
type NewestTrust struct {
	client *Client
	trust  evidence.Trust
	chain  *policy.Chain
}

// NewestTrust downloads the coordinator's policies, and verifies their chain from c.Trust.
// If that fails, it warns and falls back to c.Trust.
func (c *Client) NewestTrust(ctx context.Context) (*NewestTrust, error) {
	trust, err := c.FollowPolicies(ctx)
	if err != nil {
		c.Progress.Warnf("the files may not verify with the newest keys and trust file, because the newest policy is unavailable: %v", err)
		trust = c.Trust
	}
	chain, err := trust.Chain()
	if err != nil {
		return nil, err
	}
	return &NewestTrust{client: c, trust: trust, chain: chain}, nil
}

// FollowPolicies downloads the coordinator's policies, and returns c.Trust advanced to the
// newest policy.
func (c *Client) FollowPolicies(ctx context.Context) (evidence.Trust, error) {
	reply, err := c.Conn.Policies(ctx, bus.PolicyRequest{})
	if err != nil {
		return evidence.Trust{}, err
	}
	// Leave out the witnesses that the publisher has chosen for itself, because users do
	// not have them.
	return verify.Follow(evidence.Trust{Policy: c.Trust.Policy, History: c.Trust.History}, reply.Policies)
}

// Policy returns the newest policy.
func (n *NewestTrust) Policy() *policy.Version { return n.chain.Newest() }

// Preferred returns the fingerprints of the certificates whose signatures are written
// beside the files of r's release, best first.
func (n *NewestTrust) Preferred(r *evidence.Report) []string {
	return export.PreferredIn(n.chain, r)
}

// AddProof returns the evidence data, which must verify with Client.Trust. If the newest
// trust file requires it, AddProof adds a proof that the decision was logged before its
// policy ended.
//
// If no proof can help, as after a key theft, it sends a warning that names subject, and
// returns data unchanged. That is not an error, because only the caller's own trust file
// decides whether evidence is accepted.
func (n *NewestTrust) AddProof(ctx context.Context, subject string, data []byte) ([]byte, error) {
	c := n.client
	proven, err := c.Prover(c.Deadline).WithProof(ctx, data, n.checkWithBothTrusts)
	if errors.Is(err, evidence.ErrNotVerified) {
		c.Progress.Warnf("users with the newest trust file cannot verify %s, so ask the admins before you publish it: %v", subject, err)
		return data, nil
	}
	if err != nil {
		return nil, AdviseRetry(fmt.Errorf("getting the proof for %s: %w", subject, err))
	}
	return proven, nil
}

func (n *NewestTrust) checkWithBothTrusts(data []byte) error {
	f, err := evidencefile.Parse(data)
	if err != nil {
		return err
	}
	if err := f.VerifyInTime(n.trust); err != nil {
		return err
	}
	return f.VerifyInTime(n.client.Trust)
}
