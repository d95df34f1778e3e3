// Package openpgp makes and verifies OpenPGP signatures and certificates.
//
// To verify a signature, call [ParseCertificate] and then [Verify]:
//
//	certificate, err := openpgp.ParseCertificate(data)
//	…
//	parsed, err := openpgp.Verify(certificate, signature, file)
//
// To make one, call [SignBytes], or [SignState] if the file is elsewhere. The example of
// SignState signs and verifies a file.
//
// The package signs only in the forms that reprosign needs: version 4, SHA-512, Ed25519
// (algorithm 22) and RSA. gpg, sqv, apt, rpm, pacman and git in current long-term
// distributions accept these signatures. Both algorithms are deterministic, so that signing
// again after a crash gives the same bytes.
//
// # Signing without the file
//
// An OpenPGP signature covers the SHA-512 of the file followed by some fields of the
// signature itself. [SignState] therefore does not need the file, only the internal state
// of SHA-512 after the file, which rebuilders compute. It checks that the state belongs to
// the agreed digest and size, adds the fields to the hash, and signs the result with the
// key.
//
//	signature, err := openpgp.SignState(certificate, hsmKey, state, size, sha512, openpgp.Options{
//		Created:   decision.Decided.Time(),
//		Notations: []openpgp.Notation{{Name: "ground@example.org", Value: "quorum"}},
//	})
//
// The package sets the type of the signature. A party that supplies a state can therefore
// only obtain a signature over a file, never over a certificate or a key.
//
// # Keys
//
// A key is a [crypto.Signer]. Usually the private key is in a hardware security module
// (HSM). Its Sign method is called once for each signature:
//
//   - RSA: with the 64-byte digest and [crypto.SHA512], for PKCS #1 v1.5;
//   - Ed25519: with the 64-byte digest as the message and crypto.Hash(0), because OpenPGP
//     signs the digest with plain Ed25519.
//
// crypto.Signer takes no context. To apply a deadline, create a crypto.Signer for each
// request, and store the context in it. Errors from the key are returned wrapped.
//
// # Format of signatures
//
// A signature over a file is one packet. Its hashed subpackets are, in this order and none
// of them critical: creation time, issuer key id, issuer fingerprint, notations as given.
// There are no unhashed subpackets. [ParseSignature] accepts exactly this form.
//
// Before a signature over a file or a text is returned, it is parsed and verified twice:
// with this package's parser and the standard library, and with ProtonMail's go-crypto.
//
// # Signed texts
//
// apt's InRelease file contains a text and its signature. [SignText] makes that signature,
// [EncodeCleartext] writes the file and [DecodeCleartext] reads it.
//
// # Format of certificates
//
// [Certify] makes a certificate with a single key, which both certifies and signs.
// [ParseCertificate] also accepts an offline primary key with one signing subkey. Every
// subpacket that Certify writes is non-critical: rpm refuses to import a certificate with a
// critical key expiration, primary user id, embedded signature or issuer fingerprint.
//
// [ParsePublished] reads a certificate in the form that users download, with revocations
// and third-party certifications. [Published.Extend] and [Published.Merge] keep the
// existing self-signatures, because earlier signatures over files depend on them. [Revoke]
// makes a revocation, and [Published.WithRevocations] applies it.
//
// A [Published] has one signing key, so a primary key with several signing subkeys needs
// several of them. [Join] combines these into one certificate for clients.
//
// [ParseSecretKeys] reads a secret key that gpg exported, so that it can be imported into
// an HSM and keep its fingerprint.
//
// # Keys of people
//
// [ParsePersonalKey] reads a person's certificate, which may have more algorithms and
// subkeys than reprosign itself uses. [PersonalKey.Verify] verifies that person's
// signatures, for example on a Git tag.
//
// # Keys of archives
//
// [ReadKeyring] reads the keyring of a distribution. A [Keyring] verifies the
// distribution's indexes and packages.
//
// # No input or output
//
// The package does not read the clock and uses neither network nor files. It uses go-crypto
// for armor, to parse keys and to verify, but not to sign, because go-crypto's signing
// functions lose the errors of hardware keys.
package openpgp
