package verify

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// maxSignatureFile bounds a detached signature, in bytes. An armored one has a few thousand.
const maxSignatureFile = 1 << 20

// Options are the optional inputs of [Files]. Name and Signature make sense only for a
// single file.
type Options struct {
	// Name is the name that the evidence has for the file, in case the file was renamed. If
	// it is empty, the file's own name is used.
	Name string
	// Signature is the path of a detached signature, which must equal the signature in the
	// evidence.
	Signature string
	Approvals Approvals
	Expected  Expected
}

// Files verifies the evidence at bundlePath, and then checks each file against it. It
// returns one result per file, or a single result if the evidence does not verify.
func Files(files []string, bundlePath string, trust evidence.Trust, o Options) []Result {
	e, err := Open(bundlePath, trust)
	if err != nil {
		return []Result{unverified(adviseOnEvidence(err, "file"))}
	}
	results := make([]Result, len(files))
	for i, file := range files {
		r := e.result
		r.Steps = slices.Clone(r.Steps)
		r.Caveats = slices.Clone(r.Caveats)
		r.sharedSteps = len(r.Steps)
		r.sharedCaveats = len(r.Caveats)
		r.finalize(adviseOnFile(e.check(&r, file, o)))
		results[i] = r
	}
	return results
}

// unverified returns the failed Result for err, for use when there is no valid evidence.
func unverified(err error) Result {
	r := Result{Caveats: []string{Unwitnessed}}
	r.finalize(err)
	return r
}

// Evidence is verified evidence of a release, a repository index or an approval.
type Evidence struct {
	Policies     []*attest.Envelope   // oldest first; those older than the trusted policy may be unverified
	Certificates [][]byte             // OpenPGP certificates, binary
	Signatures   []evidence.Signature // set only for a release

	result Result // the part of the result that all files share
	// check verifies one file against the evidence, and records the steps in r.
	check func(r *Result, file string, o Options) error
}

// Open reads and verifies evidence of any kind.
func Open(path string, trust evidence.Trust) (*Evidence, error) {
	data, err := ReadEvidence(path)
	if err != nil {
		return nil, err
	}
	switch {
	case evidence.IsApproved(data):
		return openApproved(path, data, trust)
	case evidence.IsIndex(data):
		return openIndex(path, data, trust)
	}
	return openRelease(path, data, trust)
}

// checkDetached reads the detached signature at path, passes its binary form to compare,
// and records a step if compare succeeds. It does nothing if path is empty.
func (r *Result) checkDetached(path string, compare func(signature []byte) error) error {
	if path == "" {
		return nil
	}
	data, err := userfile.ReadDecoded(path, maxSignatureFile)
	if err != nil {
		return err
	}
	if data, err = openpgp.ReadSignature(data); err != nil {
		return fmt.Errorf("%w: detached signature: %w", evidence.ErrNotVerified, err)
	}
	if err := compare(data); err != nil {
		return err
	}
	r.stepf("detached signature", "%s equals the signature in the evidence", filepath.Base(path))
	return nil
}
