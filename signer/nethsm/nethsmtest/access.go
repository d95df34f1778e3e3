package nethsmtest

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"net"
	"net/http"
	"strings"
	"time"
)

// The roles, one per user. The device's documentation distinguishes R-users, who have no
// namespace and administer the device, from N-users, who see only their namespace.
const (
	roleAdministrator = "Administrator"
	roleOperator      = "Operator"
	roleMetrics       = "Metrics"
	roleBackup        = "Backup"
)

// isAdministrator and the following predicates are the access rules that [routes] names.
// Each tests the authenticated caller of a request.
func isAdministrator(c *call) bool     { return c.caller.Role == roleAdministrator }
func isRootAdministrator(c *call) bool { return isAdministrator(c) && c.namespace() == "" }
func isOperator(c *call) bool          { return c.caller.Role == roleOperator }
func isRootBackupUser(c *call) bool    { return c.caller.Role == roleBackup && c.namespace() == "" }
func isMetricsReader(c *call) bool     { return c.caller.Role == roleMetrics }

func isAdministratorOrOperator(c *call) bool { return isAdministrator(c) || isOperator(c) }

// administersUser reports whether the caller administers the user named in the URL path.
// An administrator administers the users of its own namespace. An R-administrator (one
// without a namespace) also administers users whose namespace does not exist.
func administersUser(c *call) bool {
	namespace := namespaceOf(c.arguments["user"])
	return isAdministrator(c) && (namespace == c.namespace() || c.namespace() == "" && !c.contents.Namespaces[namespace])
}

// mayReadUser reports whether the caller may read the user named in the URL path: as an
// Operator who reads itself, as an administrator of the user's namespace, or as an
// R-administrator.
func mayReadUser(c *call) bool {
	namespace := namespaceOf(c.arguments["user"])
	return isAdministrator(c) && (namespace == c.namespace() || c.namespace() == "") || isOperator(c) && c.name == c.arguments["user"]
}

// maySetPassphrase reports whether the caller administers the user named in the URL path,
// or is an Operator who sets its own passphrase.
func maySetPassphrase(c *call) bool {
	return administersUser(c) || isOperator(c) && c.name == c.arguments["user"]
}

// namespace returns the caller's namespace, which determines the keys that it sees.
func (c *call) namespace() string {
	return namespaceOf(c.name)
}

// namespaceOf returns the namespace of a user called "namespace~id", and "" for a plain id.
func namespaceOf(name string) string {
	namespace, _, ok := strings.Cut(name, "~")
	if !ok {
		return ""
	}
	return namespace
}

// qualified returns "namespace~id", or id if namespace is empty.
func qualified(namespace, id string) string {
	if namespace == "" {
		return id
	}
	return namespace + "~" + id
}

// pauseAfterFailure is how long a failed login locks out the same user name at the same
// address.
const pauseAfterFailure = time.Second

// loginLimiter records recent failed logins by address and user name. Failed unlocks have
// an empty name. It is not saved across restarts.
type loginLimiter struct {
	now    func() time.Time
	failed map[string]time.Time
}

func (a *loginLimiter) fail(address, name string) {
	for key, at := range a.failed {
		if a.now().Sub(at) >= pauseAfterFailure {
			delete(a.failed, key)
		}
	}
	a.failed[address+" "+name] = a.now()
}

func (a *loginLimiter) paused(address, name string) bool {
	at, ok := a.failed[address+" "+name]
	return ok && a.now().Sub(at) < pauseAfterFailure
}

func clientAddress(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return host
}

// passphrase is the salted hash of a passphrase. It uses no slow key derivation.
type passphrase struct {
	Salt []byte `json:"salt"`
	Hash []byte `json:"hash"`
}

func newPassphrase(text string) passphrase {
	salt := make([]byte, 16)
	_, _ = rand.Read(salt) // documented never to fail
	return passphrase{Salt: salt, Hash: passphraseHash(salt, text)}
}

func (p passphrase) matches(text string) bool {
	return hmac.Equal(p.Hash, passphraseHash(p.Salt, text))
}

func passphraseHash(salt []byte, text string) []byte {
	mac := hmac.New(sha256.New, salt)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}
