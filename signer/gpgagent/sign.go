package gpgagent

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/keys/pin"
	"github.com/reprosign/reprosign/signer/key"
)

const (
	// waitNoticeDelay is how long a signature may take before [Config].Waiting is called.
	waitNoticeDelay = 2 * time.Second
	// failureLifetime is the longest time for which a key is reported as unhealthy after a
	// signature failed for lack of a PIN or a touch. The agent cannot report whether the
	// next signature would need a person too.
	failureLifetime = 10 * time.Minute
	// minCardPIN is the length below which scdaemon refuses a PIN without asking the card.
	minCardPIN = 6
	// sha512ID is the number of SHA-512 in libgcrypt. For Ed25519 the agent and the card take the
	// digest as the message.
	sha512ID = 10
	// sha256ID is the number of SHA-256 in libgcrypt.
	sha256ID = 8
)

var (
	errNeedsPIN = errors.New("the key needs its PIN or passphrase, and nobody has entered it")
	errLastTry  = fmt.Errorf("%w: one more wrong PIN would block the card, so none is sent; enter the PIN with gpg --card-edit (verify)", key.ErrLocked)
	errNoTouch  = errors.New("the card did not sign; if it requires a touch, touch it when it blinks")
)

// agentKey is one key of the agent.
type agentKey struct {
	device *Device
	// keygrip, the agent's ID of the key
	grip   string
	public crypto.PublicKey
}

// Public implements [key.Key].
func (k *agentKey) Public() crypto.PublicKey { return k.public }

// Sign implements [key.Key]. It sends the PIN only if the agent requests it, and to a card
// at most once.
func (k *agentKey) Sign(ctx context.Context, digest []byte) ([]byte, error) {
	if err := key.CheckDigest(digest); err != nil {
		return nil, err
	}
	signature, err := k.requestSignature(ctx, sha512ID, digest)
	if err != nil {
		return nil, err
	}
	if err := key.Verify(k.public, digest, signature); err != nil {
		return nil, fmt.Errorf("gpg-agent: %w", err)
	}
	return signature, nil
}

// requestSignature returns the agent's signature over digest, with the libgcrypt hash
// algorithm hashID. The caller must verify the signature.
func (k *agentKey) requestSignature(ctx context.Context, hashID int, digest []byte) (signature []byte, err error) {
	d := k.device
	err = d.withSession(ctx, func(ctx context.Context, s *session) error {
		select {
		case d.signLock <- struct{}{}:
			defer func() { <-d.signLock }()
		case <-ctx.Done():
			return errors.New("waiting for an earlier signature")
		}
		data, err := (&request{device: d, session: s, grip: k.grip}).sign(ctx, hashID, digest)
		if err != nil {
			return err
		}
		signature, err = parseSignature(k.public, data)
		return err
	})
	if err != nil {
		err = fmt.Errorf("gpg-agent: %w", err) // short, because it becomes part of a release's reason
		if errors.Is(err, errNeedsPIN) || errors.Is(err, errNoTouch) {
			d.failures.Store(k.grip, failure{err, time.Now()})
		}
		return nil, err
	}
	d.failures.Delete(k.grip)
	return signature, nil
}

// failure records a signature that failed because nobody entered the PIN or touched the
// card.
type failure struct {
	err  error
	time time.Time
}

// recentFailure returns the key's recorded [failure] if the next signature may fail in the
// same way, and otherwise nil. hasPIN is true if a PIN is configured now.
func (d *Device) recentFailure(grip string, hasPIN bool) error {
	stored, _ := d.failures.Load(grip)
	f, ok := stored.(failure)
	// Ignore an old failure, and a failure for lack of a PIN if a PIN is configured now.
	if !ok || time.Since(f.time) > failureLifetime || hasPIN && errors.Is(f.err, errNeedsPIN) {
		return nil
	}
	return f.err
}

// request is the state of one operation on a key that may need the PIN. A few wrong PINs
// block a card, so the request records each try of the PIN with the device's [pin.Guard],
// which withholds a PIN that was refused.
//
// An operation calls prepare, then command, and then conclude with the error of command.
type request struct {
	device  *Device
	session *session
	grip    string

	storage    keyStorage
	secret     []byte   // the PIN; empty if a person enters it
	others     [][]byte // further candidates for the passphrase of a key in a file
	secretSent bool     // secret was sent to the agent
	loopback   bool     // the agent requests the PIN from this program, not from a pinentry
	try        *pin.Try // the guard's record of this try; nil if there is none yet
}

