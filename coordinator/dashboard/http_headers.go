package dashboard

import (
	"net/http"
	"strings"

	"github.com/reprosign/reprosign/coordinator/dashboard/internal/rebuilderd"
)

// These are the values of Content-Security-Policy. contentPolicy allows only style sheets,
// images and form submissions, all from the same origin. pagePolicy also allows the script
// that keeps a page up to date.
const (
	contentPolicy = "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
	pagePolicy    = contentPolicy + "; script-src 'self'; connect-src 'self'"
)

// setSecurityHeaders sets the security headers of a response for path.
// Strict-Transport-Security is left to the proxy that terminates TLS.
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
	// The data is public and the same for everybody, so any origin may read it, such as a
	// verifier in a browser.
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Cross-Origin-Resource-Policy", "cross-origin")
}

// kind is the format of a URL's responses, including its errors.
type kind int

const (
	kindPage kind = iota
	kindJSON
	kindPlain // plain text, for programs that check only the status code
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
