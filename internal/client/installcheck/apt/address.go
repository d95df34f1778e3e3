package apt

import (
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

// address is the URL of one of apt's sources. It has its own parser because net/url rejects
// some URLs that apt accepts.
type address struct {
	scheme      string
	credentials string // user:password, escaped
	host        string // with the port
	path        string // escaped; ends in a slash
}

func parseAddress(text string) address {
	var a address
	scheme, rest, _ := strings.Cut(text, ":")
	a.scheme = scheme
	a.host, rest, _ = strings.Cut(strings.TrimPrefix(rest, "//"), "/")
	a.path = strings.TrimRight("/"+rest, "/") + "/"
	if at := strings.LastIndexByte(a.host, '@'); at >= 0 {
		a.credentials = a.host[:at]
		a.host = a.host[at+1:]
	}
	return a
}

// String returns the URL without the credentials.
func (a address) String() string {
	if a.host == "" {
		return a.scheme + ":" + a.path
	}
	return a.scheme + "://" + a.host + a.path
}

// canonical returns a form of the URL for comparing sources. It ignores the credentials,
// the case of the host, a final dot in the host, the ports 80 and 443, and percent-encoding
// in the path. It also omits the scheme, so that a repository is still checked after its
// source changes from http to https.
func (a address) canonical() string {
	host := strings.ToLower(a.host)
	for _, implied := range []string{":80", ":443", "."} {
		host = strings.TrimSuffix(host, implied)
	}
	return host + path.Clean(unescape(a.path))
}

var credentialsInText = regexp.MustCompile(`//[^/\s]*@`)

// sanitize turns a message from apt into one short line of plain text, and removes the
// credentials from the URLs in it. The message is untrusted, because a server may have
// written it.
func sanitize(message string) string {
	message = credentialsInText.ReplaceAllString(message, "//")
	return fmt.Sprintf("%.300s", words.Plain(strings.Join(strings.Fields(message), " ")))
}