// sign signs digest, and returns the agent's response to PKSIGN, an S-expression.
func (r *request) sign(ctx context.Context, hashID int, digest []byte) ([]byte, error) {
	if err := r.prepare(ctx); err != nil {
		return nil, err
	}
	for _, line := range []string{"SIGKEY " + r.grip, fmt.Sprintf("SETHASH %d %X", hashID, digest)} {
		if _, err := r.session.command(line, nil); err != nil {
			return nil, err
		}
	}
	reason := r.waitReason()
	defer time.AfterFunc(min(waitNoticeDelay, r.device.config.Patience/2), func() { r.device.config.Waiting(reason) }).Stop()
	answer, err := r.command(ctx, "PKSIGN")
	err = r.conclude(ctx, err)
	// Only a card's signing slot counts its signatures. Record when that count may have
	// risen without a signature being returned.
	if r.storage.counts && mayHaveSigned(err) {
		r.device.unanswered.Inc()
	}
	return answer.data, err
}

// command sends a command for which the agent may request the PIN. If the agent rejects the
// passphrase, it repeats the command with each of r.others.
func (r *request) command(ctx context.Context, line string) (reply, error) {
	for {
		answer, err := r.session.command(line, func(question string) ([]byte, error) { return r.answer(ctx, question) })
		// Repeat the command only if a passphrase was sent and rejected, and another
		// candidate remains.
		if len(r.others) == 0 || !r.secretSent || !agentErrorIn(err).is(codeBadPassphrase) {
			return answer, err
		}
		r.secret = r.others[0]
		r.others = r.others[1:]
		r.secretSent = false
	}
}

// prepare locates the key and reads the configured PIN. If there is one, it switches the
// session to loopback mode, so that the agent requests the PIN from this program.
func (r *request) prepare(ctx context.Context) (err error) {
	if r.storage, err = r.session.locate(r.grip); err != nil {
		return err
	}
	if r.secret, r.others, err = r.device.readPIN(r.storage); err != nil {
		return err
	}
	// No PIN is configured, so the agent prompts a person if the key needs one.
	if len(r.secret) == 0 {
		if !r.storage.locked {
			return nil
		}
		// A pinentry may be a program that gives the same wrong PIN each time.
		return classifyGuardError(r.device.guard.Check(ctx, nil))
	}
	_, err = r.session.command("OPTION pinentry-mode=loopback", nil)
	r.loopback = err == nil
	// The agent forbids loopback mode. That matters only if the key needs its PIN.
	if agentErrorIn(err).code == codeNotSupported {
		if !r.storage.locked {
			return nil
		}
		return fmt.Errorf("%w: gpg-agent does not take a PIN from programs; remove no-allow-loopback-pinentry from its gpg-agent.conf", key.ErrLocked)
	}
	return err
}

func (r *request) waitReason() string {
	var causes []string
	if r.storage.locked && len(r.secret) == 0 {
		causes = append(causes, "a PIN in its pinentry")
	}
	if r.storage.token {
		causes = append(causes, "a touch of the card")
	}
	if causes == nil {
		return "gpg-agent is slow to sign"
	}
	return "gpg-agent has not signed yet; it may wait for " + strings.Join(causes, ", or for ")
}

// answer handles an inquiry from the agent. Before it returns the PIN, it records the try
// with the device's guard. It never sends a PIN to a card that reports only one try left.
// That counter is read only from OpenPGP cards.
func (r *request) answer(ctx context.Context, question string) (data []byte, err error) {
	switch keyword, _, _ := strings.Cut(question, " "); {
	case keyword == "PINENTRY_LAUNCHED", question == "CONFIRM 0": // only notices, such as "touch the card"
		return nil, nil
	case keyword == "CONFIRM":
		return nil, fmt.Errorf("%w: gpg-agent asks a person to insert the card, or to confirm the use of the key", key.ErrUnavailable)
	case keyword != "PASSPHRASE" || len(r.secret) == 0:
		return nil, unexpected(question)
	case r.secretSent: // it asks again, so the first answer was wrong
		return nil, agentError{code: codeBadPassphrase}
	}
	// One more wrong PIN would block the card. Send nothing, and prefer the guard's error
	// if it has one.
	if r.storage.tries == 1 {
		if err := classifyGuardError(r.device.guard.Check(ctx, r.secret)); err != nil {
			return nil, err
		}
		return nil, errLastTry
	}
	if r.try == nil {
		if r.try, err = r.device.guard.Begin(ctx, r.secret, r.storage.tries); err != nil {
			return nil, classifyGuardError(err)
		}
	}
	r.secretSent = true
	return r.secret, nil
}

