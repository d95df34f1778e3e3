// Package authenticode writes and verifies the PKCS #7 signatures that UEFI firmware requires in an
// EFI program (docs/spec/derived-values.md). It works on the program's Authenticode digest, and
// never reads the program.
//
// There is exactly one form: SHA-256, RSA with PKCS #1 v1.5, one certificate and no signing time. So
// the same digest, description and certificate always give the same bytes, and [Open] refuses every
// other spelling. It is no reader for the signatures of other tools.
//
// Libraries for PKCS #7 import crypto/x509, which packages below attest may not use.
package authenticode
