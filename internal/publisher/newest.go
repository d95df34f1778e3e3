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

// NewestTrust is the trust file that users get today. A publisher's own trust file often dates from
// the day of the installation, so it cannot tell which signature and which proof users need.
type NewestTrust struct {
	client *Client
	trust  evidence.Trust
	chain  *policy.Chain
}

// NewestTrust follows the coordinator's policies from Client.Trust. If that fails, it warns, and
// returns the client's own trust.
func (c *Client) NewestTrust(ctx context.Context) (*NewestTrust, error) {
	trust, err := c.followPolicies(ctx)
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

func (c *Client) followPolicies(ctx context.Context) (evidence.Trust, error) {
	reply, err := c.Conn.Policies(ctx, bus.PolicyRequest{})
	if err != nil {
		return evidence.Trust{}, err
	}
	// Users do not have the witnesses that the publisher chose for itself.
	return verify.Follow(evidence.Trust{Policy: c.Trust.Policy, History: c.Trust.History}, reply.Policies)
}

// preferred returns the certificates whose signatures go beside the files of a release.
func (n *NewestTrust) preferred(r *evidence.Report) []string {
	return export.PreferredIn(n.chain, r)
}

// AddProof takes evidence that verifies with Client.Trust, and adds the proof if the newest trust
// file requires it. If no proof can help, as after a theft, it warns about the subject, and returns
// the evidence unchanged: only the caller's own trust file decides whether evidence is accepted.
func (n *NewestTrust) AddProof(ctx context.Context, subject string, data []byte) ([]byte, error) {
	c := n.client
	proven, err := c.prover(c.Deadline).WithProof(ctx, data, n.checkWithBothTrusts)
	coordinatorTooOld := bus.KindOf(err) == bus.KindInvalid
	if coordinatorTooOld || errors.Is(err, evidence.ErrNotVerified) {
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
