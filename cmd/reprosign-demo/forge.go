package main

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// sendAlteredVotes is one of the demo's attacks, each of which returns the reason for which
// it was refused. It takes the votes on stampedName, the release on which the rebuilders
// disagree. It copies the digest of the files that the rebuilder alpha built into the votes
// of beta and gamma, without signing them again, and sends all three votes to the signer.
func (d *demo) sendAlteredVotes(ctx context.Context) (string, error) {
	stolen, err := d.steal(d.findRelease(stampedName))
	if err != nil {
		return "", err
	}
	alphaVote, err := attest.ParseRebuild(stolen.votes["alpha"].Envelope.Payload)
	if err != nil {
		return "", err
	}
	votes := []*attest.Envelope{stolen.votes["alpha"].Envelope}
	for _, name := range []string{"beta", "gamma"} {
		genuine := stolen.votes[name].Envelope
		altered, err := attest.ParseRebuild(genuine.Payload)
		if err != nil {
			return "", err
		}
		altered.Set = alphaVote.Set
		forged := *genuine
		if forged.Payload, err = altered.Encode(); err != nil {
			return "", err
		}
		votes = append(votes, &forged)
	}
	return d.requestDecision(ctx, stolen.task, votes, stolen.votes["alpha"].Artifacts)
}

// replayVotesToSigner sends the signer three valid votes that belong to a different
// release.
func (d *demo) replayVotesToSigner(ctx context.Context) (string, error) {
	stolen, err := d.steal(d.findRelease(stampedName))
	if err != nil {
		return "", err
	}
	other, err := d.steal(d.signed)
	if err != nil {
		return "", err
	}
	var votes []*attest.Envelope
	for _, name := range []string{"alpha", "beta", "gamma"} {
		votes = append(votes, other.votes[name].Envelope)
	}
	return d.requestDecision(ctx, stolen.task, votes, other.votes["alpha"].Artifacts)
}

// requestDecision requests a decision from the signer with the coordinator's credentials,
// and returns the reason for the refusal. It returns errNotRefused if the signer does not
// refuse.
func (d *demo) requestDecision(ctx context.Context, t bus.Task, votes []*attest.Envelope, set attest.Artifacts) (string, error) {
	conn, err := d.dial(ctx, bus.RoleCoordinator, coordinatorName)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	reply, err := conn.Decide(ctx, bus.DecideRequest{Cases: []bus.DecideCase{{
		Opening: t.Opening, Request: t.Request, Votes: votes, Artifacts: set,
	}}})
	switch {
	case err != nil:
		return "", err
	case len(reply.Results) != 1 || reply.Results[0].Error == nil || reply.Results[0].Decision != nil:
		return "", errNotRefused
	}
	return reply.Results[0].Error.Message, nil
}

// sendForgedDecision forges a decision, the signer's permission to sign, for the release on
// which the rebuilders disagree. It signs the decision with an unknown key, attaches the
// valid inclusion proof of a different log entry, and asks the signer to sign the files.
func (d *demo) sendForgedDecision(ctx context.Context) (string, error) {
	r := d.findRelease(stampedName)
	stolen, err := d.steal(r)
	if err != nil {
		return "", err
	}
	decision, err := d.forgeDecision(r, stolen)
	if err != nil {
		return "", err
	}
	proof, err := d.genuineProof()
	if err != nil {
		return "", err
	}
	conn, err := d.dial(ctx, bus.RoleCoordinator, coordinatorName)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_, err = conn.Sign(ctx, bus.SignRequest{
		Decision: decision, Opening: stolen.task.Opening, Request: stolen.task.Request,
		Artifacts: stolen.votes["alpha"].Artifacts, States: stolen.votes["alpha"].States,
		Certificate: d.certificates[r.suite].Fingerprint(), Proof: proof,
	})
	var refused *bus.Error
	switch {
	case err == nil:
		return "", errNotRefused
	case errors.As(err, &refused) && refused.Kind != bus.KindUnavailable:
		return refused.Message, nil
	}
	return "", err
}

// forgeDecision returns a well-formed decision that r's quorum was reached, signed with a
// new key that has the signer's name.
func (d *demo) forgeDecision(r *release, stolen stolenVotes) (*attest.Envelope, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	key, err := attest.NewSigningKey(signerName, private)
	if err != nil {
		return nil, err
	}
	forged := attest.Decision{
		Signer: signerName, Release: r.id, Request: stolen.task.Request.Digest(), Policy: d.policy.Digest, PolicySerial: d.policy.Serial,
		Decided: attest.At(time.Now()), Ground: attest.GroundQuorum, Artifacts: attest.AgreedOf(stolen.votes["alpha"].Artifacts),
		Threshold: threshold, Operators: len(rebuilderNames), Blind: true,
	}
	if forged.Set, err = stolen.votes["alpha"].Artifacts.SetDigest(); err != nil {
		return nil, err
	}
	for _, v := range stolen.votes {
		forged.Votes = append(forged.Votes, v.Envelope.Digest())
	}
	slices.SortFunc(forged.Votes, func(a, b attest.Digest) int { return bytes.Compare(a[:], b[:]) })
	return forged.Seal(key)
}

// genuineProof returns the log's inclusion proof for the decision on the signed release.
func (d *demo) genuineProof() (bus.LogProof, error) {
	data, err := os.ReadFile(d.signed.evidence)
	if err != nil {
		return bus.LogProof{}, fmt.Errorf("reading evidence: %w", err)
	}
	bundle, err := evidence.Parse(data)
	if err != nil {
		return bus.LogProof{}, err
	}
	_, proof, err := bundle.Decision.Open(d.policy.SignerKey, d.policy.Log.Key)
	if err != nil {
		return bus.LogProof{}, err
	}
	out := bus.LogProof{Index: proof.Index, Checkpoint: proof.Checkpoint}
	for _, h := range proof.Hashes {
		out.Hashes = append(out.Hashes, attest.Digest(h))
	}
	return out, nil
}

// replayVote sends alpha's vote, byte for byte, with the credentials of another rebuilder.
// It returns the reason in the coordinator's signed rejection.
func (d *demo) replayVote(ctx context.Context) (string, error) {
	stolen, err := d.steal(d.signed)
	if err != nil {
		return "", err
	}
	conn, err := d.dial(ctx, bus.RoleRebuilder, misconfigured)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	encoded, err := bus.EncodeVote(stolen.votes["alpha"])
	if err != nil {
		return "", err
	}
	if err := conn.PublishVote(ctx, misconfigured, encoded); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, readyTimeout, errors.New("no rejection was received"))
	defer cancel()
	for {
		reply, err := conn.AskReceipts(ctx, misconfigured, bus.ReceiptsRequest{Statements: []attest.Digest{encoded.Statement()}})
		if err != nil {
			return "", err
		}
		// The first envelope answers the vote. Anything but a signed rejection counts as
		// acceptance.
		for _, e := range reply.Envelopes {
			if rejection, err := attest.OpenRejection(e, d.policy.CoordinatorKey); err == nil {
				return fmt.Sprintf("%s (%s; the rejection is signed)", rejection.Reason, rejection.Code), nil
			}
			return "", errNotRefused
		}
		if retry.Sleep(ctx, pollInterval) != nil {
			return "", context.Cause(ctx)
		}
	}
}
