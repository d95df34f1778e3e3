package publisher

import (
	"context"
	"errors"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
)

// WithProof calls check, which verifies evidence against Client.Trust. If the evidence is of an
// older policy and needs a proof, it gets that from the coordinator and calls check again. It
// returns the evidence that was accepted.
func (c *Client) WithProof(ctx context.Context, data []byte, check func(data []byte) error) ([]byte, error) {
	unproven := check(data)
	if !errors.Is(unproven, evidence.ErrNeedsProof) {
		return data, verify.Explain(unproven)
	}
	f, err := evidencefile.Parse(data)
	if err != nil {
		return nil, failure.New(failure.Unverified, err)
	}
	// The newest policy may have been submitted a moment ago.
	const unpublished = "the log has no published checkpoint under the policy of the trust file yet"
	err = c.poll(ctx, func() (string, error) {
		encoded, err := c.Conn.Proof(ctx, f.LogIndex)
		if bus.KindOf(err) == bus.KindNotFound {
			return unpublished, nil
		}
		if err != nil {
			return "", err
		}
		proof, err := evidencefile.ParseProof(encoded)
		if err == nil {
			data, err = f.SetProof(proof)
		}
		if err != nil {
			return "", failure.New(failure.Unverified, err)
		}
		if err = check(data); errors.Is(err, evidence.ErrNeedsProof) && c.Trust.Witnesses.IsZero() {
			return unpublished, nil
		}
		return "", verify.Explain(err)
	})
	return data, err
}
