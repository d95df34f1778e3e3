package policy_test

import (
	"strconv"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func BenchmarkEvaluateSevenRebuilders(b *testing.B) {
	names := []string{"alpha", "beta", "gamma", "delta", "epsilon", "zeta", "eta"}
	c := newCase(newPolicy(5, 1, names...))
	claim("x")(&c)
	for _, name := range names {
		c.Votes = append(c.Votes, built(name, "x"))
	}
	b.ReportAllocs()
	for b.Loop() {
		if v := policy.Evaluate(c, opened); v.Outcome != policy.Agreed {
			b.Fatal(v.Explanation)
		}
	}
}

// A coordinator does this between its start and its first evidence. The time per policy must not grow.
func BenchmarkCheckAChain(b *testing.B) {
	for _, length := range []int{31, 310, 3100} {
		b.Run(strconv.Itoa(length), func(b *testing.B) {
			all := []*attest.Envelope{sign(b, newPolicy(2, 0, "alpha", "beta", "gamma"), "ann", "bob")}
			for i := range length - 1 {
				all = append(all, sign(b, after(all[i], nil), "ann", "bob"))
			}
			for b.Loop() {
				chain := testkit.Must(policy.Pin(all[0]))
				for _, e := range all[1:] {
					testkit.Check(b, chain.Add(e))
				}
				if kept := chain.To(chain.Newest().Digest); len(kept) != 2 {
					b.Fatalf("%d policies were kept", len(kept))
				}
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*length), "µs/policy")
		})
	}
}
