package evidencetest

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// spoiledSuccessions returns the test cases that a verifier must refuse, and that involve
// policies older than the pinned policy, the one that the verifier trusts. An "earlier
// decision" is the decision of a previous release whose signatures the bundle reuses.
func spoiledSuccessions() []Spoil {
	withWitnesses := Options{Witnesses: 3}
	reusedInNextLog := reusedAfter(renew, endLog) // policies 1 to 3; the signatures were made under policy 1
	return []Spoil{
		// The keys of a policy that was replaced may have been stolen. See [Ageds] for more.
		{
			Name: "release from before the log had another origin, without a proof", World: withWitnesses, Sound: releaseAfter(endLog), Trust: pinNewest,
			Step: "ended policy", Why: "decided under policy 1, and under the pinned policy 2", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
				parts := r.Parts()
				parts.Policies = b.Policies[:1]
				*b = *build(tb, parts)
			},
		},
		{
			Name: "earlier decision's policy left out", World: withWitnesses, Sound: reusedInNextLog, Trust: pinNewest,
			Step: "signatures", Why: "name no decision", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
				b.Policies = b.Policies[1:]
			},
		},
		{
			Name: "policy between the earlier decision's and the pinned one left out", World: withWitnesses, Sound: reusedInNextLog, Trust: pinNewest,
			Step: "signatures", Why: "name no decision", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
				b.Policies = slices.Delete(b.Policies, 1, 2)
			},
		},
		// A policy older than the pinned one must still come in a well-formed envelope of a
		// policy.
		{
			Name: "older policy in the envelope of a statement", World: withWitnesses, Sound: releaseAfter(renew), Trust: pinNewest,
			Step: "policy chain", Why: "does not contain a policy", Spoil: changedPolicy(func(e *attest.Envelope) { e.PayloadType = attest.StatementType }),
		},
		{
			Name: "older policy that nobody signed", World: withWitnesses, Sound: releaseAfter(renew), Trust: pinNewest,
			Step: "policy chain", Why: "0 signatures", Spoil: changedPolicy(func(e *attest.Envelope) { e.Signatures = []attest.Signature{} }),
		},
		rivalPolicy(),
		{
			Name: "earlier decision by a signer whom its older policy does not list", World: withWitnesses, Sound: reusedAfter(endLog), Trust: pinNewest,
			Step: "earlier decisions", Why: "signature does not verify", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
				d, err := attest.ParseDecision(b.Earlier[0].Envelope.Payload)
				if err != nil {
					tb.Fatal(err)
				}
				w, key := r.World, P256Key(tb, "mallory", "signer")
				e := seal(tb, key, d)
				index := w.Log.Append(tb, e, key.VerifierKey)
				b.Earlier[0], err = evidence.NewSigstore(e, key.VerifierKey, w.Log.Key.VerifierKey, w.Log.Prove(tb, index))
				if err != nil {
					tb.Fatal(err)
				}
			},
		},
		{
			Name: "earlier decision under the checkpoint of a log that has ended", World: withWitnesses, Sound: reusedInNextLog, Trust: pinNewest,
			Step: "earlier decisions", Why: "signature does not verify", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
				ended := Ed25519Key(tb, "log", Origin)
				earlier := b.Earlier[0]
				index := earlier.Material.Entries[0].InclusionProof.LogIndex
				r.World.Log.Key = ended
				var err error
				b.Earlier[0], err = evidence.NewSigstore(earlier.Envelope, P256Key(tb, "signer", "signer").VerifierKey, ended.VerifierKey, r.World.Log.Prove(tb, index))
				if err != nil {
					tb.Fatal(err)
				}
			},
		},
	}
}

// changedPolicy returns a Spoil function that applies change to the envelope of the oldest
// policy.
func changedPolicy(change func(*attest.Envelope)) func(testing.TB, *Release, *evidence.Bundle) {
	return func(_ testing.TB, _ *Release, b *evidence.Bundle) {
		e := *b.Policies[0]
		change(&e)
		b.Policies[0] = &e
	}
}

// rivalPolicy returns a case with a second policy 1 that names another signer. The admins
// of policy 1 could sign such a rival at any time, so only the actual ancestor of the
// pinned policy may count.
func rivalPolicy() Spoil {
	key := func(tb testing.TB) attest.SigningKey {
		tb.Helper()
		return P256Key(tb, "mallory", "signer")
	}
	// Sound makes the rival policy, and a release that the rival's signer has decided.
	// Spoil runs later, and puts both into the valid bundle.
	var rival *attest.Envelope
	var forged Release
	return Spoil{
		Name: "earlier decision under a second policy 1 with another signer", World: Options{Witnesses: 3}, Trust: pinNewest,
		Step: "earlier decisions", Why: "signature does not verify",
		Sound: func(tb testing.TB, w *World) *evidence.Bundle {
			p := w.Policy
			p.Signers = []policy.Party{{Key: key(tb).VerifierKey, NATS: NATSUser("signer")}}
			rival = w.Seal(tb, p)
			forged = *w.Release(tb, 2)
			d := forged.Decided()
			d.Policy = rival.Digest()
			forged.Log(tb, key(tb), d)
			forged.Signatures = forged.Sign(tb, Suite, w.Certificate)
			return reusedAfter(renew, endLog)(tb, w)
		},
		Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Policies[0] = rival
			log := r.World.Log
			var err error
			b.Earlier[0], err = evidence.NewSigstore(forged.Decision, key(tb).VerifierKey, log.Key.VerifierKey, log.Prove(tb, forged.DecisionIndex))
			if err != nil {
				tb.Fatal(err)
			}
			for i := range b.Signatures {
				b.Signatures[i].Signature = forged.Signatures[i]
			}
		},
	}
}
