package publisher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
)

// VerifyRelease downloads the evidence of the signed release with the given status, and
// verifies it against c.Trust. It also checks the evidence with [checkAllSigned],
// [checkStatus] and [checkTarget]. It returns the report and the encoded bundle.
func (c *Client) VerifyRelease(ctx context.Context, t query.Target, status *bus.ReleaseStatus) (*evidence.Report, []byte, error) {
	reply, err := c.Conn.Status(ctx, bus.StatusRequest{Release: status.Release, Evidence: true})
	if err != nil {
		return nil, nil, err
	}
	if len(reply.Evidence) == 0 {
		return nil, nil, Unverified("the coordinator reports the release as signed, but returned no evidence")
	}
	var bundle *evidence.Bundle
	var report *evidence.Report
	data, err := c.WithProof(ctx, reply.Evidence, func(data []byte) (err error) {
		if bundle, err = evidence.Parse(data); err != nil {
			return failure.New(failure.Unverified, err)
		}
		report, err = evidence.Verify(bundle, c.Trust)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if err := checkAllSigned(report, bundle); err != nil {
		return nil, nil, err
	}
	if err := checkStatus(report, status); err != nil {
		return nil, nil, err
	}
	if err := checkTarget(report, t, status); err != nil {
		return nil, nil, err
	}
	return report, data, nil
}

// Unverified returns an error that wraps [evidence.ErrNotVerified].
func Unverified(format string, args ...any) error {
	return fmt.Errorf("%w: %w", evidence.ErrNotVerified, fmt.Errorf(format, args...))
}

// checkAllSigned returns an error if b has no signature for an artifact of the decision.
// The artifacts that hold a package's relations (its dependencies) are never signed, and
// are exempt.
func checkAllSigned(r *evidence.Report, b *evidence.Bundle) error {
	for _, a := range r.Decision.Artifacts {
		_, d := attest.SplitDerived(a.Name)
		if d != attest.DeriveRelations && !slices.ContainsFunc(b.Signatures, func(s evidence.Signature) bool { return s.Artifact == a.Name }) {
			return Unverified("it has no signature over %q", a.Name)
		}
	}
	return nil
}

// checkStatus returns an error if the coordinator's status s names another release, source,
// policy or other files than the verified evidence r. Callers print these fields of s as
// the description of a verified release.
func checkStatus(r *evidence.Report, s *bus.ReleaseStatus) error {
	request := r.Request
	if r.Release != s.Release || r.Decision.Request != s.Request || request.Suite != s.Suite || request.Source != s.Source ||
		request.Version != s.Version || request.Architecture != s.Architecture || r.Policy.Digest != s.Policy {
		return Unverified("the coordinator's status does not match the evidence, which is about %s %s %s in suite %s",
			request.Source, request.Version, request.Architecture, request.Suite)
	}
	if decided := len(r.Decision.Files()); len(s.Artifacts) != decided {
		return Unverified("the coordinator lists %d artifacts, the decision %d", len(s.Artifacts), decided)
	}
	for _, a := range s.Artifacts {
		if err := r.Covers(a.Artifact); err != nil {
			return err
		}
	}
	return nil
}

// checkTarget checks that the verified evidence r is about t. s is the release's status.
func checkTarget(r *evidence.Report, t query.Target, s *bus.ReleaseStatus) error {
	switch {
	case t.File != "":
		return verify.File(r, t.File)
	case !t.Request.IsZero() && r.Decision.Request != t.Request:
		return Unverified("it is not about the request that was submitted")
	case !t.Names(r.Request.Source, r.Request.Version, artifactNames(r)):
		return Unverified("it is about %s %s, not about %s", r.Request.Source, r.Request.Version, t.Given)
	case HasArtifact(r, t.Digest) || s.Release == t.Digest || r.Decision.Request == t.Digest:
		return nil
	}
	// t matches nothing in the evidence. It may name an earlier release that has expired,
	// if the coordinator claims that this release is a later attempt at the same request.
	// That is accepted without verification, and [submit.WaitResult.Caveats] warns about it.
	// Attempts are counted from 1.
	if s.Attempt < 2 {
		return Unverified("it is about another release")
	}
	return nil
}

func artifactNames(r *evidence.Report) (names []string) {
	for _, a := range r.Decision.Files() {
		names = append(names, a.Name)
	}
	return names
}

// HasArtifact reports whether the decision in r has a file with the given digest.
func HasArtifact(r *evidence.Report, digest attest.Digest) bool {
	return slices.ContainsFunc(r.Decision.Files(), func(a attest.Agreed) bool { return a.SHA256 == digest })
}

// WithProof calls check, which must verify the evidence in data against c.Trust. Evidence
// of an older policy can need a proof that its decision was logged before that policy
// ended. If check fails with [evidence.ErrNeedsProof], WithProof downloads the proof from
// the coordinator, adds it, and calls check again. It waits until c.Deadline for the proof
// to be published. It returns the evidence that check accepted.
func (c *Client) WithProof(ctx context.Context, data []byte, check func(data []byte) error) ([]byte, error) {
	firstErr := check(data)
	if !errors.Is(firstErr, evidence.ErrNeedsProof) {
		return data, verify.Explain(firstErr)
	}
	f, err := evidencefile.Parse(data)
	if err != nil {
		return nil, failure.New(failure.Unverified, err)
	}
	// The newest policy may have been submitted a moment ago.
	const unpublished = "the log has no published checkpoint under the newest policy yet"
	err = c.Poll(ctx, func() (string, error) {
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
		err = check(data)
		// A later checkpoint may give a sufficient proof. Do not wait for one if the user
		// requires witnesses of their own, who may never cosign it.
		if errors.Is(err, evidence.ErrNeedsProof) && c.Trust.Witnesses.IsZero() {
			return unpublished, nil
		}
		return "", verify.Explain(err)
	})
	return data, err
}

// VerifyReleaseOf downloads and verifies the evidence of a signed release that contains the
// file with the digest file. It returns the report and the encoded evidence bundle.
func (c *Client) VerifyReleaseOf(ctx context.Context, release, file attest.Digest) (*evidence.Report, []byte, error) {
	reply, err := c.Conn.Status(ctx, bus.StatusRequest{Release: release})
	if err != nil {
		return nil, nil, err
	}
	if reply.Release == nil {
		return nil, nil, Unverified("the coordinator returned no status of release %s", release.Short())
	}
	return c.VerifyRelease(ctx, query.Target{Digest: file}, reply.Release)
}

// Prover returns a client for [Client.WithProof], which adds the log's inclusion proof to
// evidence. The client waits until deadline. It has no Trust, so it requests proofs that
// the policy's witnesses have cosigned, and not witnesses that the publisher has chosen.
func (c *Client) Prover(deadline time.Time) *Client {
	return &Client{Conn: c.Conn, Deadline: deadline, Progress: c.Progress}
}
