package evidencetest

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// spoiledStatements returns the test cases that a verifier must refuse because of a defect
// in the request, the votes, the artifacts or the claim. The claim describes the
// publisher's own build of all or some files; the request contains only its salted digest.
// Step names the check that must fail, and Why is a part of its error text.
func spoiledStatements() []Spoil {
	return []Spoil{
		{Name: "vote altered", Step: "votes", Why: "signature does not verify", Spoil: func(tb testing.TB, _ *Release, b *evidence.Bundle) {
			b.Votes[0] = replaceInPayload(tb, b.Votes[0], `"isolation":"bwrap"`, `"isolation":"userns"`)
			sortVotes(b)
		}},
		{Name: "vote by an unknown rebuilder", Step: "votes", Why: "mallory", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Votes[0] = r.Vote(tb, Ed25519Key(tb, "rebuilder", "mallory"), r.Artifacts)
			sortVotes(b)
		}},
		{Name: "vote under a key of the same name", Step: "votes", Why: "signature does not verify", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Votes[0] = r.Vote(tb, Ed25519Key(tb, "mallory", "rebuilder-1"), r.Artifacts)
			sortVotes(b)
		}},
		{Name: "vote from another release", Step: "votes", Why: "another release", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Votes[0] = r.World.Release(tb, 2).Votes[0]
			sortVotes(b)
		}},
		{Name: "vote twice", Step: "votes", Why: "listed twice", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Votes = slices.Insert(b.Votes, 0, b.Votes[0])
		}},
		{Name: "vote dropped", Step: "verdict", Why: "lists 3 votes and reports, the bundle contains 2", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Votes = b.Votes[1:]
		}},
		{Name: "votes below the threshold", Step: "agreement", Why: "do not agree", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Votes = b.Votes[:1]
		}},
		{Name: "vote that the decision does not list", Step: "verdict", Why: "lists 2 votes and reports, the bundle contains 3", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			d := r.Decided()
			d.Votes = d.Votes[1:]
			redecide(tb, r, b, r.World.Signer, d)
		}},
		{Name: "vote exchanged for another one of its rebuilder", Step: "verdict", Why: "lists other votes and reports", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			vote, err := attest.ParseRebuild(r.Votes[0].Payload)
			if err != nil {
				tb.Fatal(err)
			}
			vote.Finished++
			b.Votes = []*attest.Envelope{seal(tb, r.World.Rebuilders[0], vote), r.Votes[1], r.Votes[2]}
			sortVotes(b)
		}},
		{Name: "decided before the settle time has passed since the quorum", Step: "agreement", Why: "do not agree (waiting)", World: Options{Change: func(p *policy.Policy) {
			p.Suites[0].Settle, p.Suites[0].SettleFromQuorum = 40, true
		}, Votes: twoVotes}, Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			d := r.Decided()
			d.Decided--
			redecide(tb, r, b, r.World.Signer, d)
		}},
		{Name: "a voter who differs", Step: "agreement", Why: "do not agree (held)", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			other := slices.Clone(r.Artifacts)
			other[0].SHA256[0] ^= 1
			b.Votes = []*attest.Envelope{r.Votes[0], r.Votes[1], r.Vote(tb, r.World.Rebuilders[2], other)}
			sortVotes(b)
		}},
		{Name: "other artifact list", Step: "decision in the log", Why: "another artifact set", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Artifacts = slices.Clone(b.Artifacts)
			b.Artifacts[0].Size++
		}},
		{Name: "artifact of a kind that the suite has not", Step: "artifacts", Why: "rpm", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Artifacts = slices.Clone(b.Artifacts)
			b.Artifacts[0].Kind = "rpm"
		}},
		{Name: "agreed on another set than decided", Step: "verdict", Why: "another artifact set", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Artifacts = slices.Clone(b.Artifacts)
			b.Artifacts[0].SHA512[0] ^= 1
			set, err := b.Artifacts.SetDigest()
			if err != nil {
				tb.Fatal(err)
			}
			d := r.Decided()
			d.Set, d.Artifacts = set, attest.AgreedOf(b.Artifacts)
			redecide(tb, r, b, r.World.Signer, d)
		}},
		{Name: "claim not opened", Step: "claim", Why: "lacks the claim", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) { b.Claim = nil }},
		{Name: "other claim salt", Step: "claim", Why: "does not match its digest", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Claim = &attest.Claim{Salt: attest.Digest{1}, Set: b.Claim.Set}
		}},
		{Name: "claim about all files said to be about some", Step: "claim", Why: "does not match its digest", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Claim = &attest.Claim{Files: &r.Artifacts, Salt: b.Claim.Salt, Set: b.Claim.Set}
		}},
		{Name: "other files said to be claimed", World: Options{Artifacts: 3, Claimed: 2}, Step: "claim", Why: "does not match its digest", Spoil: func(_ testing.TB, r *Release, b *evidence.Bundle) {
			files := r.Artifacts[1:]
			b.Claim = &attest.Claim{Files: &files, Salt: b.Claim.Salt, Set: b.Claim.Set}
		}},
		{Name: "claim about some files said to be about all", World: Options{Claimed: 1}, Step: "agreement", Why: "differs from the one that the publisher built", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Claim = &attest.Claim{Salt: b.Claim.Salt, Set: b.Claim.Set}
		}},
		{
			Name: "an unclaimed file beside a confirmed build", World: Options{Artifacts: 2, Claimed: 2, Change: requireConfirmedBuilds}, Step: "agreement", Why: "which lacks unclaimed.deb",
			Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
				extra := attest.Artifact{Name: "unclaimed.deb", Kind: "deb", Size: 1, SHA256: attest.Digest{1}, SHA512: b.Artifacts[0].SHA512}
				b.Claim, b.Artifacts = r.Claim, append(slices.Clone(b.Artifacts), extra)
				d := r.Decided()
				// Claim serves only to compute the set's digest. All rebuilders then vote
				// for the new set.
				d.Set, d.Artifacts, d.Votes, b.Votes = Claim(tb, b.Artifacts).Set, attest.AgreedOf(b.Artifacts), nil, nil
				for _, key := range r.World.Rebuilders {
					vote := r.Vote(tb, key, b.Artifacts)
					b.Votes, d.Votes = append(b.Votes, vote), append(d.Votes, vote.Digest())
				}
				sortVotes(b)
				attest.SortDigests(d.Votes)
				redecide(tb, r, b, r.World.Signer, d)
			},
		},
		{
			Name: "a claimed file that all built differently", World: Options{Claimed: 1}, Step: "agreement", Why: "differ from the claim in hello-0000_",
			Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
				b.Artifacts = slices.Clone(b.Artifacts)
				b.Artifacts[0].SHA512[0] ^= 1
				d := r.Decided()
				// Claim serves only to compute the set's digest. All rebuilders then vote
				// for the new set.
				d.Set, d.Artifacts, d.Votes, b.Votes = Claim(tb, b.Artifacts).Set, attest.AgreedOf(b.Artifacts), nil, nil
				for _, key := range r.World.Rebuilders {
					vote := r.Vote(tb, key, b.Artifacts)
					b.Votes, d.Votes = append(b.Votes, vote), append(d.Votes, vote.Digest())
				}
				sortVotes(b)
				attest.SortDigests(d.Votes)
				redecide(tb, r, b, r.World.Signer, d)
				b.Signatures, b.Certificates = []evidence.Signature{}, [][]byte{}
			},
		},
		{Name: "request altered", Step: "request", Why: "signature does not verify", Spoil: func(tb testing.TB, _ *Release, b *evidence.Bundle) {
			b.Request = replaceInPayload(tb, b.Request, `"version":"2.10-3"`, `"version":"2.10-4"`)
		}},
		{Name: "request of another publisher", Step: "request", Why: "mallory", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			key := Ed25519Key(tb, "publisher", "mallory")
			request, err := attest.ParseRequest(r.Request.Payload)
			if err != nil {
				tb.Fatal(err)
			}
			request.Publisher = key.Name()
			if b.Request, err = request.Seal(key); err != nil {
				tb.Fatal(err)
			}
		}},
		{Name: "request for another suite", Step: "request", Why: "testing", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			request, err := attest.ParseRequest(r.Request.Payload)
			if err != nil {
				tb.Fatal(err)
			}
			request.Suite = "testing"
			if b.Request, err = request.Seal(r.World.Publisher); err != nil {
				tb.Fatal(err)
			}
		}},
		{Name: "other request than opened", Step: "opening", Why: "another request", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			request, err := attest.ParseRequest(r.Request.Payload)
			if err != nil {
				tb.Fatal(err)
			}
			request.Version = "2.10-4"
			if b.Request, err = request.Seal(r.World.Publisher); err != nil {
				tb.Fatal(err)
			}
		}},
	}
}
