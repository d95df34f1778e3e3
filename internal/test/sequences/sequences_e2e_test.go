//go:build e2e

// Package sequences_test plays random sequences of events with a real coordinator and two
// real signers, and compares what they sign with a model. The model states the promises of
// the manual, and shares no code with the product.
//
// A seed gives about 100 steps: requests, votes, dissent and deadlines; versions that enter
// and leave an apt index; exemptions, withdrawals, lifts and approvals; stolen, revoked and
// rotated keys; and backups, restores, and signers that stop or join. The test fails if a
// signer returns a signature that the model forbids, if a request that the model allows is
// not signed, or if the queue opens other requests than the model.
//
// Where the manual promises no result, the test accepts both results for an index, and
// leaves out any other step. The index always has the rule all, exempt_names and
// keep_exempted. The test casts the votes itself, so it does not test the rebuilder. The
// bus chooses which signer responds, so a failure may need several runs to appear again.
package sequences_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

// length is the number of steps after which a plan ends its open releases.
const length = 100

// This seed has every kind of step. Its steps also try to roll a package back through a misnamed file, to
// outrun a dissent with a new attempt, and to keep a thief's file by ending its exemption early.
const defaultSeed = 2078

var seed = flag.Int("sequences.seed", defaultSeed, "the seed of the short test's steps")

func TestMain(m *testing.M) { postgrestest.Main(m) }

func TestE2ESignersSignWhatTheModelAllowsAndNothingElse(t *testing.T) {
	t.Parallel()
	play(t, *seed)
}

func TestE2EARevocationSurvivesARestore(t *testing.T) {
	t.Parallel()
	for _, k := range []kind{restore, restoreWithoutSigners} {
		t.Run(string(k), func(t *testing.T) {
			t.Parallel()
			playSteps(t, []step{
				{kind: backUp},
				{kind: stopSigner, signer: 2},
				{kind: revoke, use: policy.UseApproved, signer: 1},
				{kind: k},
				{kind: stopSigner, signer: 1},
				{kind: approve, file: images[0], approvers: 2},
			})
		})
	}
}

// A change of the planner changes the steps of every seed.
func TestE2ETheDefaultSeedHasEveryKindOfStep(t *testing.T) {
	t.Parallel()
	steps := plans(length).Example(defaultSeed)
	for k := range weights {
		if !slices.ContainsFunc(steps, func(s step) bool { return s.kind == k }) {
			t.Errorf("no step is %q; choose another default seed", k)
		}
	}
}

// play takes the steps of a seed in a new installation.
func play(t *testing.T, seed int) {
	t.Helper()
	t.Logf("repeat these steps with -sequences.seed %d", seed)
	playSteps(t, plans(length).Example(seed))
}

func playSteps(t *testing.T, steps []step) {
	t.Helper()
	m := newModel()
	in := install(t)
	for i, s := range steps {
		want := m.judge(s)
		t.Log(describe(i+1, s, want))
		result := in.take(s, m, want.verdict)
		if result != want.verdict {
			t.Logf("     It %s.", result)
		}
		m.apply(s, result)
		in.awaitReleases(m)
		in.signatures.check(t)
	}
	in.stopAll()
	in.signatures.check(t)
}

func describe(number int, s step, want judgement) string {
	line := fmt.Sprintf("%3d. %v", number, s)
	if want.verdict != "" {
		line += ": " + string(want.verdict)
	}
	if want.why != "" {
		line += ", because " + want.why
	}
	return line
}
