// Package evidence verifies offline why a file was signed. It reads and writes evidence
// bundles, one per release, repository index or approval (docs/spec/evidence-bundle.md).
//
// The bundle of a release holds everything that led to a signature: the policies, the
// publisher's request, the coordinator's opening of the release, the votes that the
// decision lists, the artifact list, the signer's decision with the proof that it is in the
// log, and the signatures with their certificates. Nothing in it is trusted. The caller
// supplies a trusted policy, the pinned policy, in a [Trust]. Verification needs no network
// and no clock.
//
// Call [ParseTrust], [Parse] and [Verify], then [Report.CheckFile] for each file. For a
// repository index the functions are [ParseIndex], [VerifyIndex] and
// [IndexReport.CheckFile].
//
// These functions refuse the evidence of a file or a tag that was approved and not rebuilt.
// To accept such evidence, call [ParseApproved] and [VerifyApproved]
// (docs/spec/approved-evidence.md).
//
// The pinned policy may be newer than the bundle's own policy, under which the decision was
// made. The bundle must then also satisfy the pinned policy's keys and rules, or contain a
// [Proof] that the decision was logged before its own policy ended.
//
// # What it proves
//
//   - Enough of the rebuilders' operators that the policy names built identical artifacts
//     for the request.
//   - The decision follows from their votes; [policy.Follows] checks this here and in the
//     signer.
//   - The decision is in the log, under a checkpoint that the log signed.
//   - If witnesses are required: enough of them cosigned that checkpoint, in time
//     ([policy.Confirm]).
//   - The file is one of the decided artifacts, and its signatures are valid.
//
// It does not prove that the source is good. Without witnesses of at least two operators
// other than the log's own, it also does not prove that everybody sees the same log.
// [Report.Caveats] reports this.
//
// examples/python is a second verifier, written from docs/spec alone. Tests compare the
// two.
package evidence
