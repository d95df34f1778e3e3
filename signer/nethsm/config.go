package nethsm

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/reprosign/reprosign/signer/key"
)

const (
	// MaxWorkers bounds the requests in flight to one device. The device has one core. Further requests would only
	// wait inside it, and the client could not tell that from a device that hangs.
	MaxWorkers = 4

	// MinRequestTimeout is the shortest time a request may be given. An RSA-4096 signature can take that long,
	// and so can a request that waits while the device generates a key for somebody else.
	MinRequestTimeout = 30 * time.Second

	// longTimeout is the least time that is given to a backup, a restore and the generation of an RSA key.
	longTimeout = 15 * time.Minute

	defaultRequestTimeout = time.Minute
	connectTimeout        = 3 * time.Second
	idleTimeout           = time.Minute // shorter than firewalls keep an idle connection

	// minPassphraseBytes and maxPassphraseBytes are the device's own limits.
	minPassphraseBytes = 10
	maxPassphraseBytes = 200
)

// Config configures the connection to a device, and the user to log in as.
type Config struct {
	// URL is the device's address, scheme, host and port only: "https://192.168.1.1".
	URL string

	// Trust says how the device proves its identity. It is required.
	Trust Trust

	// User is the user name on the device: "operator", or "stable~operator" in a namespace.
	// The signer needs an Operator that shares a tag with its keys. Administrators cannot
	// sign.
	User string

	// Passphrase returns the user's passphrase, 10 to 200 bytes; see [PassphraseFile]. The client calls it for each
	// request and does not store the result, so that an operator can replace the file while the program runs. If the
	// device refuses a passphrase, the client sends it at most once a minute. It tries a different passphrase at once.
	Passphrase func() (string, error)

	// Workers is the maximum number of requests in flight, 1 to [MaxWorkers]. Zero means 1.
	Workers int

	// RequestTimeout limits one attempt at a request, not counting the wait for a free
	// worker. It must be at least [MinRequestTimeout]. Zero means one minute.
	RequestTimeout time.Duration

	// Attempt, if not nil, is called with the key's id before every request for a
	// signature, including repeated requests. If it returns an error, the client does not
	// send the request. The device may count an attempt that gets no answer, so a caller
	// that compares the device's count with the log (invariant 11 in
	// docs/design/invariants.md) records each attempt here.
	Attempt func(id string) error

	// Logger logs retries and refused credentials. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// userPattern is the device's rule for user names.
var userPattern = regexp.MustCompile(`^([a-zA-Z0-9][a-zA-Z0-9_.-]{0,127}~)?[a-zA-Z0-9][a-zA-Z0-9_.-]{0,127}$`)

// check returns the parsed URL of a valid configuration. Errors wrap key.ErrMisconfigured.
// They never repeat the URL, which may hold a password by mistake.
func (c Config) check() (*url.URL, error) {
	base, err := url.Parse(c.URL)
	if err != nil || !hasOnlyHost(base) {
		return nil, fmt.Errorf("%w: the URL is not scheme, host and port only, like https://192.168.1.1", key.ErrMisconfigured)
	}
	if c.Trust.kind == trustNothing {
		return nil, fmt.Errorf("%w: no trust named: give the device's TLS fingerprint (%s…)", key.ErrMisconfigured, pinPrefix)
	}
	if want := c.Trust.scheme(); base.Scheme != want {
		return nil, fmt.Errorf("%w: URL scheme %q does not match trust %q, expected %q", key.ErrMisconfigured, base.Scheme, c.Trust, want)
	}
	if c.Workers < 0 || c.Workers > MaxWorkers {
		return nil, fmt.Errorf("%w: %d workers, expected 1 to %d", key.ErrMisconfigured, c.Workers, MaxWorkers)
	}
	if c.RequestTimeout != 0 && c.RequestTimeout < MinRequestTimeout {
		return nil, fmt.Errorf("%w: request timeout of %v, expected at least %v", key.ErrMisconfigured, c.RequestTimeout, MinRequestTimeout)
	}
	return base, nil
}

// hasOnlyHost reports whether u has a host, but no credentials, path, query or fragment.
func hasOnlyHost(u *url.URL) bool {
	hasPath := strings.Trim(u.Path, "/") != ""
	return u.Host != "" && u.User == nil && !hasPath && u.RawQuery == "" && u.Fragment == ""
}

func (c Config) checkUser() error {
	if !userPattern.MatchString(c.User) {
		return fmt.Errorf("%w: user %q is not an id or namespace~id", key.ErrMisconfigured, c.User)
	}
	if c.Passphrase == nil {
		return fmt.Errorf("%w: no passphrase for user %q", key.ErrMisconfigured, c.User)
	}
	return nil
}

// PassphraseFile returns a function that reads the passphrase from a file on each call. The passphrase is the file's
// content without one final newline. The function refuses a file that its group can write or execute, or to which
// other users have any access. It accepts a systemd credential.
func PassphraseFile(path string) func() (string, error) {
	return func() (string, error) {
		// The group may read the file, because the access list of a systemd credential appears as that bit of the mode.
		const forbidden = 0o037
		file, err := os.Open(path)
		if err != nil {
			return "", fmt.Errorf("%w: opening the passphrase file: %w", key.ErrMisconfigured, err)
		}
		defer file.Close()
		info, err := file.Stat()
		if err != nil {
			return "", fmt.Errorf("%w: reading the passphrase file: %w", key.ErrMisconfigured, err)
		}
		if mode := info.Mode(); !mode.IsRegular() || mode.Perm()&forbidden != 0 {
			return "", fmt.Errorf("%w: passphrase file %s has mode %v: make it a regular file with mode 0600, and change the passphrase if others could read it", key.ErrMisconfigured, path, mode)
		}
		// The two extra bytes leave room for a newline, and let checkPassphrase detect a
		// passphrase that is too long.
		data := make([]byte, maxPassphraseBytes+2)
		defer clear(data)
		n, err := readFull(file, data)
		if err != nil {
			return "", fmt.Errorf("%w: reading the passphrase file: %w", key.ErrMisconfigured, err)
		}
		return strings.TrimSuffix(string(data[:n]), "\n"), nil
	}
}

func checkPassphrase(passphrase string) error {
	if len(passphrase) < minPassphraseBytes || len(passphrase) > maxPassphraseBytes {
		return fmt.Errorf("%w: passphrase is not %d to %d bytes long", key.ErrMisconfigured, minPassphraseBytes, maxPassphraseBytes)
	}
	return nil
}

// Trust says how the client verifies a NetHSM's identity. Use [ParseTrust] to make one; the
// zero value trusts nothing and is refused. Trust implements [encoding.TextUnmarshaler] for
// use in configuration files.
type Trust struct {
	kind trustKind
	pins [][sha256.Size]byte
}

type trustKind int

const (
	trustNothing trustKind = iota
	trustPins
	trustSystem
	trustInsecure
)

const (
	systemWord   = "system"
	insecureWord = "insecure-plain-http"
	pinPrefix    = "sha256:"
)

// ParseTrust reads one of
//
//	sha256:<64 hexadecimal digits>[,sha256:…]   the device's TLS certificate is one of these (SHA-256 of its DER form)
//	system                                      a certificate authority of the operating system vouches for the host name
//	insecure-plain-http                         no TLS: passphrases travel in the clear
//
// The first form, a list of pins, is the usual choice, since the certificate that a device
// makes for itself names no host. The digits must be lower-case. Two pins allow for a
// change of certificates. The error wraps key.ErrMisconfigured.
func ParseTrust(text string) (Trust, error) {
	switch text {
	case systemWord:
		return Trust{kind: trustSystem}, nil
	case insecureWord:
		return Trust{kind: trustInsecure}, nil
	}
	trust := Trust{kind: trustPins}
	for part := range strings.SplitSeq(text, ",") {
		digits, ok := strings.CutPrefix(part, pinPrefix)
		raw, err := hex.DecodeString(digits)
		isDigest := err == nil && len(raw) == sha256.Size
		if !ok || !isDigest || strings.ToLower(digits) != digits {
			return Trust{}, fmt.Errorf("%w: trust must be %q, %q or %s<64 lower-case hexadecimal digits>", key.ErrMisconfigured, systemWord, insecureWord, pinPrefix)
		}
		trust.pins = append(trust.pins, [sha256.Size]byte(raw))
	}
	return trust, nil
}

// UnmarshalText implements [encoding.TextUnmarshaler] with [ParseTrust].
func (t *Trust) UnmarshalText(text []byte) error {
	parsed, err := ParseTrust(string(text))
	if err == nil {
		*t = parsed
	}
	return err
}

// String returns the text that [ParseTrust] reads, "" for the zero value.
func (t Trust) String() string {
	switch t.kind {
	case trustSystem:
		return systemWord
	case trustInsecure:
		return insecureWord
	case trustPins:
		parts := make([]string, len(t.pins))
		for i, pin := range t.pins {
			parts[i] = pinPrefix + hex.EncodeToString(pin[:])
		}
		return strings.Join(parts, ",")
	default:
		return ""
	}
}

func (t Trust) scheme() string {
	if t.kind == trustInsecure {
		return "http"
	}
	return "https"
}

func (t Trust) tlsConfig() *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if t.kind == trustPins {
		// This turns off the checks of the host name, the authority and the certificate's
		// expiry. crypto/tls still calls VerifyConnection, which compares the certificate
		// with the pins.
		config.InsecureSkipVerify = true
		config.VerifyConnection = t.verifyPin
	}
	return config
}

// errPin says that the device's certificate matches no pin. net/http wraps the error of VerifyConnection, so
// [client.roundTrip] can tell it from a network failure.
var errPin = errors.New("the certificate is not the pinned one")

func (t Trust) verifyPin(connection tls.ConnectionState) error {
	if len(connection.PeerCertificates) == 0 {
		return errPin
	}
	sum := sha256.Sum256(connection.PeerCertificates[0].Raw)
	for _, pin := range t.pins {
		if subtle.ConstantTimeCompare(sum[:], pin[:]) == 1 {
			return nil
		}
	}
	return fmt.Errorf("%w: the device shows %s%x", errPin, pinPrefix, sum)
}
