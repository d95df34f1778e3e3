package signer_test

import (
	"context"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// In these tests, the coordinator refuses nothing. Two of three operators are a quorum, so the log alone
// does not show whether a release needed the first rebuilder's key.

const neededTheKey = "its quorum needed the key of rebuilder rebuilder-1"

// ballotBox is an archive that also has the votes of decisions, by their log entries.
type ballotBox struct {
	archive

	votes   map[int64]bus.DecidedVotes
	refuses bool // the coordinator does not know the question for votes
}

// VotesOf answers about one entry at a time, as a coordinator does if the votes are large.
func (b *ballotBox) VotesOf(ctx context.Context, entries []int64) ([]bus.DecidedVotes, error) {
	if b.refuses {
		return b.archive.VotesOf(ctx, entries)
	}
	return []bus.DecidedVotes{b.votes[entries[0]]}, nil
}

func (b *ballotBox) put(entry int64, decision *attest.Envelope, votes []*attest.Envelope) {
	d := bus.DecidedVotes{Decision: decision.Payload}
	for _, vote := range votes {
		d.Votes = append(d.Votes, vote.Payload)
	}
	b.votes[entry] = d
}

// votingBench is an [indexBench] whose coordinator sends votes.
type votingBench struct {
	*indexBench

	box *ballotBox
}

func newVotingBench(t *testing.T, rule attest.IndexRule) *votingBench {
	t.Helper()
	b := &votingBench{indexBench: newIndexBench(t, rule)}
	b.box = &ballotBox{archive: b.archive, votes: map[int64]bus.DecidedVotes{}}
	b.box.put(b.release.DecisionIndex, b.release.Decision, b.release.Votes)
	b.files = b.box
	b.restart(t)
	return b
}

// signedBy logs a signed release of a package on the votes of some rebuilders, and returns the log entry
// of its decision. The rebuilders in twice have also voted for other bytes.
func (b *votingBench) signedBy(t *testing.T, p evidencetest.Package, rebuilders []int, twice ...int) int64 {
	t.Helper()
	o := b.OpenVersion(t, evidencetest.Suite, p.Name, p.Version, 1)
	file := evidencetest.File(t, p.FileName(), p.Content)
	var votes []*attest.Envelope
	for _, i := range rebuilders {
		votes = append(votes, o.Vote(t, b.Rebuilders[i], file))
	}
	for _, i := range twice {
		votes = append(votes, o.Vote(t, b.Rebuilders[i], evidencetest.File(t, p.FileName(), "other bytes")))
	}
	d := o.Decided(t, b.World, file)
	d.Votes = nil
	for _, vote := range votes {
		d.Votes = append(d.Votes, vote.Digest())
	}
	attest.SortDigests(d.Votes)
	decision, err := d.Seal(b.Signer)
	if err != nil {
		t.Fatal(err)
	}
	entry := b.Log.Append(t, decision, b.Signer.VerifierKey)
	made, err := attest.SignaturesMade{
		Signer: b.Signer.Name(), Release: o.ID, Decision: decision.Digest(), LogIndex: entry,
		Certificate: b.Certificate.Fingerprint(), Kind: attest.SignatureKindOf(b.Certificate.Fingerprint()),
		Signatures: []attest.ArtifactSignature{{Artifact: file.Name, SHA512: file.SHA512, Signature: attest.SHA256([]byte("signature"))}},
	}.Seal(b.Signer)
	if err != nil {
		t.Fatal(err)
	}
	b.Log.Append(t, made, b.Signer.VerifierKey)
	b.publish(t)
	b.box.put(entry, decision, votes)
	return entry
}

func (b *indexBench) stealFirstRebuilder(t *testing.T, since int64) {
	t.Helper()
	b.Use(t, b.publishNextPolicy(t, func(p *policy.Policy) {
		stealRebuilders(t, since)(p)
		p.Stolen = p.Stolen[:1]
		p.Rebuilders[1] = b.Policy.Rebuilders[1]
	}))
}

func TestNoRuleLetsAnIndexListAPackageWhoseQuorumNeededAStolenKey(t *testing.T) {
	for _, rule := range attest.IndexRules() {
		t.Run(string(rule), func(t *testing.T) {
			b := newVotingBench(t, rule)
			early := evidencetest.Package{Name: "early", Version: "1.0-1", Content: "from before the theft"}
			b.signedBy(t, early, []int{0, 1})
			theft := b.signedBy(t, hello1, []int{0, 1})
			b.signedBy(t, world1, []int{0, 1, 2})
			b.publishIndex(t, b.archive.release(b.clock, early, hello1, world1))

			b.stealFirstRebuilder(t, theft)
			b.wantRefused(t, b.archive.release(b.clock, early, hello1, world1), hello1.FileName(), neededTheKey)

			b.signedBy(t, hello1, []int{1, 2})
			b.publishIndex(t, b.archive.release(b.clock, early, hello1, world1))
		})
	}
}

func TestAnOperatorWhoVotedTwiceDoesNotReplaceAStolenKey(t *testing.T) {
	b := newVotingBench(t, attest.IndexAll)
	b.signedBy(t, hello1, []int{0, 1, 2}, 2)
	b.stealFirstRebuilder(t, 0)
	b.wantRefused(t, b.archive.release(b.clock, hello1), hello1.FileName(), neededTheKey)
}

func TestADecidedIndexIsNotSignedOnceItsPackageTurnsOutToHaveNeededAStolenKey(t *testing.T) {
	b := newVotingBench(t, attest.IndexAll)
	b.signedBy(t, hello1, []int{0, 1})
	request, decision := b.decideIndex(t, b.archive.release(b.clock, hello1))
	b.stealFirstRebuilder(t, 0)
	wantRefusal(t, b.signer.SignIndex(t.Context(), request, decision.Digest()).Error, bus.KindDenied, neededTheKey)
}

func TestACoordinatorThatLiesAboutVotesGetsNoIndexDecided(t *testing.T) {
	for name, lie := range map[string]func(own, other bus.DecidedVotes) bus.DecidedVotes{
		"it sends nothing":           func(_, _ bus.DecidedVotes) bus.DecidedVotes { return bus.DecidedVotes{} },
		"it sends another release's": func(_, other bus.DecidedVotes) bus.DecidedVotes { return other },
		"it withholds a vote": func(own, _ bus.DecidedVotes) bus.DecidedVotes {
			own.Votes = own.Votes[1:]
			return own
		},
		"it adds a vote": func(own, other bus.DecidedVotes) bus.DecidedVotes {
			own.Votes = append(slices.Clone(own.Votes), other.Votes[1])
			return own
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newVotingBench(t, attest.IndexAll)
			own := b.signedBy(t, hello1, []int{0, 1})
			other := b.signedBy(t, world1, []int{1, 2})
			b.stealFirstRebuilder(t, 0)
			b.box.votes[own] = lie(b.box.votes[own], b.box.votes[other])
			text := b.archive.release(b.clock, hello1, world1)
			wantRefusal(t, b.signer.DecideIndex(t.Context(), b.request(t, text)).Error, bus.KindDenied, "submit --again")

			b.signedBy(t, hello1, []int{1, 2})
			b.publishIndex(t, text)
		})
	}
}

func TestMissingVotesDelayOnlyAnIndexThatMayDependOnAStolenKey(t *testing.T) {
	b := newVotingBench(t, attest.IndexAll)
	b.box.refuses = true
	b.signedBy(t, hello1, []int{0, 1})
	theft := b.signedBy(t, world1, []int{1, 2})
	b.stealFirstRebuilder(t, theft)
	b.publishIndex(t, b.archive.release(b.clock, hello1))
	text := b.archive.release(b.clock, hello1, world1)
	wantRefusal(t, b.signer.DecideIndex(t.Context(), b.request(t, text)).Error, bus.KindUnavailable, "must first read their votes")

	b.box.refuses = false
	b.publishIndex(t, text)
}
