package key

import "errors"

// faults has a sentence for each kind of failure.
var faults = []struct {
	kind error
	text string
}{
	{ErrUnavailable, "the signing device is unavailable"},
	{ErrLocked, "the signing device is locked, needs its PIN or is not set up"},
	{ErrThrottled, "the signing device refuses requests after a failed login"},
	{ErrUnauthorized, "the signing device has refused the signer's passphrase or PIN"},
	{ErrMisconfigured, "the signing device is not the configured one, or the signer may not use its key"},
	{ErrWrongSignature, "the signing device has made a signature that does not verify"},
	{ErrClosed, "the signer is stopping"},
}

// Fault returns a sentence about the kind of a device's failure, or "" if err is of no such kind. Everybody may read
// it, whereas err itself can name paths, addresses and users of the signer's machine.
func Fault(err error) string {
	for _, f := range faults {
		if errors.Is(err, f.kind) {
			return f.text
		}
	}
	return ""
}
