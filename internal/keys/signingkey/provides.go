package signingkey

import "strings"

// ProvidedName returns the virtual package that a keyring package provides for each signing
// key that it delivers. A signed index thus shows which keys its users can get.
func ProvidedName(fingerprint string) string {
	return "openpgp-key-" + strings.ToLower(fingerprint)
}
