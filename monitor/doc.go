// Package monitor checks evidence logs from outside and raises alarms. It trusts the pinned
// policy (the signed policy in a trust file), and nothing that the log serves until it has
// been checked against that policy.
//
// To check a whole log once, call [Verify]. To watch logs continuously, call [New] and then
// [Monitor.Run]. Both read a log through a [Source], which [Open] returns for a URL or a
// directory. A log is a set of files (C2SP tlog-tiles): a checkpoint, tiles of hashes,
// bundles of entries, and the envelopes and evidence that the entries refer to.
//
// # What is checked
//
//   - The checkpoint is signed by the log. If the trust file or the policy names witnesses,
//     enough of them have cosigned it.
//   - For a [Monitor], the new tree contains the tree of the last checkpoint.
//   - Each entry is in the tree, and is valid under the log's policies.
//   - Each decision about a release follows from its votes, whether or not anything was
//     signed.
//   - Each decision by approval, which permits signing a file or tag that nobody rebuilt,
//     has the approvers that its policy requires. A valid one is announced.
//   - The numbers and dates in each decision about an index meet the policy's rules.
//   - Logged signatures have evidence that verifies. Their certificate is one that the
//     decision's policy names for them and, if it is an OpenPGP certificate, was valid when
//     it signed.
//
// [Kind] lists the alarms. docs/spec/log.md defines the rules of the log.
//
// # Stored state
//
// A [Monitor] stores the results of checking the entries, how far it has read, and its
// alarms in its directory. After a crash it continues from the last saved state. If the
// directory is lost, it reads the log again from the first entry, but can no longer detect
// that the log replaced a history which it had served before.
package monitor
