package evidencetest

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// Sound is a test case for valid evidence, which every implementation of the verifier must
// accept.
type Sound struct {
	Name  string
	World Options // options of the test [World]
	// Make returns the bundle. If Make is nil, the case uses the bundle of the world's first release.
	Make func(tb testing.TB, w *World) *evidence.Bundle
	// Trust returns the verifier's trust file, and is called after the bundle was made. If
	// it is nil, the verifier trusts the world's first policy.
	Trust func(tb testing.TB, w *World) evidence.Trust
	// Unwitnessed is true if the verifier's report must warn that too few independent
	// witnesses are required to cosign the log.
	Unwitnessed bool
}

// Case returns the bundle, the trust, and the name and content of one of the release's
// files.
func (s Sound) Case(tb testing.TB) (b *evidence.Bundle, trust evidence.Trust, name string, file []byte) {
	tb.Helper()
	w := New(tb, s.World)
	trust = evidence.Trust{Policy: w.Envelope}
	r := w.Release(tb, 1)
	if s.Make != nil {
		b = s.Make(tb, w)
	} else {
		b = r.Bundle(tb)
	}
	if s.Trust != nil {
		trust = s.Trust(tb, w)
	}
	return b, trust, artifactname.Short(r.Artifacts[0].Name), r.Files[0]
}

// allowOneDissent lets one operator dissent, that is, vote for other files than the rest.
// It also sets the settle time, the wait for missing votes, to 60 seconds.
func allowOneDissent(p *policy.Policy) { p.Suites[0].MaxDissent, p.Suites[0].Settle = 1, 60 }

// dissentingVote returns a vote by key in which the first artifact has a different digest.
func dissentingVote(tb testing.TB, r *Release, key attest.SigningKey) *attest.Envelope {
	tb.Helper()
	other := append(attest.Artifacts{}, r.Artifacts...)
	other[0].SHA256[0] ^= 1
	return r.Vote(tb, key, other)
}

// twoVotes returns agreeing votes of only the first two rebuilders. Their builds end 40
// seconds before the decision.
func twoVotes(tb testing.TB, r *Release) []*attest.Envelope {
	tb.Helper()
	k := r.World.Rebuilders
	return []*attest.Envelope{r.Vote(tb, k[0], r.Artifacts), r.Vote(tb, k[1], r.Artifacts)}
}

