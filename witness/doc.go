// Package witness is a server that cosigns the checkpoints of transparency logs, using the
// C2SP tlog-witness protocol. It works for reprosign's logs and for other logs with Ed25519
// keys.
//
// A log cannot show different histories to different clients if they all require a
// cosignature of the same honest witness. The witness stores the last checkpoint that it
// cosigned for each log. It cosigns a new checkpoint only with a proof that the new tree
// contains the old one, and stores the checkpoint before it responds. It does not read the
// log's entries: a cosignature attests only that the log is consistent, and when the
// witness saw it.
//
// Call [Create] once, to make the directory for a new key. Then call [Open] at each start,
// and serve [Witness.Handler].
//
// # If the directory is lost
//
// Make a new key, and notify everyone who trusts the old one. With the old key and an empty
// or older directory the witness would cosign a second history. This is why Open refuses a
// directory that Create did not make, and a directory that lacks the checkpoint of a
// configured log which it records as cosigned. Only one process may use a directory at a
// time.
package witness
