// Package monitor checks evidence logs from outside and raises alarms. It trusts the
// pinned policy in a trust file, and nothing that the log serves until it has been
// checked against that policy.
//
// To check a whole log once, call [Verify]. To watch logs continuously, call [New] and
// then [Monitor.Run]. Both read a log through a [Source], which [Open] returns for a URL
// or a directory. A log is a set of files (C2SP tlog-tiles): a checkpoint, tiles of
// hashes, bundles of entries, and the envelopes and evidence that the entries refer to.
//
// # What is checked
//
//   - The checkpoint is signed by the log and, if the trust file names witnesses,
//     cosigned by enough of them.
//   - The new tree contains the tree of the last checkpoint.
//   - Each entry is in the tree, and is valid under the policy in force at that point.
//   - Each decision follows from its votes, whether or not anything was signed.
//   - Each decision by approval has the approvers that its policy requires. It is announced.
//   - The numbers and dates in each decision about an index meet the policy's rules.
//   - Each signature is in evidence that verifies. Its certificate is one that the decision's
//     policy names for it, and was valid at the signature's date.
//
// [Kind] lists the alarms. docs/spec/log.md defines the rules of the log.
//
// # Stored state
//
// A [Monitor] stores the verified entries, how far it has read, and its alarms in its
// directory. After a crash it continues from there and does not repeat alarms. If the
// directory is lost, it reads the log again from the first entry. It then finds every
// violation that the log still shows, but not a history that was replaced before.
package monitor
