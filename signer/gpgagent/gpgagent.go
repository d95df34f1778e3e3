// Package gpgagent signs with the keys of a running gpg-agent: keys in its files, and keys on
// OpenPGP cards such as a YubiKey or a Nitrokey. It talks to the agent's socket, and starts no program.
//
// Call [Open] first, then [Device.Open] with a keygrip for each key. [Keygrip] computes one.
//
// Each call makes a new connection, so the agent may be restarted and the card inserted again at
// any time. Only the signing key of an OpenPGP card has a count of signatures.
package gpgagent

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/keys/pin"
	"github.com/reprosign/reprosign/signer/key"
)

const (
	// MaxPIN is the length in bytes of the longest PIN or passphrase. gpg-agent accepts no more.
	MaxPIN = 254

	// DefaultPatience is the default timeout of a call. It is longer than a card waits for
	// a touch.
	DefaultPatience = 40 * time.Second

	// keygripLength is the number of hex digits in a keygrip, the id by which gpg-agent
	// names a key.
	keygripLength = 40
)

// Config configures the connection to an agent.
type Config struct {
	// Socket is the path that gpgconf --list-dirs agent-socket prints.
	Socket string
	// PIN returns the PIN of the card or the passphrase of the keys. It is called for each
	// use, so the PIN can change. If it is nil or returns nothing, the agent prompts a
	// person with its pinentry. It may return the raw content of a file. A card is then
	// sent the first non-blank line, unless that looks like a mistake.
	PIN func() ([]byte, error)
	// State is the directory for the file that stops further tries after a wrong PIN, usually the
	// signer's state. If it is empty, only this Device remembers a wrong PIN.
	State string
	// Patience is the timeout of each call. Zero means [DefaultPatience].
	Patience time.Duration
	// Waiting is called from another goroutine when a signature takes long, with the likely
	// reason. It may be nil.
	Waiting func(reason string)
}

// Device is a gpg-agent. It is safe for concurrent use.
type Device struct {
	config Config
	// guard keeps a refused PIN from being sent again, because a few wrong PINs block a
	// card.
	guard  *pin.Guard
	closed atomic.Bool
	// pinAccepted is set once the agent has requested the configured PIN and accepted it.
	pinAccepted atomic.Bool
	// signLock is held during a signature, because a card makes one signature at a time,
	// and a person answers one prompt at a time.
	signLock chan struct{}
	failures sync.Map // the last [failure] of each key, by keygrip
	// unanswered counts the requests that a card may have counted, although no signature
	// came back.
	unanswered prometheus.Counter
}

var _ key.SHA256Device = (*Device)(nil)

// Open returns the device. It does not connect, so the agent need not be running yet.
func Open(config Config) *Device {
	config.Patience = cmp.Or(config.Patience, DefaultPatience)
	if config.PIN == nil {
		config.PIN = func() ([]byte, error) { return nil, nil }
	}
	if config.Waiting == nil {
		config.Waiting = func(string) {}
	}
	return &Device{config: config, guard: pin.NewGuard(config.State), signLock: make(chan struct{}, 1), unanswered: newUnanswered()}
}

// Ping returns nil if the agent responds and its socket is not restricted.
func (d *Device) Ping(ctx context.Context) error {
	return d.withSession(ctx, func(_ context.Context, s *session) error {
		_, err := s.command("GETINFO restricted", nil)
		if err == nil {
			return errRestricted
		}
		if agentErrorIn(err).code != 0 { // an error reply means that the socket is not restricted
			return nil
		}
		return err
	})
}

// Open implements [key.Device]. The id is a keygrip. It needs neither the card nor its PIN.
func (d *Device) Open(ctx context.Context, id string) (key.Key, error) {
	k, err := d.open(ctx, id)
	if err != nil {
		return nil, err
	}
	return k, nil
}

