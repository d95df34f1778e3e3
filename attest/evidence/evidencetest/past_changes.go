package evidencetest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// nextYear puts a new policy in force in the test world w, so it can be used as a [step].
// The new policy differs in its dates, which lie after the expiry of the current policy.
func nextYear(tb testing.TB, w *World) {
	tb.Helper()
	editRules(func(p *policy.Policy, _ *policy.Suite) {
		p.Issued, p.Expires = p.Expires+day, p.Expires+300*day
		for i := range p.Rebuilders {
			p.Rebuilders[i].ValidFrom, p.Rebuilders[i].ValidUntil = p.Issued, p.Expires
		}
	})(tb, w)
}

// replacement replaces the keys of a role in w and p, and returns the old keys.
type replacement func(tb testing.TB, w *World, p *policy.Policy) []attest.VerifierKey

func publisherKey(tb testing.TB, w *World, p *policy.Policy) []attest.VerifierKey {
	old := w.Publisher
	w.Publisher = Ed25519Key(tb, "next publisher", old.Name())
	p.Publishers[0].Key = w.Publisher.VerifierKey
	return []attest.VerifierKey{old.VerifierKey}
}

func coordinatorKey(tb testing.TB, w *World, p *policy.Policy) []attest.VerifierKey {
	old := w.Coordinator
	w.Coordinator = P256Key(tb, "next coordinator", old.Name())
	p.Coordinators[0].Key = w.Coordinator.VerifierKey
	return []attest.VerifierKey{old.VerifierKey}
}

func signerKey(tb testing.TB, w *World, p *policy.Policy) []attest.VerifierKey {
	old := w.Signer
	w.Signer = P256Key(tb, "next signer", old.Name())
	p.Signers[0].Key = w.Signer.VerifierKey
	return []attest.VerifierKey{old.VerifierKey}
}

func logKey(tb testing.TB, w *World, p *policy.Policy) []attest.VerifierKey {
	old := w.Log.Key
	w.Log.Key = Ed25519Key(tb, "next log", "next.example.org")
	p.Log.Key, p.Log.Origin = w.Log.Key.VerifierKey, w.Log.Key.Name()
	return []attest.VerifierKey{old.VerifierKey}
}

// rebuilderKeys returns a replacement for the keys of the first n rebuilders.
func rebuilderKeys(n int) replacement {
	return func(tb testing.TB, w *World, p *policy.Policy) (old []attest.VerifierKey) {
		w.Rebuilders = slices.Clone(w.Rebuilders)
		for i, k := range w.Rebuilders[:n] {
			w.Rebuilders[i] = Ed25519Key(tb, "next rebuilder", k.Name())
			old, p.Rebuilders[i].Key = append(old, k.VerifierKey), w.Rebuilders[i].VerifierKey
		}
		return old
	}
}

// witnessKeys returns a replacement for the first n witnesses, which get new names and
// keys.
func witnessKeys(n int) replacement {
	return func(tb testing.TB, w *World, p *policy.Policy) (old []attest.VerifierKey) {
		w.Witnesses = slices.Clone(w.Witnesses)
		for i, k := range w.Witnesses[:n] {
			old, w.Witnesses[i] = append(old, k.VerifierKey), WitnessKey(tb, fmt.Sprintf("next-witness-%d", i+1))
		}
		w.Log.Witnesses, p.Witnesses = w.Witnesses, WitnessesOf(w.Witnesses...)
		return old
	}
}

// replaceKeys returns a step that replaces keys with r, without declaring the old keys
// stolen.
func replaceKeys(r replacement) step {
	return edit(func(tb testing.TB, w *World, p *policy.Policy) { r(tb, w, p) })
}

// steal returns a step that replaces keys with r. The new policy declares the old keys
// stolen; since is the index of the first log entry that this affects.
func steal(r replacement, since int64) step {
	return edit(func(tb testing.TB, w *World, p *policy.Policy) {
		for _, key := range r(tb, w, p) {
			p.Stolen = append(p.Stolen, policy.Stolen{Key: key, Since: since})
		}
	})
}

func replaceCertificates(tb testing.TB, _ *World, p *policy.Policy) {
	for i := range p.Suites[0].Certificates {
		p.Suites[0].Certificates[i].Fingerprint = Certify(tb, fmt.Sprint("next-", i)).Fingerprint()
	}
}

