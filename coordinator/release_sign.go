package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/link"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
)

// Limits on the jobs that sign releases.
const (
	// signAtOnce is the number of requests that a signer handles at one time.
	signAtOnce = 4
	// The timeout of a request for signatures is signTimeout, plus perSignature for each
	// signature of a release, up to [bus.MaxSignerTime]. The slowest device makes an RSA
	// signature in well under perSignature.
	signTimeout  = 20 * time.Second
	perSignature = time.Second
)

// sign starts the signing jobs that are due. A release whose decision is in the published
// log has one job for each certificate that must sign it.
func (c *Coordinator) sign(ctx context.Context) error {
	return runDueJobs(ctx, c.releases, c.store.ClaimJobs, func(j Job) { c.runLeased(ctx, c.releases, c.releaseJob(j)) })
}

// releaseJob describes how to sign a release with one certificate, and how to record a retry or a refusal.
func (c *Coordinator) releaseJob(j Job) job {
	return job{
		id:          j.Release,
		attempts:    j.Attempts,
		certificate: j.Certificate,
		step:        func(ctx context.Context) error { return c.signRelease(ctx, j) },
		// A release is never decided again, so the last argument is ignored.
		retry: func(ctx context.Context, why string, at time.Time, _ bool) error {
			if why != "" {
				why = c.withDelay("logged, but " + why)
			}
			return c.store.RetryJob(ctx, j, why, at)
		},
		refuse: func(ctx context.Context, why error) error {
			return c.store.RefuseJob(ctx, j, notSigned+why.Error())
		},
	}
}

// signRelease gets the signatures of one certificate, and stores them with the evidence.
func (c *Coordinator) signRelease(ctx context.Context, j Job) error {
	made, err := c.makeSignatures(ctx, j)
	if err != nil {
		return err
	}
	if err := c.retryStore(ctx, func() error { return c.store.FinishJob(ctx, made) }); err != nil {
		return err
	}
	c.metrics.signed.Inc()
	c.log.InfoContext(ctx, "release signed", slog.Any("release", j.Release), slog.Any("certificate", j.Certificate), slog.Any("signatures", len(made.Signatures)))
	return nil
}

// makeSignatures asks the signer for the missing signatures, and builds the evidence.
func (c *Coordinator) makeSignatures(ctx context.Context, j Job) (Made, error) {
	parts, err := c.store.Parts(ctx, j.Release)
	if err != nil {
		return Made{}, err
	}
	made := Made{Job: j, Signatures: map[string][]byte{}, Certificate: parts.Certificates[j.Certificate]}
	proofs, err := c.proveLogged(ctx, j.Decision, j.LogIndex, parts.OpeningIndex)
	if err != nil {
		return Made{}, err
	}
	if len(j.Missing) > 0 {
		if err := c.requestSignatures(ctx, &made, parts, proofs); err != nil {
			return Made{}, err
		}
	}
	made.Evidence, err = c.buildEvidence(ctx, made, proofs, parts)
	return made, err
}

// logProofs holds the policy of a decision, and the proofs that the decision and the
// release's opening (the coordinator's statement that started it) are in the log. The
// proofs use checkpoints that a client accepts if it trusts this policy.
type logProofs struct {
	under             *policy.Version
	opening, decision translog.Proof
}

// proveLogged returns the proofs that the decision in envelope and the opening of its
// release are in the log, at decisionIndex and openingIndex.
func (c *Coordinator) proveLogged(ctx context.Context, envelope *attest.Envelope, decisionIndex, openingIndex int64) (p logProofs, err error) {
	decision, err := attest.ParseDecision(envelope.Payload)
	if err != nil {
		return p, err
	}
	p.under, err = c.policyOfDecision(ctx, decision.Policy, decision.PolicySerial)
	if err != nil {
		return p, err
	}
	p.decision, err = c.proveDecision(ctx, decisionIndex, p.under)
	if err != nil {
		return p, err
	}
	p.opening, err = c.prover.Proof(ctx, openingIndex, p.under)
	return p, err
}

// busProof converts a proof to the type that is sent over the bus.
func busProof(p translog.Proof) bus.LogProof {
	out := bus.LogProof{Index: p.Index, Checkpoint: p.Checkpoint}
	for _, h := range p.Hashes {
		out.Hashes = append(out.Hashes, attest.Digest(h))
	}
	return out
}

