package attest

// Lengths of fingerprints, in hexadecimal digits. They tell the two kinds of certificates apart.
const (
	fingerprintSize     = 40
	x509FingerprintSize = 64
)

// CheckFingerprint returns an error unless s is the fingerprint of an OpenPGP key of
// version 4: 40 hexadecimal digits in upper case.
func CheckFingerprint(s string) error { return checkFingerprint(s, fingerprintSize) }

// CheckX509Fingerprint returns an error unless s is the SHA-256 of an X.509 certificate: 64
// hexadecimal digits in upper case.
func CheckX509Fingerprint(s string) error { return checkFingerprint(s, x509FingerprintSize) }

// IsX509 reports whether a fingerprint passes [CheckX509Fingerprint].
func IsX509(fingerprint string) bool {
	return len(fingerprint) == x509FingerprintSize && CheckX509Fingerprint(fingerprint) == nil
}

func checkFingerprint(s string, size int) error {
	if len(s) != size {
		return malformed("fingerprint of %d characters, expected %d", len(s), size)
	}
	for i := range len(s) {
		if c := s[i]; !(c >= '0' && c <= '9' || c >= 'A' && c <= 'F') {
			return malformed("fingerprint %q is not upper-case hexadecimal", s)
		}
	}
	return nil
}