func addRebuilder(tb testing.TB, _ *World, p *policy.Policy) {
	r, s := p.Rebuilders[0], &p.Suites[0]
	r.Key, r.NATS, r.Operator = Ed25519Key(tb, "rebuilder", "newcomer").VerifierKey, NATSUser("newcomer"), "newcomer"
	p.Rebuilders, s.Rebuilders = append(p.Rebuilders, r), append(s.Rebuilders, "newcomer")
	s.Threshold, s.Settle = 3, hour
}

// policyChange is a change of policy, with its expected effect on evidence that was made
// before it. Such evidence may stay valid, depend on a stolen key, or need an
// [evidence.Proof], which shows that the decision was logged before the change.
type policyChange struct {
	name       string
	world      Options
	step       step
	needsProof string // expected error text if the evidence then needs a proof
	stolen     string // expected error text if the evidence then depends on a stolen key

	// insecure is true if the verifier must warn of an insecure policy in the case without
	// a proof. unwitnessed is true if it must warn of too few witnesses in the case with a
	// proof.
	insecure, unwitnessed bool
}

// releaseChanges returns the changes for the evidence of a release. By default three
// rebuilders vote and three witnesses cosign, and two of each are needed, so one is spare.
// In the names, "before" and "afterwards" relate a theft to the decision at the log entry
// [decidedAt].
func releaseChanges() []policyChange {
	twoAgree := Options{Votes: func(tb testing.TB, r *Release) []*attest.Envelope {
		return []*attest.Envelope{r.Vote(tb, r.World.Rebuilders[0], r.Artifacts), r.Vote(tb, r.World.Rebuilders[1], r.Artifacts)}
	}}
	dissent := Options{Change: allowOneDissent, Votes: func(tb testing.TB, r *Release) []*attest.Envelope {
		return append(twoAgree.Votes(tb, r), dissentingVote(tb, r, r.World.Rebuilders[2]))
	}}
	const whyTooFew = "too few operators agree"
	return []policyChange{
		{name: "dates", step: nextYear},
		{name: "a rebuilder added", step: edit(addRebuilder)},
		{name: "a shorter deadline", step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Deadline, s.Retries = 60, 0 })},
		{name: "a spare rebuilder's key", step: replaceKeys(rebuilderKeys(1))},
		{name: "a spare witness", step: replaceKeys(witnessKeys(1))},
		{name: "no longer insecure", insecure: true, world: Options{Change: func(p *policy.Policy) { p.Insecure = true }}, step: editRules(func(p *policy.Policy, _ *policy.Suite) {
			p.Insecure = false
		})},
		{name: "confirmed builds, and all files were claimed", step: editRules(func(p *policy.Policy, _ *policy.Suite) { requireConfirmedBuilds(p) })},
		{name: "confirmed builds, and a file was not claimed", world: Options{Claimed: 1}, step: editRules(func(p *policy.Policy, _ *policy.Suite) { requireConfirmedBuilds(p) }), needsProof: whyTooFew},
		{name: "the publisher's key", step: replaceKeys(publisherKey), needsProof: "key of publisher"},
		{name: "the coordinator's key", step: replaceKeys(coordinatorKey), needsProof: "key of coordinator"},
		{name: "the signer's key", step: replaceKeys(signerKey), needsProof: "key of signer"},
		{name: "the log", step: replaceKeys(logKey), needsProof: "the log has another key"},
		{name: "two rebuilders' keys", step: replaceKeys(rebuilderKeys(2)), needsProof: whyTooFew},
		{name: "two witnesses", step: replaceKeys(witnessKeys(2)), needsProof: "not cosigned by enough"},
		{name: "the first witnesses", unwitnessed: true, world: Options{Change: func(p *policy.Policy) { p.Witnesses = policy.Witnesses{} }}, step: replaceKeys(witnessKeys(3)), needsProof: "not cosigned by enough"},
		{name: "the certificate", step: edit(replaceCertificates), needsProof: "certificate"},
		{name: "a higher threshold", world: twoAgree, step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Threshold = 3 }), needsProof: whyTooFew},
		{name: "less dissent", world: dissent, step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.MaxDissent = 0 }), needsProof: "dissent"},
		{name: "two operators merged", world: twoAgree, step: editRules(func(p *policy.Policy, _ *policy.Suite) { p.Rebuilders[1].Operator = p.Rebuilders[0].Operator }), needsProof: whyTooFew},
		{name: "a key's validity cut short", world: twoAgree, step: editRules(func(p *policy.Policy, _ *policy.Suite) { p.Rebuilders[0].ValidUntil = Opened }), needsProof: whyTooFew},
		{name: "derived values allowed", step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.RPMHeaders = true })},
		{name: "the certificate for Secure Boot", world: Options{Derived: true}, needsProof: "certificate", step: edit(func(tb testing.TB, _ *World, p *policy.Policy) {
			next, _ := SecureBoot(tb, 1)
			p.Suites[0].SecureBoot = []string{next.Fingerprint()}
		})},
		{name: "other kinds", step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Kinds = []string{"rpm"} }), needsProof: "kind"},
		{name: "other sources", step: editRules(func(p *policy.Policy, _ *policy.Suite) { p.Publishers[0].Sources = []string{"other"} }), needsProof: "may not request"},
		{name: "a spare rebuilder stolen before", step: steal(rebuilderKeys(1), decidedAt)},
		{name: "a spare witness stolen before", step: steal(witnessKeys(1), 0)},
		{name: "two rebuilders stolen afterwards", step: steal(rebuilderKeys(2), decidedAt+1), needsProof: whyTooFew},
		{name: "the signer stolen afterwards", step: steal(signerKey, decidedAt+1), needsProof: "key of signer"},
		{name: "the log stolen afterwards", step: steal(logKey, decidedAt+1), needsProof: "the log has another key"},
		{name: "two rebuilders stolen before", step: steal(rebuilderKeys(2), decidedAt), stolen: whyTooFew},
		{name: "two witnesses stolen before", step: steal(witnessKeys(2), decidedAt), stolen: "too few witnesses"},
		{name: "the publisher stolen before", step: steal(publisherKey, decidedAt), stolen: "its publisher"},
		{name: "the coordinator stolen before", step: steal(coordinatorKey, decidedAt), stolen: "its coordinator"},
		{name: "the signer stolen before", step: steal(signerKey, decidedAt), stolen: "its signer"},
		{name: "the log stolen before", step: steal(logKey, decidedAt), stolen: "its log"},
	}
}

