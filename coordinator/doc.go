// Package coordinator opens releases, counts votes, closes vote sets, and asks the signer
// for decisions and signatures (docs/design/release.md).
//
// All state is in the store, so that any number of replicas can share one database. Each
// kind of work has a loop. A notification from the store wakes the loop, which does all
// work that is due and then sleeps until the next notification or due time.
//
// File names begin with their subject, as in package store. docs/develop/layout.md follows
// a vote through them. Indexes and approvals have no votes; job.go has the steps that they
// share with releases.
//
// This package is not a library: [New] needs a bus whose types are internal to this module.
// To run a coordinator, use the program reprosign-coordinator. To verify its results, use
// package attest/evidence.
package coordinator