func (d *Device) open(ctx context.Context, id string) (*agentKey, error) {
	k := &agentKey{device: d, grip: strings.ToUpper(id)}
	err := d.withKeySession(ctx, id, func(_ context.Context, s *session) error {
		r, err := s.command("READKEY "+k.grip, nil)
		if err != nil {
			return explainLookup(err)
		}
		k.public, err = parsePublicKey(r.data)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("opening key %q of gpg-agent: %w", id, err)
	}
	return k, nil
}

// OpenSHA256 implements [key.SHA256Device].
func (d *Device) OpenSHA256(ctx context.Context, id string) (key.SHA256Key, error) {
	k, err := d.open(ctx, id)
	if err != nil {
		return nil, err
	}
	return key.NewSHA256Key(id, k.public, func(ctx context.Context, digest []byte) ([]byte, error) {
		return k.requestSignature(ctx, sha256ID, digest)
	})
}

// Generate creates a key in the agent's own directory, not on a card, and returns its
// keygrip. The key is RSA with rsaBits bits, or Ed25519 if rsaBits is 0. The configured
// PIN, if any, becomes its passphrase.
func (d *Device) Generate(ctx context.Context, rsaBits int) (id string, err error) {
	secret, _, err := d.readPIN(keyStorage{})
	if err != nil {
		return "", err
	}
	command, parameters := "GENKEY --inq-passwd", "(genkey(ecc(curve Ed25519)(flags eddsa comp)))"
	if len(secret) == 0 {
		command = "GENKEY --no-protection"
	}
	if rsaBits != 0 {
		parameters = fmt.Sprintf("(genkey(rsa(nbits \"%d\")))", rsaBits)
	}
	var public crypto.PublicKey
	err = d.withSession(ctx, func(_ context.Context, s *session) error {
		r, err := s.command(command, func(question string) ([]byte, error) {
			switch question {
			case "KEYPARAM":
				return []byte(parameters), nil
			case "NEWPASSWD":
				return secret, nil
			default:
				return nil, unexpected(question)
			}
		})
		if err != nil {
			return explainLookup(err)
		}
		public, err = parsePublicKey(r.data)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("creating a key in gpg-agent: %w", err)
	}
	return Keygrip(public), nil
}

// Close implements [key.Device].
func (d *Device) Close() error {
	d.closed.Store(true)
	return nil
}

// readPIN returns the configured PIN for a key in storage. secret is empty if a person
// must enter it.
//
// A token locks after wrong PINs, so it gets only one candidate. A key in a file has no
// such limit. For that key, others holds further candidates, such as the configured text
// with and without surrounding white space.
func (d *Device) readPIN(storage keyStorage) (secret []byte, others [][]byte, err error) {
	saved, err := d.config.PIN()
	candidates := input.Passphrases(saved)
	if err == nil && storage.token {
		secret, err = input.PIN(saved)
		candidates = [][]byte{secret}
	}
	candidates = slices.DeleteFunc(candidates, func(p []byte) bool { return len(p) > MaxPIN })
	if err == nil && len(candidates) == 0 {
		err = fmt.Errorf("it has more than %d bytes", MaxPIN)
	}
	if err != nil { // not ErrMisconfigured, which would mean that the key is gone
		return nil, nil, fmt.Errorf("%w: reading the PIN: %w", key.ErrLocked, err)
	}
	return candidates[0], candidates[1:], nil
}

// withKeySession is like withSession, but first checks that id is a keygrip, and so is safe
// to put into a command.
func (d *Device) withKeySession(ctx context.Context, id string, f func(context.Context, *session) error) error {
	if len(id) != keygripLength || !isHex(id) {
		return fmt.Errorf("%w: the id of a key must be its keygrip, which gpg --list-secret-keys --with-keygrip shows", key.ErrMisconfigured)
	}
	return d.withSession(ctx, f)
}

// withSession calls f with a new connection to the agent, which is closed after
// Config.Patience at the latest. The returned error wraps one of the errors of package key,
// or the error of ctx.
func (d *Device) withSession(ctx context.Context, f func(context.Context, *session) error) error {
	if d.closed.Load() {
		return key.ErrClosed
	}
	callCtx, cancel := context.WithTimeout(ctx, d.config.Patience)
	defer cancel()
	err := d.connect(callCtx, f)
	const causes = "it may wait for a touch of the card, or for a PIN in a pinentry"
	switch kinds := []error{key.ErrUnavailable, key.ErrLocked, key.ErrUnauthorized, key.ErrMisconfigured, key.ErrWrongSignature, key.ErrNoCount}; {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	// The caller's deadline has passed.
	case ctx.Err() != nil:
		return fmt.Errorf("gpg-agent has not answered; %s: %w", causes, ctx.Err())
	// The error already has a kind from package key.
	case slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) }):
		return err
	// Config.Patience has run out.
	case callCtx.Err() != nil:
		return fmt.Errorf("%w: gpg-agent has not answered in %v; %s", key.ErrUnavailable, d.config.Patience, causes)
	// The agent has sent an error or an invalid response.
	case agentErrorIn(err).code != 0, errors.Is(err, errProtocol):
		return fmt.Errorf("%w: %w", key.ErrUnavailable, err)
	default:
		return fmt.Errorf("%w: gpg-agent has closed the connection; it may have been restarted: %w", key.ErrUnavailable, err)
	}
}

