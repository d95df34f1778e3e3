package anchor

import "net/http"

// SetTransport makes the anchorer send its HTTP requests through t.
func (a *Anchorer) SetTransport(t http.RoundTripper) { a.server.http.Transport = t }

// Current returns the log that accepts entries at a given time.
var Current = currentLog

// ProofOf extracts the inclusion proof from the server's response to a new entry.
var ProofOf = proofOf
