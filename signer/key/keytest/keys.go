package keytest

import (
	_ "embed"
)

// RSA4096PEM is a fixed RSA-4096 private key, as PKCS#8 in PEM, for tests only. It is
// embedded because generating one takes seconds.
//
//go:embed testdata/rsa4096.pem
var RSA4096PEM []byte
