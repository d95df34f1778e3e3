package key

import "errors"

// The kinds of failure that a [Device] or [Key] reports; test for them with [errors.Is]. If
// the caller gave up, the error wraps the context's error instead. The comments say how the
// caller should react.
var (
	// ErrUnavailable means that the device is unreachable, is unplugged, or failed during a
	// request. Retry with backoff.
	ErrUnavailable = errors.New("device unavailable")

	// ErrLocked means that the device is locked, needs its PIN, is not provisioned, or
	// cannot reach its storage. A person must fix that. Alert, and retry occasionally.
	ErrLocked = errors.New("device not operational")

	// ErrThrottled means that the device rejects requests because a login failed less than
	// a second ago, perhaps that of another client. Wait at least one second.
	ErrThrottled = errors.New("device throttled")

	// ErrUnauthorized means that the device refused the user name, passphrase or PIN.
	// Alert. Retrying is safe: a refused PIN is not resent automatically, since a few wrong
	// PINs block a device. Refused credentials are resent to a NetHSM at most once a
	// minute, since each failed login locks out all clients with this address and user name
	// for a second.
	ErrUnauthorized = errors.New("credentials refused")

	// ErrMisconfigured means that the request can never succeed as configured, for example
	// because of a missing or unsuitable key, a missing permission, or a malformed digest.
	// Alert, and correct the configuration.
	ErrMisconfigured = errors.New("device misconfigured")

	// ErrWrongSignature means that the device returned a signature that does not verify
	// with its own public key. The device is faulty, was replaced, or runs NetHSM firmware
	// 3.0. Stop using it. The bad signature is not passed on.
	ErrWrongSignature = errors.New("signature does not verify")

	// ErrNoCount means that the device responds and holds the key, but does not count its
	// signatures. Only [Device].Signatures returns it. It is not a fault, but counting
	// cannot detect a secret signature on this device.
	ErrNoCount = errors.New("device does not count signatures")

	// ErrClosed means that this process has closed the device.
	ErrClosed = errors.New("device closed")
)

// faults holds the sentences that [Fault] returns.
var faults = []struct {
	kind error
	text string
}{
	{ErrUnavailable, "the signing device is unavailable"},
	{ErrLocked, "the signing device is locked, needs its PIN, is sealed or is not set up"},
	{ErrThrottled, "the signing device refuses requests after a failed login"},
	{ErrUnauthorized, "the signing device has refused the signer's passphrase or PIN, or its token has expired"},
	{ErrMisconfigured, "the signing device is not the configured one, or the signer may not use its key"},
	{ErrWrongSignature, "the signing device has made a signature that does not verify"},
	{ErrClosed, "the signer is stopping"},
}

// Fault returns a fixed sentence that describes the kind of device failure in err, or "" if
// err is not such a failure. The sentence is safe to publish, whereas err itself can name
// paths, addresses and users of the signer's machine.
func Fault(err error) string {
	for _, f := range faults {
		if errors.Is(err, f.kind) {
			return f.text
		}
	}
	return ""
}
