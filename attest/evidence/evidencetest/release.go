package evidencetest

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// Release is a fixture for a signed release of a test [World], with all statements about
// it. [World.Release] creates it.
type Release struct {
	World *World

	Request *attest.Envelope
	Opening *attest.Envelope
	ID      attest.Digest
	// Claim describes the publisher's own build. It is nil with [Options].Unclaimed.
	Claim     *attest.Claim
	Files     [][]byte // in the order of Artifacts
	Artifacts attest.Artifacts
	// States holds the internal SHA-512 state after each artifact, from which a signature
	// can be made without the file.
	States     []attest.State
	Votes      []*attest.Envelope // by default an agreeing vote of each rebuilder
	Decision   *attest.Envelope
	Signatures [][]byte // in the order of Artifacts
	// OpeningIndex and DecisionIndex are positions in the log.
	OpeningIndex  int64
	DecisionIndex int64
	OpeningProof  translog.Proof
	DecisionProof translog.Proof
	secureBoot    []evidence.Signature // only with [Options].Derived
	opening       attest.Opening       // payload of Opening
	decided       attest.Decision      // payload of Decision
}

// Release opens the given attempt for the world's request, and takes it through voting,
// decision and signing. Every attempt has the same artifacts, but its own opening and
// decision.
func (w *World) Release(tb testing.TB, attempt int) *Release {
	tb.Helper()
	r := &Release{World: w}
	r.build(tb)
	r.open(tb, attempt)
	if w.Options.Votes != nil {
		r.Votes = w.Options.Votes(tb, r)
	} else {
		for _, key := range w.Rebuilders {
			r.Votes = append(r.Votes, r.Vote(tb, key, r.Artifacts))
		}
	}
	r.decide(tb)
	r.Signatures = r.Sign(tb, Suite, w.Certificate)
	if w.Options.Derived {
		r.secureBoot = []evidence.Signature{r.Authenticode(tb, 0)}
	}
	return r
}

// build creates the release's files and artifacts.
func (r *Release) build(tb testing.TB) {
	tb.Helper()
	for i := range r.World.Options.Artifacts {
		file := bytes.Repeat(fmt.Appendf(nil, "content of file %d\n", i), 10+i)
		if r.World.Options.Artifact != nil {
			file = r.World.Options.Artifact(i)
		}
		name := fmt.Sprintf("%s-%04d_%s_%s.deb", Source, i, Version, Architecture)
		kind := "deb"
		if names := r.World.Options.Files; names != nil {
			name = names[i]
			kind = "file"
		}
		a, state, err := attest.HashArtifact(bytes.NewReader(file), name, kind)
		if err != nil {
			tb.Fatal(err)
		}
		r.Files, r.Artifacts, r.States = append(r.Files, file), append(r.Artifacts, a), append(r.States, state)
		if r.World.Options.Derived {
			r.derive(tb, attest.Derivations()[i])
		}
	}
}

// open seals the request and the opening, and logs them.
func (r *Release) open(tb testing.TB, attempt int) {
	tb.Helper()
	w := r.World
	r.Claim = Claim(tb, r.Artifacts)
	if n := w.Options.Claimed; n > 0 {
		r.Claim = PartialClaim(tb, r.Artifacts[:n:n])
	}
	claim := r.Claim.Digest()
	if w.Options.Unclaimed {
		r.Claim = nil
		claim = attest.Digest{}
	}
	recipe := w.Options.Recipe
	if recipe.Backend == "" {
		recipe = attest.Recipe{
			Backend:    "command",
			Parameters: map[string]string{"sha256": attest.SHA256([]byte("build")).String()},
			Sources:    []attest.Source{{Name: "hello.tar.xz", SHA256: attest.SHA256([]byte("source")), Size: 6}},
		}
	}
	if w.Options.Derived {
		recipe = recipe.WithDerivations(w.Policy.Derivations(&w.Policy.Suites[0])...)
	}
	r.Request = seal(tb, w.Publisher, attest.Request{
		Publisher: w.Publisher.Name(), Suite: Suite, Source: Source, Version: Version, Architecture: Architecture,
		Recipe: recipe, Claim: claim,
	})
	opened := w.at(Opened) + attest.Time(attempt-1)*hour
	r.opening = attest.Opening{
		Coordinator: w.Coordinator.Name(), Request: r.Request.Digest(), Policy: w.Version.Digest, PolicySerial: w.Version.Serial,
		Attempt: attempt, Nonce: attest.SHA256(fmt.Appendf(nil, "nonce %d", attempt)), Opened: opened, Deadline: opened + hour,
	}
	r.Opening = seal(tb, w.Coordinator, r.opening)
	r.ID = r.Opening.Digest()
	w.Log.Now = opened + 1
	r.OpeningIndex = w.Log.Append(tb, r.Opening, w.Coordinator.VerifierKey, r.Request)
	r.OpeningProof = w.Log.Prove(tb, r.OpeningIndex)
}

