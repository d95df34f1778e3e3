package query

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/monitor"
)

// This file downloads from a dashboard the data that offline verification may lack: newer
// policies, and the proofs that old evidence needs under them. Such a proof shows that a
// decision was logged before its policy was replaced, so that keys of an old policy cannot
// make new evidence. This implements reprosign evidence update.

// ProofUpdater adds to evidence files the proof that their decision was logged before its policy
// ended.
type ProofUpdater struct {
	dashboard Dashboard
	// trusts is the result of [DownloadTrusts]. Evidence must verify with each of them.
	trusts []evidence.Trust
}

// NewProofUpdater downloads the policies from dashboard and returns an Updater that uses them.
// The dashboard is not trusted: its policies are verified against trust.
func NewProofUpdater(ctx context.Context, dashboard Dashboard, trust evidence.Trust) (*ProofUpdater, error) {
	trusts, err := DownloadTrusts(ctx, dashboard, trust)
	if err != nil {
		return nil, err
	}
	return &ProofUpdater{dashboard, trusts}, nil
}

// DownloadTrusts downloads the dashboard's policies and returns two roots of trust: trust advanced
// to the newest policy that follows from it, and trust itself. Callers must verify evidence
// with both, so that it is valid with an updated trust file as well as with the user's own.
func DownloadTrusts(ctx context.Context, dashboard Dashboard, trust evidence.Trust) ([]evidence.Trust, error) {
	policies, err := dashboard.Policies(ctx)
	if err != nil {
		return nil, adviseIfUnreachable(err)
	}
	newest, err := verify.Follow(trust, policies)
	if err != nil || !sharesPolicy(newest, policies) {
		return nil, failure.Advise(errors.Join(failure.Newf(failure.Unverified, "the policies of %s do not match the trust file", dashboard), err),
			"check that dashboard and trust file belong to the same installation")
	}
	return []evidence.Trust{newest, trust}, nil
}

// sharesPolicy reports whether any policy of t is among policies. If none is, the dashboard
// belongs to another installation.
func sharesPolicy(t evidence.Trust, policies []*attest.Envelope) bool {
	return slices.ContainsFunc(append(slices.Clone(t.History), t.Policy), func(ours *attest.Envelope) bool {
		return slices.ContainsFunc(policies, func(theirs *attest.Envelope) bool { return ours.Digest() == theirs.Digest() })
	})
}

// Update rewrites the evidence file at path if its proof is missing, outdated or damaged,
// and reports whether it did. The new content is verified first, and replaces the file
// atomically.
func (u *ProofUpdater) Update(ctx context.Context, path string) (bool, error) {
	if userfile.IsPiped(path) {
		return false, failure.Usagef("%s cannot be replaced; save the evidence in a file", path)
	}
	data, err := verify.ReadEvidence(path)
	if err != nil {
		return false, err
	}
	f, err := evidencefile.Parse(data)
	if err != nil {
		return false, failure.Newf(failure.Unverified, "%s: %w", path, err)
	}
	// Evidence that verifies needs no update. If it fails for another reason than its
	// proof, updateProof reports that.
	if u.verify(f) == nil {
		return false, nil
	}
	if data, err = u.updateProof(ctx, f); err != nil {
		return false, fmt.Errorf("%s: %w", path, err)
	}
	if err := replace(path, data); err != nil {
		return false, fmt.Errorf("replacing %s: %w", path, err)
	}
	return true, nil
}

func (u *ProofUpdater) verify(f *evidencefile.File) error {
	for _, t := range u.trusts {
		if err := f.Verify(t); err != nil {
			return err
		}
	}
	return nil
}

// updateProof removes the proof from f, downloads a new proof if f needs one, verifies the
// result, and returns its encoding.
func (u *ProofUpdater) updateProof(ctx context.Context, f *evidencefile.File) ([]byte, error) {
	data, err := f.SetProof(nil) // the existing proof may be damaged
	if err != nil {
		return nil, err
	}
	// Either f is valid without a proof, and err is nil, or no proof can help.
	if err := u.verify(f); !errors.Is(err, evidence.ErrNeedsProof) {
		return data, verify.Explain(err)
	}
	proof, err := u.download(ctx, f)
	if err != nil {
		return nil, err
	}
	if data, err = f.SetProof(proof); err != nil {
		return nil, failure.Newf(failure.Unverified, "proof from %s: %w", u.dashboard, err)
	}
	err = u.verify(f)
	if errors.Is(err, evidence.ErrNeedsProof) {
		return nil, failure.Advise(err, "the dashboard has no checkpoint that the log key and the witnesses of your trust file signed; "+
			"if the policy is new, retry in a minute; if you chose the witnesses yourself, check that they still cosign the log")
	}
	return data, verify.Explain(err)
}

// download fetches the proof for f's decision. It checks that the dashboard's log contains
// the decision and that the proof refers to the end of f's policy. The caller must verify
// the proof.
func (u *ProofUpdater) download(ctx context.Context, f *evidencefile.File) (*evidence.Proof, error) {
	hash, err := u.dashboard.LeafHash(ctx, f.LogIndex)
	if errors.Is(err, monitor.ErrMissing) || err == nil && hash != translog.LeafHash(f.Leaf) {
		return nil, failure.Advise(failure.Newf(failure.Unverified, "the log does not have this decision, which was its entry %d", f.LogIndex),
			"either the entry was lost when the installation was restored from a backup, or the evidence is forged; "+
				"ask the admins, and download the evidence again once they have had the file signed again")
	}
	if err != nil {
		return nil, adviseIfUnreachable(err)
	}
	data, err := u.dashboard.Proof(ctx, f.LogIndex)
	if errors.Is(err, monitor.ErrMissing) {
		return nil, failure.Advise(failure.Newf(failure.Unavailable, "the published log has no policy after the decision yet"), "retry in a minute")
	}
	if err != nil {
		return nil, adviseIfUnreachable(err)
	}
	proof, err := evidencefile.ParseProof(data)
	if err != nil {
		return nil, failure.Newf(failure.Unverified, "%s: %w", u.dashboard, err)
	}
	if !endsPolicy(proof, f.Policy) {
		return nil, failure.Advise(failure.Newf(failure.Unverified, "the decision is entry %d of the log, but its policy was not in force then", f.LogIndex),
			verify.AdviceOnLateDecision)
	}
	return proof, nil
}

func adviseIfUnreachable(err error) error {
	if errors.Is(err, monitor.ErrUnreachable) {
		return failure.Advise(failure.New(failure.Unavailable, err), "check the URL and that the dashboard is running")
	}
	return err
}

// replace overwrites the regular file at path, following symlinks, and keeps its mode.
func replace(path string, data []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	return durable.File{Path: path, Data: data, Mode: info.Mode().Perm(), Preserve: true}.Write()
}

// endsPolicy reports whether the first policy in proof names ended as its predecessor. It
// verifies no signature.
func endsPolicy(proof *evidence.Proof, ended attest.Digest) bool {
	if len(proof.Policies) == 0 || proof.Policies[0] == nil {
		return false
	}
	next, err := policy.Parse(proof.Policies[0].Payload)
	return err == nil && next.Previous == ended
}
