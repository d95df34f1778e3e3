package logkey

import (
	"context"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// SeenBy asks the witness at an address for the last checkpoint of a policy's log that it has
// cosigned. Only the log's signature is verified.
func SeenBy(ctx context.Context, p *policy.Version, address string) (translog.Checkpoint, error) {
	signed, err := readSeen(ctx, p.Log.Origin, address)
	if err != nil {
		return translog.Checkpoint{}, err
	}
	return translog.OpenCheckpoint(signed, p.Log.Key)
}
