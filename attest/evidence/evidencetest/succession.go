package evidencetest

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// useNextPolicy puts the next policy in force, with a change.
func useNextPolicy(tb testing.TB, w *World, change func(p *policy.Policy)) {
	tb.Helper()
	next := w.Policy
	next.Serial, next.Previous = w.Version.Serial+1, w.Version.Digest
	change(&next)
	w.Use(tb, w.Seal(tb, next))
}

// changeLog puts a policy in force under which the log has another key, and
// possibly another origin.
func changeLog(tb testing.TB, w *World, key, origin string) {
	tb.Helper()
	w.Log.Key = Ed25519Key(tb, key, origin)
	useNextPolicy(tb, w, func(p *policy.Policy) { p.Log.Key, p.Log.Origin = w.Log.Key.VerifierKey, origin })
}

func endLog(tb testing.TB, w *World) {
	tb.Helper()
	changeLog(tb, w, "log", "next.example.org")
}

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

// step puts a policy in force.
type step = func(tb testing.TB, w *World)

// releaseAfter is the evidence of a release after some changes of policy, which
// carries all policies.
func releaseAfter(steps ...step) func(tb testing.TB, w *World) *evidence.Bundle {
	return func(tb testing.TB, w *World) *evidence.Bundle {
		tb.Helper()
		policies := w.policiesAfter(tb, steps)
		parts := w.Release(tb, 2).Parts()
		parts.Policies = policies
		return build(tb, parts)
	}
}

// reusedAfter is the same where the artifacts were signed before the changes.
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

// policiesAfter takes the steps and returns all policies, oldest first.
func (w *World) policiesAfter(tb testing.TB, steps []step) []*attest.Envelope {
	tb.Helper()
	policies := []*attest.Envelope{w.Envelope}
	for _, s := range steps {
		s(tb, w)
		policies = append(policies, w.Envelope)
	}
	return policies
}

// pinNewest is the trust of somebody who pinned the policy in force.
func pinNewest(_ testing.TB, w *World) evidence.Trust { return evidence.Trust{Policy: w.Envelope} }

// soundSuccessions are about policies that came after one another, seen from
// the first of them and from the last.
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
