package evidencetest

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// agedProofs returns test cases with forgeries by an attacker who has stolen all keys of
// the first policy, and the cases of [damagedProofs]. p.aged makes a case that must verify,
// and refused turns it into one that must fail.
//
// Evidence under a replaced policy can carry an [evidence.Proof] that its decision was
// logged before the policy's end, which is the log entry of the next policy. p.prove(tb, n)
// builds such a proof, and presents the entry of p.policies[n] as that end.
func agedProofs(tb testing.TB) (all []Aged) {
	tb.Helper()
	const whyStale = "proof is not signed by the log key and the witnesses"
	// The attacker logs a decision after the policy has ended, for a release and for an
	// index.
	for _, o := range []Options{{}, {Index: policy.IndexPacman}} {
		p := newPast(tb, o, replaceKeys(signerKey))
		genuine := p.prove(tb, 1)
		p.forge(tb)
		p.applySteps(tb, nextYear)
		all = append(all,
			p.aged("forged after the end", p.prove(tb, 1), p.trustWithHistory()).refused(evidence.ErrEnded, "policy 2 replaced policy 1 at entry 3"),
			p.aged("forged, with a later policy as the end", p.prove(tb, 2), p.trustWithHistory()).refused(evidence.ErrNotVerified, "not the record of policy 2"),
			p.aged("forged, with the proof of another decision", genuine, p.trustWithHistory()).refused(evidence.ErrNotVerified, "the proof is about entry 2"))
	}

	// In the attacker's own fork of the log, the decision precedes the end of the policy.
	for name, r := range map[string]replacement{"witnesses": witnessKeys(2), "log": logKey} {
		p, fork := newPast(tb, Options{}, replaceKeys(r)), newPast(tb, Options{})
		fork.forge(tb)
		fork.Use(tb, p.Envelope)
		fork.record(tb, fork.Coordinator)
		all = append(all, fork.aged("forged in a second history, after the change of the "+name, fork.prove(tb, 1), p.trustWithHistory()).refused(evidence.ErrNeedsProof, whyStale))
	}

	// If the log records the next policy a second time, only the admins' declaration of the
	// theft exposes the forgery.
	p := newPast(tb, Options{}, steal(signerKey, decidedAt+1))
	p.forge(tb)
	p.record(tb, p.Coordinator)
	all = append(all, p.aged("forged with a stolen key, and the end logged again", p.prove(tb, 2), p.bareTrust()).refused(evidence.ErrStolen, "its signer"))

	// A later policy that reinstates a stolen key does not convince a verifier whose
	// trusted policy declares the theft. That holds even though the theft is dated at entry
	// 1000, long after the decision.
	p = newPast(tb, Options{}, steal(signerKey, 1000))
	declaresTheft := p.trustWithHistory()
	p.applySteps(tb, edit(func(_ testing.TB, w *World, next *policy.Policy) {
		w.Signer = p.first.Signer
		next.Signers[0].Key, next.Stolen = w.Signer.VerifierKey, nil
	}))
	p.decide(tb, p.World, 2)
	all = append(all, p.aged("a stolen key in a later policy", nil, declaresTheft).refused(evidence.ErrStolen, "its signer"))

	return append(all, damagedProofs(tb)...)
}

// damagedProofs returns cases with genuine evidence and a proof that has one defect.
func damagedProofs(tb testing.TB) (all []Aged) {
	tb.Helper()
	p := newPast(tb, Options{}, replaceKeys(signerKey))
	early := p.prove(tb, 1)
	mallory := P256Key(tb, "mallory", "coordinator")
	foreign := p.Log.Record(tb, attest.RecordPolicy, mallory, p.Envelope)
	withdrawal := p.Log.Record(tb, attest.RecordWithdrawal, p.Coordinator, p.Envelope)
	useAsEnd := func(index int64) func(*evidence.Proof) {
		return func(proof *evidence.Proof) {
			proof.Record, proof.Inclusions[0].End = p.Log.Entries[index].Envelope, string(p.Log.Prove(tb, index).MarshalTLogProof())
		}
	}
	for _, c := range []struct {
		name, why string
		damage    func(*evidence.Proof)
	}{
		{"two checkpoints", "two checkpoints", func(proof *evidence.Proof) { proof.Inclusions[0].End = early.Inclusions[0].End }},
		{"a record by nobody's key", "not signed by a coordinator", useAsEnd(foreign)},
		{"a record of another kind", "not the record of policy 2", useAsEnd(withdrawal)},
		{"the place of another entry as the end", "record of policy 2: verifying inclusion", func(proof *evidence.Proof) {
			proof.Inclusions[0].End = string(p.Log.Prove(tb, foreign).MarshalTLogProof())
		}},
		{"a wrong path to the decision", "decision: verifying inclusion", func(proof *evidence.Proof) {
			path := p.Log.Prove(tb, decidedAt)
			path.Hashes[0][0] ^= 1
			proof.Inclusions[0].Decision = string(path.MarshalTLogProof())
		}},
		{"no inclusion", "0 inclusions", func(proof *evidence.Proof) { proof.Inclusions = nil }},
	} {
		proof := p.prove(tb, 1)
		c.damage(proof)
		all = append(all, p.aged("proof with "+c.name, proof, p.bareTrust()).refused(evidence.ErrNotVerified, c.why))
	}
	return all
}

