package anchor

import "net/http"

// SetTransport has the anchorer reach its server another way than over the network.
func (a *Anchorer) SetTransport(t http.RoundTripper) { a.server.http.Transport = t }

// Current returns the log that takes entries at a time.
var Current = currentLog

// ProofOf reads the server's answer to an entry.
var ProofOf = proofOf
