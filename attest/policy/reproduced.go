package policy

import (
	"github.com/reprosign/reprosign/attest"
)

// This file defines when a file may be called reproduced: two builds must agree on it. One
// of them can be the publisher's claim, which has the digests of the publisher's own build.
//
// The definition applies to decided files, which the signer has decided to sign, but does
// not affect that decision. A suite with a threshold of 1 also signs a file that nobody has
// compared with another build.

// BuiltOnce is the label that commands and web pages show for a decided file that is not
// reproduced.
const BuiltOnce = "built once, not compared"

// ReproducedByOperators reports whether the agreement of this many different operators makes a file
// reproduced, even without a claim.
func ReproducedByOperators(operators int) bool { return operators >= 2 }

// ReproducedBySuite reports whether a suite with these settings signs only releases whose files are
// reproduced. confirmedBuilds means that the suite requires the publisher's claim for the
// files.
func ReproducedBySuite(threshold int, confirmedBuilds bool) bool {
	return ReproducedByOperators(threshold) || confirmedBuilds
}

// Reproduced reports whether two builds agree on a file of a decided release: the builds of two operators,
// or one operator's build and the publisher's claim for this file. operators is how many different
// operators voted for the decided files. claim is nil if the request makes none. name is the file's
// name in the decision.
func Reproduced(operators int, claim *attest.Claim, name string) bool {
	return ReproducedByOperators(operators) || operators == 1 && isClaimed(claim, name)
}

// MeasuresPublished reports whether r only measures the reproducibility of packages that
// users already get, whatever the result is. This is false for a Git tag with a public
// claim: the CI of a public project shows its files to everybody, but they still await
// their signature, and a mismatch may mean that CI is compromised.
func MeasuresPublished(r attest.Request) bool {
	return r.ClaimPublic && r.Recipe.Backend != attest.GitBackend
}

// isClaimed reports whether claim covers the file called name. It compares no digests,
// because a release that contradicts its claim is never decided.
func isClaimed(claim *attest.Claim, name string) bool {
	if claim == nil {
		return false
	}
	// A claim without a list of files covers all files of the release.
	if claim.Files == nil {
		return true
	}
	_, ok := claim.Files.Find(name)
	return ok
}