// conclude records the outcome of a try of the PIN with the guard. It returns commandErr,
// converted to an error of package key where it recognizes the cause. An error from the
// guard takes precedence.
func (r *request) conclude(ctx context.Context, commandErr error) (err error) {
	outcome := r.outcome(commandErr)
	if r.try != nil && outcome == pin.Accepted {
		r.device.pinAccepted.Store(true)
	}
	if r.try == nil && outcome == pin.Refused { // a wrong PIN was entered in the pinentry
		if r.try, err = r.device.guard.Begin(context.WithoutCancel(ctx), nil, r.storage.tries); err != nil {
			return classifyGuardError(err)
		}
	}
	if r.try != nil {
		if err := r.try.End(outcome); err != nil {
			if outcome == pin.Unknown {
				err = fmt.Errorf("%w (%s)", err, commandErr.Error())
			}
			return classifyGuardError(err)
		}
	}
	switch agentErr := agentErrorIn(commandErr); {
	case agentErr.code == codePINBlocked:
		return errBlocked
	// The pinentry has failed, or no PIN is configured and nobody has entered one.
	case agentErr.source == sourcePinentry, len(r.secret) == 0 && agentErr.is(codeNoPinentry, codePinentry, codeCancelled, codeNoPassphrase):
		return fmt.Errorf("%w: %w; write it to the file of gpg_agent.pin (init: --hsm-pin), or sign once with gpg so that the agent has it (%w)", key.ErrLocked, errNeedsPIN, commandErr)
	// These codes are taken to mean that nobody touched the card. Some cards report "Bad
	// PIN" for that.
	case r.storage.token && agentErr.is(codeTimeout, codeBadPIN, codeConditions):
		return fmt.Errorf("%w: %w (%w)", key.ErrUnavailable, errNoTouch, commandErr)
	case r.storage.token && agentErr.code != 0:
		return fmt.Errorf("%w: the card did not sign; it may have been pulled out; check it with gpg --card-status (%w)", key.ErrUnavailable, commandErr)
	default:
		return commandErr
	}
}

// outcome infers from commandErr whether the agent or the card accepted the PIN, refused
// it, or did not check it.
func (r *request) outcome(commandErr error) pin.Outcome {
	agentErr := agentErrorIn(commandErr)
	wrong := agentErr.is(codeBadPassphrase, codeBadPIN)
	switch {
	case commandErr == nil:
		return pin.Accepted
	// The agent did not request the configured PIN.
	case r.try == nil && len(r.secret) > 0:
		return pin.Unchecked
	// The PIN is too short for a card, so its retry counter would not show the refusal.
	case wrong && r.try != nil && len(r.secret) < minCardPIN:
		return pin.Refused
	}
	// Prefer the card's retry counter, because some cards report "Bad PIN" when nobody
	// touches them.
	if r.storage.tries != unknownTries && agentErr.code != 0 {
		// If the counter has not fallen, the card did not count a wrong PIN. If it cannot
		// be read now, the error code decides below.
		if left := r.session.tries(r.grip); left >= r.storage.tries {
			return pin.Unchecked
		} else if left != unknownTries {
			return pin.Refused
		}
	}
	switch {
	case wrong:
		return pin.Refused
	case r.storage.token:
		return pin.Unknown
	default: // a file does not count wrong passphrases
		return pin.Unchecked
	}
}

// classifyGuardError wraps an error of package pin in the matching error of package key. It
// returns nil and context errors unchanged.
func classifyGuardError(err error) error {
	switch {
	case errors.Is(err, pin.ErrWithheld):
		return fmt.Errorf("%w: %w", key.ErrUnauthorized, err)
	case err == nil, errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	default:
		return fmt.Errorf("%w: %w", key.ErrUnavailable, err)
	}
}

