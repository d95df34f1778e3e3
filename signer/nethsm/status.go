package nethsm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/signer/key"
)

// Specific errors that a caller can act on. An error wraps one of them in addition to an
// error of package key.
var (
	// ErrWrongPassphrase means that the device refused an unlock or backup passphrase. A
	// wrong user passphrase gives key.ErrUnauthorized instead.
	ErrWrongPassphrase = errors.New("wrong passphrase")

	// ErrNoBackupPassphrase means that the device makes no backup until [Admin.SetBackupPassphrase] was called.
	ErrNoBackupPassphrase = errors.New("the device has no backup passphrase")

	// ErrBadBackup means that the device began to read a backup and then refused it, for
	// example because it is truncated or damaged.
	ErrBadBackup = errors.New("the device refuses the backup")

	// ErrNewerBackup means that a backup has a format that the device's firmware does not
	// know yet.
	ErrNewerBackup = errors.New("the backup is of newer firmware than the device's")

	// ErrOldFirmware means that firmware before 3.0 refused an id. The advice skips 3.0,
	// whose RSA signatures are invalid.
	ErrOldFirmware = errors.New("the firmware takes only letters and digits in ids: update it to 3.1 or later")

	// ErrProvisioned means that the device is already provisioned, and so refuses a
	// restore.
	ErrProvisioned = errors.New("the device is provisioned already")
)

// maxMessageBytes limits how much of the device's message an error quotes.
const maxMessageBytes = 200

// statusError returns nil for a successful response, and otherwise an error with advice.
// The error quotes the device's message unless secret is true.
func statusError(resp *response, secret bool) error {
	if succeeded(resp.status) {
		return nil
	}
	advice, kind := adviceForStatus(resp.status)
	message := deviceMessage(resp.body)
	if resp.status == http.StatusBadRequest && strings.Contains(message, "ID may only contain alphanumeric characters.") {
		return fmt.Errorf("%w: %w", kind, ErrOldFirmware)
	}
	if resp.status == http.StatusInternalServerError && strings.HasPrefix(message, "Could not write to") {
		advice = "the device cannot write to its store, which is full or faulty: check its log, and delete keys that nobody needs"
	}
	err := fmt.Errorf("%w: status %d: %s", kind, resp.status, advice)
	if message != "" && !secret {
		err = fmt.Errorf("%w (the device says: %q)", err, message)
	}
	return err
}

// succeeded reports whether status is 2xx or 304, which the device returns if a tag to add
// is already there.
func succeeded(status int) bool {
	return status >= 200 && status < 300 || status == http.StatusNotModified
}

// explainByState queries the device's state after a request has failed with err. If the
// device does not respond or is not operational, it returns that as the more precise error.
// Otherwise it returns err. The query needs no credentials, so it also works if the device
// has refused them.
func (c *client) explainByState(ctx context.Context, err error) error {
	resp, stateErr := c.exchange(ctx, stateRequest)
	var network *networkError
	if errors.As(stateErr, &network) {
		return stateErr
	}
	if stateErr != nil {
		return err
	}
	h, stateErr := decodeResponse[health](resp)
	if stateErr != nil || h.State == operational {
		return err
	}
	return fmt.Errorf("%w: it is in state %.40q: %s", key.ErrLocked, h.State, adviceForState(h.State))
}

const operational = "Operational"

// adviceForState returns the operator's next step for a device that is not operational.
func adviceForState(state string) string {
	switch state {
	case "Locked":
		return "it was restarted, or locked by an administrator: have it unlocked"
	case "Unprovisioned":
		return "it is new or was reset, and holds no key: restore its backup, or correct the address"
	case "Failed":
		return "it cannot reach its store, as in a cluster without a majority: GET /api/v1/health/diagnose says more; " +
			"it resumes by itself when that is fixed, and unlocking does not help"
	}
	return "see its documentation"
}

// adviceForStatus returns what an operator should do about an HTTP status, and the kind of error that it stands for.
func adviceForStatus(status int) (advice string, kind error) {
	switch status {
	case http.StatusUnauthorized:
		return "user name or passphrase is wrong, or the device cannot read its users: correct the credential, do not try others", key.ErrUnauthorized
	case http.StatusForbidden:
		return "the user may not do this: check its role, its namespace and the tags of user and key", key.ErrMisconfigured
	case http.StatusNotFound:
		return "not found in the user's namespace: check the key id and the namespace", key.ErrMisconfigured
	case http.StatusPreconditionFailed:
		return "its state did not allow that: retry", key.ErrLocked
	case http.StatusTooManyRequests:
		return "a login failed less than a second ago: wait, and find out which client failed", key.ErrThrottled
	case http.StatusConflict:
		return "it exists already", key.ErrMisconfigured
	}
	if status >= 300 && status < 400 {
		return "the address redirects elsewhere and was not followed: correct the URL", key.ErrMisconfigured
	}
	if status >= 500 && status != http.StatusNotImplemented {
		return "the device had an internal error: wait, and check its log", key.ErrUnavailable
	}
	return "the device does not accept the request: check key type, mechanisms and firmware version", key.ErrMisconfigured
}

// deviceMessage extracts the device's message from an error body, which is either JSON with
// a member "message" or plain text. The message is untrusted and goes into logs, so
// deviceMessage shortens it and replaces unprintable characters.
func deviceMessage(body []byte) string {
	var decoded struct {
		Message string `json:"message"`
	}
	message := string(body)
	if json.Unmarshal(body, &decoded) == nil {
		message = decoded.Message
	}
	message = strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, message)
	if len(message) > maxMessageBytes {
		message = strings.ToValidUTF8(message[:maxMessageBytes], "") + "…"
	}
	return strings.TrimSpace(message)
}

// readFull is like [io.ReadFull], but an early end of the input is not an error.
func readFull(reader io.Reader, buffer []byte) (int, error) {
	n, err := io.ReadFull(reader, buffer)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return n, err
}
