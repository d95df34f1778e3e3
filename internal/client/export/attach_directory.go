package export

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// AttachAll calls [Attach] for each file in and below dir that [verify.Directory] accepts,
// and whose evidence has a signature to embed that the file still lacks. It skips all other
// files. It calls warn for each accepted rpm package whose evidence has no such signature.
// On an error, it also returns the results for the files signed so far.
func AttachAll(ctx context.Context, dir string, trust evidence.Trust, warn func(string, ...any)) ([]AttachResult, error) {
	verdict, err := verify.Directory(dir, trust, verify.Expected{}, verify.Approvals{})
	if err != nil {
		return nil, err
	}
	for file, report := range verdict.UnsignableRPMs(dir) {
		warn("%s stays unsigned, so dnf and zypper will refuse it: %s", words.Plain(file), SignatureAdvice(attest.DeriveRPMHeader, report))
	}
	var results []AttachResult
	for file, evidenceFile := range verdict.Unattached(dir) {
		r, err := Attach(ctx, AttachOptions{File: file, Evidence: evidenceFile, Trust: trust})
		if err != nil {
			return results, err
		}
		results = append(results, *r)
	}
	return results, nil
}
