// Package attest defines the signed messages of reprosign: statements about
// releases, the envelopes that carry them, and the built files (artifacts) that
// they are about.
//
// To sign a statement, fill in its type and call Seal. To read one, call the Open
// function of its type with a function that finds the author's public key. The
// package example shows both:
//
//	envelope, err := attest.Rebuild{…}.Seal(agentKey)
//	…
//	rebuild, err := attest.OpenRebuild(envelope, policy.RebuilderKey)
//
// # Statements
//
// Each type of statement has one kind of author:
//
//   - a publisher signs [Request] and [IndexRequest];
//   - the coordinator signs [Opening], [Receipt], [Rejection] and [Record];
//   - a rebuilder signs [Rebuild] and [Complaint];
//   - the signer signs [Decision], [SignaturesMade], [IndexDecision], [IndexSigned],
//     [ApprovedDecision] and [ApprovedSigned];
//   - an admin or a publisher signs [Withdrawal];
//   - several admins sign an [Approval] together;
//   - several approvers sign a [SigningApproval] together.
//
// A statement is an in-toto Statement v1 (docs/spec/envelope-and-statements.md).
// It names its author. The key must come from the policy, by role and name, and
// never from the message.
//
// An Open function returns a statement only if its signature is good. Its errors
// wrap [ErrMalformed], [ErrSignatureCount], [ErrBadSignature] or the error of the
// function that finds the key. A Parse function verifies no signature. Use it only
// for statements that were verified before, for example to show them on a page.
//
// # Canonical JSON
//
// Signed bytes are canonical JSON (RFC 8785). A parser accepts exactly the bytes
// that the encoder writes. Duplicate, unknown or unsorted members, null, trailing
// data and other ways to write the same number or base64 are errors. Equal
// statements therefore have equal digests.
//
// # Digests
//
// The digest of a statement is the SHA-256 of its payload. The release id is the
// digest of the [Opening]. Log entries use another digest, the SHA-256 of
// [Envelope.PAE], because Rekor v2 does; see package translog.
//
// # No input or output
//
// The package opens no files, sockets or databases, and does not read the clock.
// Coordinator, signer, agents and offline verifiers all use it, so that they reach
// the same verdict about the same bytes, also years later.
package attest
