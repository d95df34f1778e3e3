// Package anchor adds the logged decisions about releases to a second transparency log, a
// Rekor v2 server that somebody else runs. It stores the proof of that log with the
// evidence. Such a proof is called an anchor (docs/spec/log.md, "Anchors").
//
// Call [New] first, then [Anchorer.Run].
//
// Anchors are optional. Decisions and signatures do not wait for them, so a server that is
// slow or does not answer delays only the anchors.
//
// The entry in the other log is the same as in the log of reprosign (hashedrekord 0.0.2). A
// response of the server is accepted only if it proves this entry: with an inclusion proof
// and a checkpoint that the configured key signed. The anchor is stored as a Sigstore
// bundle, which cosign can verify.
//
// Public logs are closed after some months, and a new log with another address and key
// follows. With [Config].Logs, which can read a Sigstore trusted root, the anchorer changes
// to the new log by itself.
package anchor