func (d *Device) connect(ctx context.Context, f func(context.Context, *session) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	conn, err := dial(ctx, d.config.Socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	s := newSession(conn)
	// Read the agent's greeting.
	if _, err := s.read(nil); err != nil {
		return err
	}
	return f(ctx, s)
}

// unknownTries stands for the remaining tries of a PIN whose retry counter cannot be read.
const unknownTries = -1

var errBlocked = fmt.Errorf("%w: the card's PIN is blocked; unblock it with gpg --card-edit (admin, passwd)", key.ErrLocked)

// keyStorage describes where the agent stores a key, and how the key is protected.
type keyStorage struct {
	token  bool // a card or a TPM, which locks after wrong PINs; otherwise the key is in a file
	locked bool // signing may require a PIN or passphrase
	tries  int  // wrong PINs until the card locks, or unknownTries
	counts bool // it is the signing slot of an OpenPGP card; the other slots count no signatures
}

// locate returns how the agent stores the key whose keygrip (the agent's id for a key) is
// grip. It fails if the key's card is not inserted or reports a blocked PIN. Call it before
// signing, because without the card the agent would wait for a person.
func (s *session) locate(grip string) (keyStorage, error) {
	r, err := s.command("KEYINFO "+grip, nil)
	if err != nil {
		return keyStorage{}, explainLookup(err)
	}
	f := strings.Fields(r.status["KEYINFO"])
	if len(f) < 6 {
		return keyStorage{}, fmt.Errorf("%w: KEYINFO with %d fields", errProtocol, len(f))
	}
	kind := f[1]
	serial := f[2]
	slot := f[3]
	cached := f[4]
	protection := f[5]
	// Kind T is a key on a token. For a key in a file, protection C means that it has no
	// passphrase, and cached 1 that the agent has the passphrase already.
	if kind != "T" {
		return keyStorage{locked: protection != "C" && cached != "1", tries: unknownTries}, nil
	}
	storage := keyStorage{token: true, locked: true, tries: unknownTries}
	if !isHex(serial) { // a TPM
		return storage, nil
	}
	if err := s.findCard(grip, serial); err != nil {
		return storage, err
	}
	storage.counts = slot == "OPENPGP.1"
	if strings.HasPrefix(slot, "OPENPGP.") {
		storage.tries = s.tries(grip)
	}
	if storage.tries == 0 {
		return storage, errBlocked
	}
	return storage, nil
}

// findCard fails unless a card with the key is inserted. SERIALNO also makes scdaemon notice a
// card that was inserted again. The errors name no serial number, because they become public.
func (s *session) findCard(grip, serial string) error {
	r, err := s.command("SCD SERIALNO --demand="+serial, nil)
	// If the agent reports an error for this card, use whichever card is inserted.
	if agentErrorIn(err).code != 0 {
		r, err = s.command("SCD SERIALNO", nil)
	}
	switch code := agentErrorIn(err).code; {
	case code == codeNoSCDaemon:
		return fmt.Errorf("%w: the key is on a card, but gpg-agent cannot start scdaemon; install it (%w)", key.ErrUnavailable, err)
	case code != 0:
		return fmt.Errorf("%w: the card is not inserted, or another program uses it; insert it, and check it with gpg --card-status (%w)", key.ErrUnavailable, err)
	case err != nil:
		return err
	}
	inserted, _, _ := strings.Cut(r.status["SERIALNO"], " ")
	if inserted == serial {
		return nil
	}
	// Since version 2.3, GnuPG uses any card that has the key, so ask whether this card has
	// it. Code 0 means that the agent reported no error: err is then nil, or a failure of
	// the connection.
	if _, err := s.command("SCD KEYINFO "+grip, nil); agentErrorIn(err).code == 0 {
		return err
	}
	return fmt.Errorf("%w: another card is inserted; insert the card whose number gpg --list-secret-keys shows", key.ErrUnavailable)
}

// tries returns how many wrong PINs an OpenPGP card accepts until it locks, or unknownTries.
func (s *session) tries(grip string) int {
	r, _ := s.command("SCD GETATTR CHV-STATUS "+grip, nil)
	// The seven fields are: whether each signature needs the PIN, three maximum lengths,
	// and three retry counters. The first counter is that of the user's PIN. After an error
	// there are no fields.
	f := strings.Fields(strings.ReplaceAll(r.status["CHV-STATUS"], "+", " "))
	if len(f) != 7 {
		return unknownTries
	}
	n, err := strconv.ParseUint(f[4], 10, 8)
	if err != nil {
		return unknownTries
	}
	return int(n)
}

// explainLookup converts the agent's error for a missing key or a restricted socket into
// key.ErrMisconfigured with advice. It returns other errors unchanged.
func explainLookup(err error) error {
	switch agentErrorIn(err).code {
	case codeNoFile, codeNotFound, codeNoSecretKey:
		return fmt.Errorf("%w: gpg-agent does not have this key; gpg --list-secret-keys --with-keygrip shows its keys, and gpg --card-status adds the keys of a card", key.ErrMisconfigured)
	case codeForbidden:
		return errRestricted
	default:
		return err
	}
}

var errRestricted = fmt.Errorf("%w: this is a restricted socket of gpg-agent, which does not show keys; use the socket that gpgconf --list-dirs agent-socket prints", key.ErrMisconfigured)

func isHex(text string) bool { return text != "" && strings.Trim(text, "0123456789ABCDEFabcdef") == "" }
