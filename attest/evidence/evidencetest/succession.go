package evidencetest

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// useNextPolicy puts a successor of the current policy in force in the test world w. change
// receives a shallow copy of the current policy, with the next serial.
func useNextPolicy(tb testing.TB, w *World, change func(p *policy.Policy)) {
	tb.Helper()
	next := w.Policy
	next.Serial, next.Previous = w.Version.Serial+1, w.Version.Digest
	change(&next)
	w.Use(tb, w.Seal(tb, next))
}

// changeLog puts a policy in force under which the log has the given origin, and the key
// that is derived from role and origin.
func changeLog(tb testing.TB, w *World, role, origin string) {
	tb.Helper()
	w.Log.Key = Ed25519Key(tb, role, origin)
	useNextPolicy(tb, w, func(p *policy.Policy) { p.Log.Key, p.Log.Origin = w.Log.Key.VerifierKey, origin })
}

// endLog is a step that gives the log a new key and a new origin.
func endLog(tb testing.TB, w *World) {
	tb.Helper()
	changeLog(tb, w, "log", "next.example.org")
}

// rotateLog is a step that gives the log a new key under the same origin.
func rotateLog(tb testing.TB, w *World) {
	tb.Helper()
	changeLog(tb, w, "next log", w.Policy.Log.Origin)
}

func renew(tb testing.TB, w *World) {
	tb.Helper()
	useNextPolicy(tb, w, func(p *policy.Policy) { p.Expires += day })
}

func changeSigner(tb testing.TB, w *World) {
	tb.Helper()
	w.Signer = P256Key(tb, "next signer", "signer")
	useNextPolicy(tb, w, func(p *policy.Policy) {
		p.Signers = []policy.Party{{Key: w.Signer.VerifierKey, NATS: NATSUser("signer")}}
	})
}

// step is a function that puts a new policy in force in w.
type step = func(tb testing.TB, w *World)

// releaseAfter returns a function that applies steps, makes a release, and returns its
// bundle with all policies.
func releaseAfter(steps ...step) func(tb testing.TB, w *World) *evidence.Bundle {
	return func(tb testing.TB, w *World) *evidence.Bundle {
		tb.Helper()
		policies := w.policiesAfter(tb, steps)
		parts := w.Release(tb, 2).Parts()
		parts.Policies = policies
		return build(tb, parts)
	}
}

// reusedAfter is like [releaseAfter], but the release reuses the signatures of a release
// from before the steps. Its bundle therefore also has that release's decision.
func reusedAfter(steps ...step) func(tb testing.TB, w *World) *evidence.Bundle {
	return func(tb testing.TB, w *World) *evidence.Bundle {
		tb.Helper()
		first := w.Release(tb, 2)
		policies := w.policiesAfter(tb, steps)
		second := w.Release(tb, 3)
		second.Signatures = first.Signatures
		parts := second.Parts()
		parts.Policies = policies
		parts.Earlier = []evidence.Logged{{Envelope: first.Decision, Proof: w.Log.Prove(tb, first.DecisionIndex)}}
		return build(tb, parts)
	}
}

// policiesAfter applies steps, and returns the policy from before them, followed by the
// policy of each step.
func (w *World) policiesAfter(tb testing.TB, steps []step) []*attest.Envelope {
	tb.Helper()
	policies := []*attest.Envelope{w.Envelope}
	for _, s := range steps {
		s(tb, w)
		policies = append(policies, w.Envelope)
	}
	return policies
}

// pinNewest returns a trust that pins the current policy of w, so that a verifier trusts it
// from the start.
func pinNewest(_ testing.TB, w *World) evidence.Trust { return evidence.Trust{Policy: w.Envelope} }

// soundSuccessions returns valid cases with several successive policies. Each is verified
// once with the first policy pinned, and once with the last.
func soundSuccessions() []Sound {
	all := []step{changeSigner, endLog, rotateLog, renew}
	var out []Sound
	for _, c := range []struct {
		name  string
		build func(tb testing.TB, w *World) *evidence.Bundle
	}{
		{"chain of policies", releaseAfter(renew)},
		{"the log's key was rotated", releaseAfter(rotateLog)},
		{"the log has got another origin", releaseAfter(endLog)},
		{"signer, origin and the log's key changed", releaseAfter(all...)},
		{"signatures made on an earlier decision", reusedAfter()},
		{"signatures made under an earlier policy", reusedAfter(renew)},
		{"signatures made before the log's key was rotated", reusedAfter(rotateLog)},
		{"signatures made when the log had another origin", reusedAfter(endLog)},
		{"signatures made before the signer's key changed", reusedAfter(changeSigner)},
		{"signatures made before signer, origin and the log's key changed", reusedAfter(all...)},
	} {
		world := Options{Witnesses: 3}
		out = append(out,
			Sound{Name: c.name, World: world, Make: c.build},
			Sound{Name: c.name + ", the newest policy pinned", World: world, Make: c.build, Trust: pinNewest})
	}
	return out
}
