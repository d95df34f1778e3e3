package dashboard

import (
	"net/http"
	"strings"

	"github.com/reprosign/reprosign/coordinator/dashboard/internal/rebuilderd"
)

// contentPolicy lets an answer load a style sheet and an icon, and send forms; nothing else,
// from nowhere else. Pages may also run the script that keeps them up to date.
const (
	contentPolicy = "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
	pagePolicy    = contentPolicy + "; script-src 'self'; connect-src 'self'"
)

// setSecurityHeaders sets the headers that every answer carries. Transport security is the
// business of the proxy that ends TLS.
func setSecurityHeaders(h http.Header, path string) {
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Permissions-Policy", "camera=(), geolocation=(), microphone=()")
	if kindOf(path) == kindPage {
		h.Set("Content-Security-Policy", pagePolicy)
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		return
	}
	// Public and the same for everybody: a verifier in a browser may read it.
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Cross-Origin-Resource-Policy", "cross-origin")
}

// kind is how a URL speaks, even when something is wrong.
type kind int

const (
	kindPage kind = iota
	kindJSON
	kindPlain // whoever asks is a program that reads the status
)

func kindOf(path string) kind {
	switch {
	case strings.HasPrefix(path, rebuilderd.V0), path == "/events", path == "/checkpoint", strings.HasPrefix(path, "/tile/"), strings.HasPrefix(path, "/body/"):
		return kindPlain
	case strings.HasPrefix(path, "/api/"), path == "/reproducible.json":
		return kindJSON
	}
	return kindPage
}