// indexChanges returns the changes for the evidence of an apt index.
func indexChanges() []policyChange {
	all := []policyChange{
		{name: "dates", step: nextYear},
		{name: "all rebuilders stolen before", step: steal(rebuilderKeys(3), 0)},
		{name: "the signer's key", step: replaceKeys(signerKey), needsProof: "key of signer"},
		{name: "two witnesses", step: replaceKeys(witnessKeys(2)), needsProof: "not cosigned by enough"},
		{name: "the certificate", step: edit(replaceCertificates), needsProof: "no longer signs"},
		{name: "a stricter rule", step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Indexes[0].Rule = attest.IndexAll }), needsProof: "other rules"},
		{name: "relations switched on", step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Indexes[0].Relations = true }), needsProof: "other rules"},
		{
			name: "relations switched off", world: Options{Change: func(p *policy.Policy) { p.Suites[0].Indexes[0].Relations = true }},
			step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Indexes[0].Relations = false }),
		},
		{name: "keep_exempted switched on", step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Indexes[0].KeepExempted = true })},
		{
			name: "keep_exempted switched off", world: Options{Change: func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = true }},
			step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Indexes[0].KeepExempted = false }), needsProof: "other rules",
		},
		{
			name: "exempt_names switched off", world: Options{Change: func(p *policy.Policy) { p.Suites[0].Indexes[0].ExemptNames = true }},
			step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Indexes[0].ExemptNames = false }), needsProof: "other rules",
		},
		{name: "a shorter validity", step: editRules(func(_ *policy.Policy, s *policy.Suite) { s.Indexes[0].Validity = day }), needsProof: "the policy allows"},
		{name: "the publisher stolen before", step: steal(publisherKey, decidedAt), stolen: "its publisher"},
	}
	for i := range all {
		all[i].world.Index = policy.IndexApt
	}
	return all
}

// agedByChanges returns a test case without a proof for each of changes. Where that case
// must fail, it adds a second case with a proof.
func agedByChanges(tb testing.TB, changes []policyChange) (all []Aged) {
	tb.Helper()
	for _, c := range changes {
		p := newPast(tb, c.world, c.step)
		unproven, proven := p.aged(c.name, nil, p.trustWithHistory()), p.aged(c.name+", with a proof", p.prove(tb, 1), p.bareTrust())
		unproven.Insecure, proven.Unwitnessed = c.insecure, c.unwitnessed
		switch {
		case c.stolen != "":
			all = append(all, unproven.refused(evidence.ErrStolen, c.stolen), proven.refused(evidence.ErrStolen, c.stolen))
		case c.needsProof != "":
			all = append(all, unproven.refused(evidence.ErrNeedsProof, c.needsProof), proven)
		default:
			all = append(all, unproven)
		}
	}
	return all
}