// Sounds returns the test cases for valid evidence of releases.
func Sounds() []Sound {
	return slices.Concat(soundSuccessions(), soundGit(), soundDerived(), []Sound{
		{Name: "three rebuilders", Unwitnessed: true},
		{Name: "seven rebuilders", World: Options{Rebuilders: 7, Threshold: 4, Artifacts: 5}, Unwitnessed: true},
		{Name: "some of the files claimed", World: Options{Artifacts: 3, Claimed: 2}, Unwitnessed: true},
		{Name: "a confirmed build", World: Options{Claimed: 2, Change: requireConfirmedBuilds}, Unwitnessed: true},
		{Name: "all files claimed, and others allowed", World: Options{Claimed: 2}, Unwitnessed: true},
		{Name: "one dissents in a file that is not claimed", World: Options{Claimed: 1, Rebuilders: 5, Change: allowOneDissent, Votes: func(tb testing.TB, r *Release) []*attest.Envelope {
			k, other := r.World.Rebuilders, slices.Clone(r.Artifacts)
			other[1].SHA256[0] ^= 1
			return []*attest.Envelope{r.Vote(tb, k[0], r.Artifacts), r.Vote(tb, k[1], r.Artifacts), r.Vote(tb, k[2], r.Artifacts), r.Vote(tb, k[3], other)}
		}}, Unwitnessed: true},
		{Name: "insecure policy", World: Options{Change: func(p *policy.Policy) { p.Insecure = true }}, Unwitnessed: true},
		{Name: "one dissents", World: Options{Rebuilders: 5, Change: allowOneDissent, Votes: func(tb testing.TB, r *Release) []*attest.Envelope {
			k := r.World.Rebuilders
			return []*attest.Envelope{r.Vote(tb, k[0], r.Artifacts), r.Vote(tb, k[1], r.Artifacts), r.Vote(tb, k[2], r.Artifacts), dissentingVote(tb, r, k[3])}
		}}, Unwitnessed: true},
		{Name: "one equivocates", World: Options{Rebuilders: 5, Change: allowOneDissent, Votes: func(tb testing.TB, r *Release) []*attest.Envelope {
			k := r.World.Rebuilders
			return []*attest.Envelope{
				r.Vote(tb, k[0], r.Artifacts), r.Vote(tb, k[1], r.Artifacts), r.Vote(tb, k[2], r.Artifacts), r.Vote(tb, k[3], r.Artifacts), dissentingVote(tb, r, k[3]),
			}
		}}, Unwitnessed: true},
		{Name: "one votes after a report, one only reports", World: Options{Change: allowOneDissent, Votes: func(tb testing.TB, r *Release) []*attest.Envelope {
			k := r.World.Rebuilders
			return []*attest.Envelope{
				r.Report(tb, k[0], attest.InfraError), r.Vote(tb, k[0], r.Artifacts), r.Vote(tb, k[1], r.Artifacts), r.Report(tb, k[2], attest.BuildFailed),
			}
		}}, Unwitnessed: true},
		{Name: "two rebuilders of one operator", World: Options{Rebuilders: 4, Threshold: 2, Change: func(p *policy.Policy) {
			p.Rebuilders[1].Operator = p.Rebuilders[0].Operator
		}}, Unwitnessed: true},
		{Name: "some do not wait for the rest", World: Options{Rebuilders: 5, Change: allowOneDissent, Votes: func(tb testing.TB, r *Release) []*attest.Envelope {
			k := r.World.Rebuilders
			return []*attest.Envelope{r.Vote(tb, k[2], r.Artifacts), r.Vote(tb, k[3], r.Artifacts), r.Vote(tb, k[4], r.Artifacts)}
		}}, Unwitnessed: true},
		{Name: "the settle time has passed since the quorum", World: Options{Change: func(p *policy.Policy) {
			p.Suites[0].Settle, p.Suites[0].SettleFromQuorum = 40, true
		}, Votes: twoVotes}, Unwitnessed: true},
		{Name: "witnessed", World: Options{Witnesses: 3}},
		{Name: "a witness with a key of type ML-DSA-44", World: Options{Witnesses: 3, MLDSA44: true}},
		{Name: "SLSA's properties asked for", World: Options{Change: func(p *policy.Policy) { p.SLSAProperties = true }}, Unwitnessed: true},
		{Name: "SLSA's properties asked for, and one built alone", World: Options{Rebuilders: 2, Threshold: 1, Change: func(p *policy.Policy) {
			p.SLSAProperties, p.Insecure, p.Suites[0].Settle = true, true, 60
		}, Votes: func(tb testing.TB, r *Release) []*attest.Envelope {
			return []*attest.Envelope{r.Vote(tb, r.World.Rebuilders[0], r.Artifacts)}
		}}, Unwitnessed: true},
		{Name: "witnesses that may be one operator and the log's", World: Options{Witnesses: 3, Change: func(p *policy.Policy) {
			p.Witnesses.Keys[0].Operator = p.Log.Operator
		}}, Unwitnessed: true},
		{Name: "a witness away", World: Options{Witnesses: 3}, Make: func(tb testing.TB, w *World) *evidence.Bundle {
			w.Log.Witnesses = w.Witnesses[1:]
			return w.Release(tb, 2).Bundle(tb)
		}},
		{Name: "a witness that came back", World: Options{Witnesses: 3}, Make: func(tb testing.TB, w *World) *evidence.Bundle {
			r := w.Release(tb, 2)
			w.Release(tb, 3) // the log grows meanwhile
			// The second attempt opens an hour after Opened, has a deadline of 3600 seconds,
			// and then a grace period of 600. The second witness, who completes the quorum,
			// cosigns the new proofs in the last second of that period.
			w.Log.Now = Opened + hour + 3600 + 599
			b := r.Bundle(tb)
			reproveDecision(tb, r, b)
			reproveOpening(tb, r, b)
			return b
		}},
		{Name: "signatures that nobody knows", World: Options{Witnesses: 3}, Make: func(tb testing.TB, w *World) *evidence.Bundle {
			b := w.Release(tb, 2).Bundle(tb)
			changeCheckpoint(b, func(note []byte) []byte {
				note = append(note, Unknown("mirror.example.net")...)
				note = append(note, Unknown(w.Witnesses[0].Name())...)
				return append(note, PlainSignature(tb, note, w.Witnesses[1])...)
			})
			return b
		}},
		{Name: "witnesses of the verifier's own", World: Options{Witnesses: 3, Change: func(p *policy.Policy) {
			p.Witnesses = policy.Witnesses{}
		}}, Trust: func(_ testing.TB, w *World) evidence.Trust {
			return evidence.Trust{Policy: w.Envelope, Witnesses: WitnessesOf(w.Witnesses...)}
		}},
		{Name: "witnesses of a later policy", World: Options{Witnesses: 3, Change: func(p *policy.Policy) {
			p.Witnesses = policy.Witnesses{}
		}}, Unwitnessed: true, Make: func(tb testing.TB, w *World) *evidence.Bundle {
			first := w.Envelope
			next := w.Policy
			next.Serial, next.Previous, next.Witnesses = 2, first.Digest(), WitnessesOf(w.Witnesses...)
			w.Use(tb, w.Seal(tb, next))
			parts := w.Release(tb, 2).Parts()
			parts.Policies = []*attest.Envelope{first, w.Envelope}
			return build(tb, parts)
		}},
	})
}

func build(tb testing.TB, parts evidence.Parts) *evidence.Bundle {
	tb.Helper()
	b, err := evidence.Build(parts)
	if err != nil {
		tb.Fatal(err)
	}
	return b
}
