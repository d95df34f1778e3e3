package bus

import (
	"context"
	"io"

	"github.com/reprosign/reprosign/attest"
)

// This file keeps callers working that do not use ExplainClient yet.

// WantedFiles is that of [ExplainClient].
func (c *Conn) WantedFiles(ctx context.Context, rebuilder string, d []attest.Digest) ([]BuildFile, error) {
	return ExplainClient{c, rebuilder}.WantedFiles(ctx, d)
}

// UploadBuildFile is that of [ExplainClient].
func (c *Conn) UploadBuildFile(ctx context.Context, rebuilder string, f BuildFile, r io.Reader) error {
	return ExplainClient{c, rebuilder}.UploadBuildFile(ctx, f, r)
}

// ClaimComparison is that of [ExplainClient].
func (c *Conn) ClaimComparison(ctx context.Context, rebuilder string) (*Comparison, error) {
	return ExplainClient{c, rebuilder}.ClaimComparison(ctx)
}

// FinishComparison is that of [ExplainClient].
func (c *Conn) FinishComparison(ctx context.Context, rebuilder string, r ComparisonResult) error {
	return ExplainClient{c, rebuilder}.FinishComparison(ctx, r)
}

// Heartbeat is that of [ExplainClient].
func (c *Conn) Heartbeat(ctx context.Context, rebuilder string, w Working) error {
	return ExplainClient{c, rebuilder}.Heartbeat(ctx, w)
}
