// Package authenticode writes and verifies the PKCS #7 signatures that UEFI firmware
// requires in an EFI program (docs/spec/derived-values.md). It works on the program's
// Authenticode digest, and never reads the program.
//
// It supports exactly one form: SHA-256, RSA with PKCS #1 v1.5, one certificate and no
// signing time. The same digest, description and certificate therefore always give the same
// bytes. [Open] rejects every other encoding, so it is not suitable for the signatures of
// other tools.
//
// The package encodes PKCS #7 itself, because libraries for it import crypto/x509, which
// the packages in the directory attest may not use.
package authenticode
