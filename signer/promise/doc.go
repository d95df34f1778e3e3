// Package promise stores a promise for each signature before it is made: a record of the
// decision that the signature names. This keeps a certificate from signing the same bytes
// again under another decision (docs/design/invariants.md, 3).
//
// A signature's time and notations follow from the decision that it names. The log shows
// that decision, but a coordinator writes the log: it could hide that a signature was made,
// get the same bytes decided again, and so obtain a second signature with another time. To
// prevent this, the signer first stores the decision for these bytes and this certificate.
// For a later request to sign the same bytes, it uses the stored decision or refuses.
//
// Call [Open] first. [Book.Given] returns an earlier promise. Call [Book.Give] before each
// signature, and do not sign if it fails.
//
// The signer replaces a promise only if its decision was lost when the log was restored
// from a backup; see [Promise].Replaces.
//
// A promise does not permit a signature. Only the log and the policy do.
//
// # The file
//
// promises.jsonl is append-only. Each line holds the promises of one or more requests, and
// a checksum over it and all lines before it. A line is synced to disk before the device
// signs. So a crash can damage only the last line, for which no signature was made, and
// [Open] truncates that line if it is incomplete. Any other damage is an error, because the
// lost promises are unknown. Only one process may use the file.
//
// If the file of a signer that has run before is missing, a person has to create an empty
// one. An older copy of the file lacks promises, and the signer then knows of those
// signatures only from the log.
package promise