// agedChains returns cases that vary the pinned policy, the one that the verifier trusts,
// and the chain of policies that leads back from it. It includes the cases of [agedReuse].
func agedChains(tb testing.TB) []Aged {
	tb.Helper()
	// Renewals that replace no key. The policies get the serials 1, 2, 1003 and 1004.
	skipSerials := editRules(func(p *policy.Policy, _ *policy.Suite) { p.Serial += 1000 })
	p := newPast(tb, Options{}, nextYear)
	all := []Aged{p.aged("the bare next policy", nil, p.bareTrust())}
	p.applySteps(tb, skipSerials, nextYear)
	shortHistory := p.trustWithHistory()
	shortHistory.History = shortHistory.History[1:]
	all = append(all,
		p.aged("three renewals, one of which skips serials", nil, p.trustWithHistory()),
		p.aged("a history that the bundle completes", nil, shortHistory),
		p.aged("policies between are missing", nil, p.bareTrust()).refused(evidence.ErrNeedsProof, "has the policy before policy 1004"),
		p.aged("policies between are in the proof", p.prove(tb, 1), p.bareTrust()))

	// Policy 2 replaces the signer's key, policy 3 the witnesses, and policy 4 the log's
	// key. olderProof has a checkpoint from the time of policy 2, and newerProof has a
	// checkpoint from the time of policy 4.
	p = newPast(tb, Options{}, replaceKeys(signerKey))
	pinFirst, pinSecond, olderProof := evidence.Trust{Policy: p.policies[0]}, p.bareTrust(), p.prove(tb, 1)
	p.applySteps(tb, replaceKeys(witnessKeys(3)), replaceKeys(logKey))
	newerProof, combinedProof := p.prove(tb, 1), p.prove(tb, 1)
	combinedProof.Inclusions = slices.Concat(newerProof.Inclusions, olderProof.Inclusions)
	ownWitnesses := p.trustWithHistory()
	ownWitnesses.Witnesses = WitnessesOf(WitnessKey(tb, "mine"), WitnessKey(tb, "mine-too"))
	all = append(all,
		p.aged("a proof, and the evidence's own policy pinned", newerProof, pinFirst),
		p.aged("a proof from before the witnesses changed", olderProof, p.trustWithHistory()).refused(evidence.ErrNeedsProof, "not signed by"),
		p.aged("a proof from after the pinned witnesses", newerProof, pinSecond).refused(evidence.ErrNeedsProof, "not signed by"),
		p.aged("a proof that the verifier's own witnesses did not see", newerProof, ownWitnesses).refused(evidence.ErrNeedsProof, "not signed by"),
		p.aged("two inclusions, the newest policy pinned", combinedProof, p.bareTrust()),
		p.aged("two inclusions, a policy between pinned", combinedProof, pinSecond))

	// The next cases verify evidence against a chain that its policy is not part of.
	rival := newPast(tb, Options{Threshold: 3})
	all = append(all, rival.aged("a second policy 1 of the same admins", nil, p.trustWithHistory()).refused(policy.ErrStale, "does not follow"))

	other := New(tb, Options{})
	other.Admins = []attest.SigningKey{Ed25519Key(tb, "other", "admin-1"), Ed25519Key(tb, "other", "admin-2")}
	other.Log.Key = Ed25519Key(tb, "other", Origin)
	other.Use(tb, other.Seal(tb, other.policy()))
	for _, name := range []string{"policy 1 of another installation", "policy 2 of another installation"} {
		all = append(all, p.aged(name, nil, pinNewest(tb, other)).refused(evidence.ErrOtherInstallation, "another installation"))
		renew(tb, other)
	}
	return append(all, agedReuse(tb)...)
}

// agedReuse returns cases for a release under policy 2 that reuses signatures made under
// policy 1. Both must verify after further policy changes.
func agedReuse(tb testing.TB) []Aged {
	tb.Helper()
	w := New(tb, Options{Witnesses: 3, Artifacts: 1})
	p := &pastWorld{World: w, bundle: reusedAfter(replaceKeys(witnessKeys(2)))(tb, w)}
	p.record(tb, w.Coordinator)
	p.applySteps(tb, nextYear)
	renewed := p.aged("reused signatures, then a renewal", nil, p.bareTrust())
	p.applySteps(tb, steal(signerKey, p.entry()+1), replaceKeys(logKey))
	return []Aged{renewed, p.aged("reused signatures, then other keys", p.prove(tb, 1), p.bareTrust())}
}
