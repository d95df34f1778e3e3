package gitsource

import (
	"path"
	"regexp"
	"strings"
)

// address is the parsed location of a remote repository: a URL, or "user@host:path" for
// ssh. Package net/url parses only the first form, and would change its spelling.
type address struct {
	scheme string // with "://", or empty
	user   string // with the password and "@", or empty
	host   string // in the ssh form, including the colon
	path   string
}

var (
	// urlAddress and sshAddress capture the four fields of an [address] in order. The ssh
	// form has no scheme, so its first group is empty.
	urlAddress = regexp.MustCompile(`^([a-zA-Z][a-zA-Z0-9+.-]*://)([^/]*@)?([^/@]*)(/.*)$`)
	sshAddress = regexp.MustCompile(`^()([^/:]*@)?([^/@:]+:)([^:].*)$`)
	validHost  = regexp.MustCompile(`^([^:]*|\[[^\]]*\])(:\d+)?$`)
	// credentials matches a URL in a text, starting at "://". Its two groups capture
	// everything except the user, the password and the query.
	credentials = regexp.MustCompile(`(://)(?:[^/\s]*@)?([^\s?'"]*)(?:\?[^\s'"]*)?`)
)

// parseAddress splits text into its parts. It returns false if text is not a remote
// address, such as a local path.
func parseAddress(text string) (address, bool) {
	form := sshAddress
	if strings.Contains(text, "://") {
		form = urlAddress
	}
	m := form.FindStringSubmatch(text)
	if m == nil {
		return address{}, false
	}
	return address{m[1], m[2], m[3], m[4]}, true
}

func (a address) String() string { return a.scheme + a.user + a.host + a.path }

// publicAddress returns the address text without the parts that could be secret or
// personal: the user, the password and the query. It keeps the shared ssh account "git". It
// returns false for a local path, and for anything else that it cannot parse.
func publicAddress(text string) (string, bool) {
	a, ok := parseAddress(text)
	// Check the host, because a slash in a password would make "user:pass" look like a
	// host, and the rest of the password like a path.
	if !ok || a.scheme != "" && !validHost.MatchString(a.host) {
		return "", false
	}
	// Keep the user only if it is "git" in an ssh address.
	if a.user != "git@" || a.scheme != "" && a.scheme != "ssh://" {
		a.user = ""
	}
	if end := strings.IndexAny(a.path, "?#"); end >= 0 {
		a.path = a.path[:end]
	}
	return strings.TrimRight(a.String(), "/"), true
}

// withoutCredentials removes the user, password and query from each URL in text.
func withoutCredentials(text string) string { return credentials.ReplaceAllString(text, "$1$2") }

// resolveAddress returns the address of a submodule. An address that begins with ./ or ../
// is relative to parent, which is treated as a directory.
func resolveAddress(parent, submodule string) string {
	if !strings.HasPrefix(submodule, "./") && !strings.HasPrefix(submodule, "../") {
		return submodule
	}
	a, ok := parseAddress(parent)
	if !ok {
		a.path = parent
	}
	a.path = path.Join(a.path, submodule)
	return a.String()
}

// projectName returns the last element of a repository's name, without ".git".
func projectName(repository string) string {
	repository = strings.TrimSuffix(strings.TrimSuffix(repository, ".git"), "/")
	return repository[strings.LastIndexAny(repository, "/:")+1:]
}
