// Package coverage decides whether a repository index may be signed. It checks that the log
// has decisions to sign the listed packages, as far as the index's rule requires, and that
// no package goes back to a lower version unless the admins or their policy allow it.
// docs/spec/coverage.md has the rules.
//
// Read the index with [ReadIndex], then call [Judge].
//
// The signer does this before it signs, a publisher to see what is missing, and a monitor
// to check the signer. The result depends only on the arguments of Judge, so anybody who
// has the indexes and the log can repeat the check.
package coverage
