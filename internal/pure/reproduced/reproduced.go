// Package reproduced says when a decided file may be called reproduced. It changes no decision: a
// suite with a threshold of 1 also signs a file that nobody has compared with another build.
package reproduced

import (
	"github.com/reprosign/reprosign/attest"
)

// BuiltOnce is what commands and pages call a decided file that is not reproduced.
const BuiltOnce = "built once, not compared"

// ByOperators reports whether so many different operators reproduce a file without a claim.
func ByOperators(operators int) bool { return operators >= 2 }

// BySuite reports whether every file that a suite with these settings signs is reproduced.
func BySuite(threshold int, confirmedBuilds bool) bool {
	return ByOperators(threshold) || confirmedBuilds
}

// File reports whether two builds agree on a file of a decided release: the builds of two operators,
// or one operator's build and the publisher's claim for this file. operators is how many different
// operators voted for the decided files. claim is nil if the request makes none. name is the file's
// name in the decision.
func File(operators int, claim *attest.Claim, name string) bool {
	return ByOperators(operators) || operators == 1 && isClaimed(claim, name)
}

// MeasuresPublished reports whether a request compares rebuilds with packages that users get already,
// whatever the result is. A public claim for a Git tag is no such request: CI of a public project shows its
// files to everybody, but they still wait for their signature. If they differ, CI may be compromised.
func MeasuresPublished(r attest.Request) bool {
	return r.ClaimPublic && r.Recipe.Backend != attest.GitBackend
}

// isClaimed compares no bytes, because a release that contradicts its claim is never decided.
func isClaimed(claim *attest.Claim, name string) bool {
	if claim == nil {
		return false
	}
	if claim.Files == nil {
		return true
	}
	_, ok := claim.Files.Find(name)
	return ok
}