// requestSignatures gets the missing signatures from the signer, and adds them to made. The signer also
// returns a signed statement for the log, which must list exactly these signatures.
func (c *Coordinator) requestSignatures(ctx context.Context, made *Made, parts *Parts, p logProofs) error {
	j := made.Job
	req := bus.SignRequest{
		Decision: j.Decision, Opening: j.Opening, Request: j.Request, Artifacts: j.Artifacts, States: j.States,
		Claim: parts.Claim.Beside(j.Artifacts), Votes: parts.Votes, Certificate: j.Certificate, Only: j.Missing,
		Proof: busProof(p.decision), OpeningProof: busProof(p.opening),
	}
	timeout := min(signTimeout+time.Duration(len(req.Only))*perSignature, bus.MaxSignerTime)
	reply, err := c.callSigner(ctx, "the release", timeout, func(ctx context.Context) (bus.SignReply, error) { return c.bus.Sign(ctx, req) })
	if err != nil {
		return err
	}
	statement, logged, err := openSigned(reply.Made, attest.OpenSignaturesMade, p.under, c.trust.Newest())
	if err != nil {
		return err
	}
	sameJob := statement.Decision == j.Decision.Digest() && statement.Certificate == j.Certificate
	sameCount := len(statement.Signatures) == len(j.Missing) && len(reply.Signatures) == len(j.Missing)
	if !sameJob || !sameCount {
		return errors.New("signer's statement is not about the signatures that were asked for")
	}
	for i, s := range statement.Signatures {
		if s.Artifact != j.Missing[i] || s.Signature != attest.SHA256(reply.Signatures[i]) {
			return fmt.Errorf("signer's statement names another signature of %s", j.Missing[i])
		}
		made.Signatures[s.Artifact] = reply.Signatures[i]
	}
	made.Envelope = reply.Made
	made.Entry = &logged
	made.Certificate = reply.Certificate
	made.Links, err = linksOf(j, p.under.LinkKey, reply.Links)
	return err
}

// linksOf verifies the signer's signatures for in-toto links, if it made any, and returns
// the links by file digest. A link is an attestation in the format of rebuilderd.
// signatures is in the order of j.Missing.
func linksOf(j Job, key attest.VerifierKey, signatures [][]byte) (map[attest.Digest][]byte, error) {
	links := map[attest.Digest][]byte{}
	for _, a := range j.Artifacts.Files() {
		i := slices.Index(j.Missing, a.Name)
		if i < 0 || i >= len(signatures) {
			continue
		}
		encoded, err := link.Encode(key, a, signatures[i])
		if err != nil {
			return nil, err
		}
		links[a.SHA256] = encoded
	}
	return links, nil
}

// buildEvidence builds the release's evidence with all signatures known so far.
func (c *Coordinator) buildEvidence(ctx context.Context, made Made, p logProofs, parts *Parts) ([]byte, error) {
	j := made.Job
	bundleParts := evidence.Parts{
		Request: j.Request, Opening: j.Opening, OpeningProof: p.opening,
		Claim: parts.Claim, Votes: parts.Votes, Artifacts: j.Artifacts,
		Decision: evidence.Logged{Envelope: j.Decision, Proof: p.decision},
	}
	for _, s := range parts.Signatures {
		bundleParts.Signatures = append(bundleParts.Signatures, evidence.Signature{
			Artifact: s.Artifact, Certificate: s.Certificate, Kind: s.Kind, Signature: s.Signature,
		})
	}
	for name, signature := range made.Signatures {
		bundleParts.Signatures = append(bundleParts.Signatures, evidence.Signature{
			Artifact: name, Certificate: j.Certificate, Kind: attest.SignatureKindOf(j.Certificate), Signature: signature,
		})
	}
	earlierPolicies, err := c.addEarlierDecisions(ctx, &bundleParts, p.under)
	if err != nil {
		return nil, err
	}
	bundleParts.Policies = c.trust.To(p.under.Digest, earlierPolicies...)
	bundleParts.Certificates, err = usedCertificates(made, parts, bundleParts.Signatures)
	if err != nil {
		return nil, err
	}
	b, err := evidence.Build(bundleParts)
	if err != nil {
		return nil, err
	}
	return b.Encode()
}

