package nethsm

import (
	"bytes"
	"context"
	"fmt"
	"mime/multipart"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/signer/key"
)

const maxBackupBytes = 256 << 20 // a key takes a few kilobytes

// Backup returns an encrypted backup of the whole device, with all namespaces, of at most 256 MiB. It requires a user with
// the role Backup outside of namespaces. A device without a backup passphrase gives [ErrNoBackupPassphrase].
//
// The device stores the counts of signatures once an hour, so the counts in a backup can be
// up to an hour out of date.
func (a *Admin) Backup(ctx context.Context) ([]byte, error) {
	got, err := a.client.do(ctx, request{
		name: "backup", method: http.MethodPost, path: "system/backup", contentType: typeJSON, accept: typeBytes,
		limit: maxBackupBytes, timeout: longTimeout, explain: explainBackup,
	})
	if err != nil {
		return nil, fmt.Errorf("backing up the NetHSM at %s: %w", a.client.base.Host, err)
	}
	return got.body, nil
}

func explainBackup(resp *response) error {
	if resp.status == http.StatusPreconditionFailed && strings.Contains(deviceMessage(resp.body), "backup key") {
		return fmt.Errorf("%w: %w", key.ErrMisconfigured, ErrNoBackupPassphrase)
	}
	return nil
}

// Restore loads a backup into an unprovisioned device, and sets its clock. Check first that
// the backup is complete, because the device stores entries while it reads them. After
// [ErrWrongPassphrase], [ErrNewerBackup] and [ErrProvisioned] the device is unchanged;
// after [ErrBadBackup] it may hold a part of the backup.
//
// The device takes everything from the backup except the device id, so it has the
// passphrases that were valid when the backup was made. The device is then locked. It
// presents its own TLS certificate until its next restart, and from then on has the
// certificate and the address from the backup.
//
// Restore deliberately sends no credentials. With an administrator's credentials, an
// operational device would accept the request and delete all keys that are not in the
// backup.
func (a *Admin) Restore(ctx context.Context, backup []byte, backupPassphrase string, now time.Time) error {
	if err := checkPassphrase(backupPassphrase); err != nil {
		return fmt.Errorf("restoring a backup: %w", err)
	}
	body, contentType, err := restoreForm(backup, backupPassphrase, now)
	if err != nil {
		return fmt.Errorf("%w: encoding the request: %w", key.ErrMisconfigured, err)
	}
	_, err = a.client.do(ctx, request{
		name: "restore", method: http.MethodPost, path: "system/restore", body: body, contentType: contentType,
		public: true, secret: true, timeout: longTimeout, explain: explainRestore(backupPassphrase),
	})
	if err != nil {
		return fmt.Errorf("restoring a backup to the NetHSM at %s: %w", a.client.base.Host, err)
	}
	return nil
}

// restoreForm encodes the multipart body of a restore request. The device identifies the
// parts by their order.
func restoreForm(backup []byte, passphrase string, now time.Time) (body []byte, contentType string, err error) {
	arguments, err := json.Marshal(struct {
		Passphrase string `json:"backupPassphrase"`
		Time       string `json:"systemTime"`
	}{passphrase, now.UTC().Format(time.RFC3339)})
	if err != nil {
		return nil, "", err
	}
	var buffer bytes.Buffer
	form := multipart.NewWriter(&buffer)
	if err := form.WriteField("arguments", string(arguments)); err != nil {
		return nil, "", err
	}
	file, err := form.CreateFormFile("backup_file", "backup")
	if err != nil {
		return nil, "", err
	}
	if _, err := file.Write(backup); err != nil {
		return nil, "", err
	}
	if err := form.Close(); err != nil {
		return nil, "", err
	}
	return buffer.Bytes(), form.FormDataContentType(), nil
}

// explainRestore returns the explain function of a restore request. It classifies errors by
// the device's message, since the device returns status 400 for every problem with a
// backup. It never quotes a message that contains passphrase.
func explainRestore(passphrase string) func(*response) error {
	return func(resp *response) error {
		// If the result is nil, the client maps the status to an error as usual.
		switch message := deviceMessage(resp.body); {
		case resp.status == http.StatusUnauthorized:
			return fmt.Errorf("%w: %w: restore to a new device, or to one after a factory reset", key.ErrMisconfigured, ErrProvisioned)
		case resp.status != http.StatusBadRequest, bytes.Contains(resp.body, []byte(passphrase)):
			return nil
		case strings.Contains(message, "decrypt backup-version, authentication failed"): // the first encrypted field
			return fmt.Errorf("%w: %w: the backup was made with another backup passphrase", key.ErrMisconfigured, ErrWrongPassphrase)
		case strings.Contains(message, "Version mismatch on restore"):
			return fmt.Errorf("%w: %w: update the device's firmware first (the device says: %q)", key.ErrMisconfigured, ErrNewerBackup, message)
		default:
			return fmt.Errorf("%w: %w, and may have stored a part of it (the device says: %q)", key.ErrMisconfigured, ErrBadBackup, message)
		}
	}
}
