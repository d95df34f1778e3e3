package nethsm

import "net/http"

// SetTransport replaces the HTTP transport, so that tests can run without a network and
// under a fake clock.
func (d *Device) SetTransport(transport http.RoundTripper) { d.client.http.Transport = transport }

// SetTransport is like [Device.SetTransport].
func (a *Admin) SetTransport(transport http.RoundTripper) { a.client.http.Transport = transport }

// These constants expose the retry parameters to the tests of timing.
const (
	FirstPause  = firstPause
	MaxAttempts = maxAttempts
	Breather    = overloadBackoff
)
