// Package ledger keeps the signer's verified copy of the evidence log.
//
// A [Ledger] reads entries through a [Reader], which it does not trust. It accepts only
// entries that a signed checkpoint covers, cosigned by the policy's witnesses. It stores
// the log's size and root before it provides a view, so that nobody can show it a shorter
// or different log later.
//
// Call [Open] first and keep [Ledger.Run] running. [Ledger.Ask] then catches up with the
// newest checkpoint that the reader serves, and provides a view of the log.
//
// # The file
//
// The directory holds an append-only file. The ledger writes one line for each entry, with
// the entry's meaning ([translog.Fact]), and then one line for the checkpoint that covers
// those entries. [Open] truncates the lines after the last checkpoint, because a crash may
// have interrupted them. If the file is deleted, the ledger reads the log again from the
// first entry, and no longer knows how long the log has been.
//
// A new version of this program may store more about an entry. It then reads the log again,
// and provides no view until the log is at least as long as it was before. A second file
// records that length.
//
// The operator pins a policy, which the ledger trusts from the start, and may later pin
// another policy of the same chain. The ledger then keeps its file, unless an entry that it
// has rejected may be that policy. [Open] refuses a policy that contradicts the policies in
// the file.
//
// Anyone who can write to the file controls the signer's view of the log. Protect it like
// the keys.
//
// # When it halts
//
//   - The log's key signed two histories, or the served entries do not match the signed
//     history ([ErrForked]). Both checkpoints are written to a file, and the ledger halts
//     until a person has removed that file.
//   - The admins signed a policy that this program cannot read ([ErrUnreadablePolicy]).
//     Ending the halt normally requires a newer program.
//   - The admins replaced the log by a next log, for example after they restored a backup,
//     and that log lacks verified entries ([ErrNextLog]). The ledger halts until its
//     operator names that log.
//   - An envelope is not served ([ErrMissingBody]), the log has become shorter
//     ([ErrShrunk]) or has not reached the pinned policy ([translog.ErrPinNotLogged]), or
//     too few witnesses cosigned the checkpoint ([ErrUnwitnessed]). The ledger provides no
//     view while the condition lasts, and then resumes by itself.
package ledger