// ConfirmPIN reports whether the configured PIN is known to be right. Call it after a
// signature: a key that was already unlocked signs without the PIN, so the signature alone
// proves nothing. If the key is stored in a file and gpg-agent has not accepted the PIN
// before, ConfirmPIN makes the agent verify the PIN as the key's passphrase, bypassing its
// cache. It sends no PIN to a card. A wrong PIN is an error, as for a signature.
func (d *Device) ConfirmPIN(ctx context.Context, id string) (confirmed bool, err error) {
	if d.pinAccepted.Load() {
		return true, nil
	}
	err = d.withKeySession(ctx, id, func(ctx context.Context, s *session) error {
		r := &request{device: d, session: s, grip: strings.ToUpper(id)}
		// There is nothing to verify for a card, or without loopback mode, in which the
		// agent takes the PIN from this program.
		if err := r.prepare(ctx); err != nil || r.storage.token || !r.loopback {
			return err
		}
		_, err := r.command(ctx, "PASSWD --verify "+r.grip)
		return r.conclude(ctx, err)
	})
	if err != nil {
		return false, fmt.Errorf("gpg-agent: %w", err)
	}
	return d.pinAccepted.Load(), nil
}

// Signatures implements [key.Device]. For the signing key of an OpenPGP card, it returns
// the signature counter of the card that is inserted now. For other keys, the error wraps
// [key.ErrNoCount]. It fails if the key cannot sign, as far as that can be detected without
// signing. It sends no PIN.
func (d *Device) Signatures(ctx context.Context, id string) (uint64, error) {
	keygrip := strings.ToUpper(id)
	var count uint64
	err := d.withKeySession(ctx, id, func(ctx context.Context, s *session) error {
		storage, err := s.locate(keygrip)
		if err != nil {
			return err
		}
		if err := d.checkUnlockable(ctx, storage, keygrip); err != nil {
			return err
		}
		if !storage.counts {
			return key.ErrNoCount
		}
		count, err = s.count(keygrip)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("key %q of gpg-agent: %w", id, err)
	}
	return count, nil
}

// checkUnlockable returns an error if the next signature is likely to fail for lack of a
// usable PIN or a touch.
func (d *Device) checkUnlockable(ctx context.Context, storage keyStorage, keygrip string) error {
	if !storage.locked {
		return nil
	}
	secret, _, err := d.readPIN(storage)
	if err != nil {
		return err
	}
	if err := d.guard.Check(ctx, secret); err != nil {
		return classifyGuardError(err)
	}
	if storage.tries == 1 && len(secret) > 0 {
		return errLastTry
	}
	return d.recentFailure(keygrip, len(secret) > 0)
}

// count reads the signature counter that every OpenPGP card has; scdaemon does not cache
// it. A failure is never [key.ErrNoCount], because monitors would then discard the count
// that they know.
func (s *session) count(keygrip string) (uint64, error) {
	r, err := s.command("SCD GETATTR SIG-COUNTER "+keygrip, nil)
	if err != nil {
		return 0, fmt.Errorf("reading the card's count of signatures: %w", err)
	}
	n, err := strconv.ParseUint(r.status["SIG-COUNTER"], 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%w: SIG-COUNTER without a number", errProtocol)
	}
	return n, nil
}

// newUnanswered returns the counter of signature requests that a card may have counted
// although no signature came back. It has the same name and labels as for a NetHSM, so that
// monitors recognize it.
func newUnanswered() prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{
		Name: "reprosign_hsm_requests_total", ConstLabels: prometheus.Labels{"device": "gpg-agent", "request": "sign", "status": "none"},
		Help: "Requests for a signature that an OpenPGP card may have counted, though the signer got none.",
	})
}

// Collectors returns the device's metrics.
func (d *Device) Collectors() []prometheus.Collector { return []prometheus.Collector{d.unanswered} }

// mayHaveSigned reports whether a card may have signed although the request failed with
// err, for example because a person touched it after this program had stopped waiting. A
// request that failed for lack of the PIN or a touch is excluded: monitors would accept it
// as the explanation of a secret signature.
func mayHaveSigned(err error) bool {
	return err != nil && !errors.Is(err, errNoTouch) && !errors.Is(err, key.ErrLocked) && !errors.Is(err, key.ErrUnauthorized)
}
