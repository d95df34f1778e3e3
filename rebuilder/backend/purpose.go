package backend

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/lookalike"
)

// checkPurpose returns a build failure if a client could mistake a signature over the
// output f for the signature of something else, such as a repository index or a Git tag.
// The signer sees only digests, so rebuilders must make this check.
func checkPurpose(ctx context.Context, f io.ReaderAt, size int64, name string) error {
	err := lookalike.Check(ctx, f, size)
	refusal, refused := errors.AsType[*lookalike.Error](err)
	if !refused {
		return err
	}
	return &Failure{Outcome: attest.BuildFailed, Err: &explained{fmt.Errorf("output %q: %w", name, err), map[string]string{
		attest.EnvironmentCause:     string(attest.CauseLookalike),
		attest.EnvironmentRequested: "files whose signatures serve no other purpose",
		attest.EnvironmentFound:     name + ": " + refusal.Reason,
		attest.EnvironmentRemedy:    "ask the publisher to " + refusal.Remedy,
	}}}
}