// Vote returns a vote for artifacts by the rebuilder with key.
func (r *Release) Vote(tb testing.TB, key attest.SigningKey, artifacts attest.Artifacts) *attest.Envelope {
	tb.Helper()
	set, err := artifacts.SetDigest()
	if err != nil {
		tb.Fatal(err)
	}
	return seal(tb, key, attest.Rebuild{
		Release: r.ID, Rebuilder: key.Name(), Outcome: attest.Built, Set: set, Isolation: attest.IsolationBwrap,
		Environment: map[string]string{"kernel": "6.1.0"}, Inputs: attest.SHA256([]byte("inputs")), Log: attest.SHA256([]byte(key.Name())),
		Started: r.opening.Opened + 10, Finished: r.opening.Opened + 60,
	})
}

// Report returns a failure statement with the given outcome by the rebuilder with key.
func (r *Release) Report(tb testing.TB, key attest.SigningKey, outcome attest.Outcome) *attest.Envelope {
	tb.Helper()
	return seal(tb, key, attest.Rebuild{
		Release: r.ID, Rebuilder: key.Name(), Outcome: outcome, Source: attest.SHA256([]byte("source")), Isolation: attest.IsolationBwrap,
		Environment: map[string]string{"kernel": "6.1.0"}, Inputs: attest.SHA256([]byte("inputs")), Log: attest.SHA256([]byte(key.Name())),
		Started: r.opening.Opened + 10, Finished: r.opening.Opened + 60,
	})
}

// Case returns the input for [policy.Evaluate], with the given votes.
func (r *Release) Case(tb testing.TB, votes []*attest.Envelope) policy.Case {
	tb.Helper()
	request, err := attest.ParseRequest(r.Request.Payload)
	if err != nil {
		tb.Fatal(err)
	}
	c := policy.Case{
		Policy: r.World.Version, Request: request, RequestDigest: r.Request.Digest(), Opening: r.opening, Release: r.ID, Claim: r.Claim,
		Lists: Lists(tb, r.Artifacts),
	}
	for _, e := range votes {
		rebuild, err := attest.ParseRebuild(e.Payload)
		if err != nil {
			tb.Fatal(err)
		}
		c.Votes = append(c.Votes, policy.Vote{Rebuild: rebuild, Statement: e.Digest()})
	}
	return c
}

// decide evaluates the votes and logs the decision. It fails the test unless the rebuilders
// agree.
func (r *Release) decide(tb testing.TB) {
	tb.Helper()
	at := r.opening.Opened + 100
	verdict := policy.Evaluate(r.Case(tb, r.Votes), at)
	if verdict.Outcome != policy.Agreed {
		tb.Fatalf("the rebuilders of the test world do not agree: %s", verdict.Explanation)
	}
	r.World.Log.Now = at + 1
	d := attest.Decision{
		Signer: r.World.Signer.Name(), Release: r.ID, Request: r.Request.Digest(), Policy: r.World.Version.Digest,
		PolicySerial: r.World.Version.Serial, Decided: at, Ground: attest.GroundQuorum, Set: verdict.Set,
		Artifacts: attest.AgreedOf(r.Artifacts), Threshold: verdict.Threshold, Operators: verdict.Operators,
		Votes: verdict.Accepted, Blind: true, Reproduced: verdict.Reproduced,
	}
	if r.World.Options.Forge != nil {
		r.World.Options.Forge(&d)
	}
	r.Log(tb, r.World.Signer, d)
}