// addEarlierDecisions adds to bundleParts the decisions of other releases that its
// signatures name. Several releases can contain the same bytes, which a certificate signs
// only once, and that signature names only one of their decisions. It returns the policies
// of the added decisions.
func (c *Coordinator) addEarlierDecisions(ctx context.Context, bundleParts *evidence.Parts, version *policy.Version) ([]attest.Digest, error) {
	own := bundleParts.Decision.Envelope.Digest()
	known := map[attest.Digest]bool{own: true}
	policies := []attest.Digest{}
	for _, s := range bundleParts.Signatures {
		digest, err := s.Decision()
		if err != nil {
			return nil, fmt.Errorf("signature of %s: %w", s.Artifact, err)
		}
		if known[digest] {
			continue
		}
		known[digest] = true
		earlier, err := c.store.DecisionByDigest(ctx, digest)
		if err != nil {
			return nil, err
		}
		d, err := attest.ParseDecision(earlier.Envelope.Payload)
		if err != nil {
			return nil, err
		}
		proof, err := c.prover.Proof(ctx, earlier.LogIndex, version)
		if err != nil {
			return nil, err
		}
		bundleParts.Earlier = append(bundleParts.Earlier, evidence.Logged{Envelope: earlier.Envelope, Proof: proof})
		policies = append(policies, d.Policy)
	}
	return policies, nil
}

// usedCertificates parses the OpenPGP certificates that the given signatures were made
// with. It leaves out the suite's other certificates, which the store may know although
// they have not signed yet.
func usedCertificates(made Made, parts *Parts, signatures []evidence.Signature) ([]*openpgp.Certificate, error) {
	all := map[string][]byte{}
	maps.Copy(all, parts.Certificates)
	all[made.Job.Certificate] = made.Certificate
	var out []*openpgp.Certificate
	seen := map[string]bool{}
	for _, s := range signatures {
		if seen[s.Certificate] {
			continue
		}
		// An Authenticode signature contains its own certificate.
		if s.Kind == attest.Authenticode {
			continue
		}
		seen[s.Certificate] = true
		certificate, err := openpgp.ParseCertificate(all[s.Certificate])
		if err != nil {
			return nil, fmt.Errorf("certificate %s: %w", s.Certificate, err)
		}
		out = append(out, certificate)
	}
	return out, nil
}

// UnsignedAfter is how long a decision may be in the published log before its evidence is
// published without signatures. Normally a release is signed, and gets its evidence, within
// seconds. By default, monitors wait longer than this before they raise an alarm, to allow
// for outages.
const UnsignedAfter = 5 * time.Minute

// Limits on publishing evidence without signatures.
const (
	// unsignedBatch is the number of decisions that are leased together.
	unsignedBatch = 16
	// unsignedLease is the length of the lease. It is also the delay before a retry if a
	// bundle could not be built, for example because the decision's policy was not loaded
	// yet.
	unsignedLease = time.Minute
)

// Unsigned is a decision in the published log that has no evidence yet, because it has led
// to no signature. For example, its release was withdrawn, it was logged too late, or the
// signer is unavailable.
type Unsigned struct {
	Release   attest.Digest
	Opening   *attest.Envelope
	Request   *attest.Envelope
	Decision  *attest.Envelope
	Artifacts attest.Artifacts
	LogIndex  int64 // where the decision is in the log
}

// publishUnsigned publishes the evidence of decisions that led to no signature.
func (c *Coordinator) publishUnsigned(ctx context.Context) error {
	for {
		claimed, err := c.store.ClaimUnsigned(ctx, c.unsignedAfter, unsignedBatch, unsignedLease)
		if err != nil || len(claimed) == 0 {
			return err
		}
		for _, u := range claimed {
			err := c.publishUnsignedEvidence(ctx, u)
			switch {
			case errors.Is(err, ErrUnavailable) || ctx.Err() != nil:
				return err
			case err != nil:
				c.metrics.failures.WithLabelValues(string(TopicUnsigned)).Inc()
				c.log.WarnContext(ctx, "building the evidence failed, retrying when the lease ends", slog.Any("release", u.Release), slog.Any("reason", err))
			default:
				c.log.InfoContext(ctx, "evidence published without signatures", slog.Any("release", u.Release))
			}
		}
	}
}

func (c *Coordinator) publishUnsignedEvidence(ctx context.Context, u Unsigned) error {
	parts, err := c.store.Parts(ctx, u.Release)
	if err != nil {
		return err
	}
	proven, err := c.proveLogged(ctx, u.Decision, u.LogIndex, parts.OpeningIndex)
	if err != nil {
		return err
	}
	// Leave out all signatures. Any that exist over the same bytes belong to other
	// decisions.
	b, err := evidence.Build(evidence.Parts{
		Request: u.Request, Opening: u.Opening, OpeningProof: proven.opening,
		Claim: parts.Claim, Votes: parts.Votes, Artifacts: u.Artifacts,
		Decision: evidence.Logged{Envelope: u.Decision, Proof: proven.decision},
		Policies: c.trust.To(proven.under.Digest),
	})
	if err != nil {
		return err
	}
	bundle, err := b.Encode()
	if err != nil {
		return err
	}
	return c.store.StoreUnsigned(ctx, u.Release, bundle)
}
