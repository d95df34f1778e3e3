// Package coverage decides whether a repository index may be signed. It checks that the log
// has decisions about the packages, as the index's rule requires, and that no package goes
// back to a lower version. docs/spec/coverage.md has the rules.
//
// Read the index with [ReadIndex], then call [Judge].
//
// The signer does this before it signs, a publisher to see what is missing, and a monitor
// to check the signer. The result depends only on the index, the previous index and the
// log, so all of them get the same result.
package coverage
