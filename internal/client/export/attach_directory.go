package export

import (
	"context"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// AttachAll does [Attach] for each verified file in and below a directory that lacks its signature.
// It leaves all other files alone, also those that [verify.Directory] refuses. With an error, it
// returns the files that were signed before.
func AttachAll(ctx context.Context, dir string, trust evidence.Trust) ([]AttachResult, error) {
	gate, err := verify.Directory(dir, trust, verify.Expected{}, verify.Approvals{})
	if err != nil {
		return nil, err
	}
	var results []AttachResult
	for file, proof := range gate.Unattached(dir) {
		r, err := Attach(ctx, AttachOptions{File: file, Evidence: proof, Trust: trust})
		if err != nil {
			return results, err
		}
		results = append(results, *r)
	}
	return results, nil
}
