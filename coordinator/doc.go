// Package coordinator opens releases, counts votes, closes vote sets, and asks the
// signer for decisions and signatures (docs/design/release.md).
//
// All state is in the store, so that any number of replicas can run over one
// database. Each kind of work has a loop. A notification of the store wakes it; it
// does all work that is due, and sleeps until the next notification or due time.
//
// A vote passes through these files. Package store has the same ones, with jobs.go for
// the signatures.
//
//   - vote_ingest.go verifies votes, has the store count them, and answers with receipts.
//   - release_evaluate.go applies the policy's rule to the votes. If enough operators agree,
//     the vote set closes.
//   - release_decide.go sends closed releases to the signer, and checks and stores its
//     decisions. Package sequencer brings them into the log.
//   - release_sign.go has the signer sign what is in the log, and builds the evidence.
//
// Repository indexes (index.go, index_sign.go) and approved files and tags (approval.go,
// approval_sign.go) have no votes. job_queue.go has the steps that they share.
//
// Call [New] first, then [Coordinator.Prepare] and [Coordinator.Run].
package coordinator