// Decided returns the decision of the release.
func (r *Release) Decided() attest.Decision { return r.decided }

// Log seals d with key, logs it, and makes it the release's decision. Tests call it to
// replace the correct decision with one that must be refused.
func (r *Release) Log(tb testing.TB, key attest.SigningKey, d attest.Decision) {
	tb.Helper()
	r.decided = d
	r.Decision = seal(tb, key, d)
	r.DecisionIndex = r.World.Log.Append(tb, r.Decision, key.VerifierKey)
	r.DecisionProof = r.World.Log.Prove(tb, r.DecisionIndex)
}

// Sign returns a signature over each artifact for the release's decision, made with
// certificate and the key that [Certify] derives from the name holder.
func (r *Release) Sign(tb testing.TB, holder string, certificate *openpgp.Certificate) [][]byte {
	tb.Helper()
	signatures := make([][]byte, len(r.Artifacts))
	for i, a := range r.Artifacts {
		var err error
		signatures[i], err = openpgp.SignState(certificate, Ed25519("openpgp "+holder), r.States[i], uint64(a.Size), a.SHA512, openpgp.Options{
			Created:   r.decided.Decided.Time(),
			Notations: evidence.Notations(r.World.Policy.Log.Origin, r.Decision.Digest(), r.decided.Ground, a.SHA512),
		})
		if err != nil {
			tb.Fatal(err)
		}
	}
	return signatures
}

// Parts returns the inputs for [evidence.Build].
func (r *Release) Parts() evidence.Parts {
	w := r.World
	p := evidence.Parts{
		Policies: []*attest.Envelope{w.Envelope}, Request: r.Request, Opening: r.Opening, OpeningProof: r.OpeningProof,
		Claim: r.Claim, Votes: r.Votes, Artifacts: r.Artifacts,
		Decision:     evidence.Logged{Envelope: r.Decision, Proof: r.DecisionProof},
		Certificates: []*openpgp.Certificate{w.Certificate},
	}
	for i, a := range r.Artifacts {
		// r.Signatures covers every artifact, but of the derived values only an rpm header
		// may have an OpenPGP signature in a bundle.
		if !attest.DetachedBinary.Signs(a.Name) {
			continue
		}
		p.Signatures = append(p.Signatures, evidence.Signature{
			Artifact: a.Name, Certificate: w.Certificate.Fingerprint(), Kind: attest.DetachedBinary, Signature: r.Signatures[i],
		})
	}
	p.Signatures = append(p.Signatures, r.secureBoot...)
	return p
}

// Bundle builds the release's bundle.
func (r *Release) Bundle(tb testing.TB) *evidence.Bundle {
	tb.Helper()
	b, err := evidence.Build(r.Parts())
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

// UnsignedBundle builds the release's bundle without signatures and certificates.
func (r *Release) UnsignedBundle(tb testing.TB) *evidence.Bundle {
	tb.Helper()
	p := r.Parts()
	p.Signatures, p.Certificates = nil, nil
	b, err := evidence.Build(p)
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

// SeeLate replaces the decision's proof with one that reaches the witnesses' quorum one
// second after the grace period of the first attempt's deadline. The world must have the
// default epoch.
func (r *Release) SeeLate(tb testing.TB) {
	tb.Helper()
	r.World.Log.Now = lateTime
	r.DecisionProof = r.World.Log.Prove(tb, r.DecisionIndex)
}

type sealer interface {
	Seal(key attest.SigningKey) (*attest.Envelope, error)
}

func seal(tb testing.TB, key attest.SigningKey, s sealer) *attest.Envelope {
	tb.Helper()
	e, err := s.Seal(key)
	if err != nil {
		tb.Fatal(err)
	}
	return e
}
