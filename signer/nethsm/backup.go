package nethsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/signer/key"
)

// transferTimeout is the least time that a backup or a restore is given: the device works through its whole store.
const transferTimeout = 15 * time.Minute

// Backup writes an encrypted backup of the whole device, with all namespaces, to w. It requires a user with the role
// Backup outside of namespaces. Only without an error is what w received complete, as [CheckBackup] sees it. A device
// without a backup passphrase gives [ErrNoBackupPassphrase].
//
// The device stores the counts of signatures once an hour, so those in a backup can be that much older than the backup.
func (a *Admin) Backup(ctx context.Context, w io.Writer) (BackupInfo, error) {
	var info BackupInfo
	_, err := a.client.do(ctx, request{
		name: "backup", method: http.MethodPost, path: "system/backup", contentType: typeJSON, accept: typeBytes,
		timeout: transferTimeout, explain: explainBackup,
		download: func(body io.Reader) (err error) {
			info, err = readBackup(io.TeeReader(body, w), MaxBackupBytes)
			if errors.Is(err, ErrBadBackup) {
				return fmt.Errorf("%w: its answer is %w: retry, and check the device's log", key.ErrUnavailable, err)
			}
			return err
		},
	})
	if err != nil {
		return BackupInfo{}, fmt.Errorf("backing up the NetHSM at %s: %w", a.client.base.Host, err)
	}
	return info, nil
}

func explainBackup(a *answer) error {
	if a.status == http.StatusPreconditionFailed && strings.Contains(deviceMessage(a.body), "backup key") {
		return fmt.Errorf("%w: %w", key.ErrMisconfigured, ErrNoBackupPassphrase)
	}
	return nil
}

// Restore brings a backup into the device and sets its clock. Nothing is sent unless the backup passes [CheckBackup],
// because the device stores entries while it reads them. [ErrWrongPassphrase] means that the device has changed nothing.
// [ErrNewerBackup] is a backup of newer firmware than the device's.
//
// An unprovisioned device needs no user. It takes everything but the device id, and is then locked. It shows its own TLS
// certificate until its next restart, and from then on has the certificate and the address from the backup.
//
// An operational device requires an administrator outside of namespaces. It takes users, keys, namespaces and passphrases,
// and deletes those that are not in the backup. It is then locked, unless the backup is its own and the unlock passphrase
// was not set since.
//
// In both cases all passphrases are those of the time of the backup.
func (a *Admin) Restore(ctx context.Context, backup io.ReadSeeker, backupPassphrase string, now time.Time) error {
	if err := a.restore(ctx, backup, backupPassphrase, now); err != nil {
		return fmt.Errorf("restoring a backup to the NetHSM at %s: %w", a.client.base.Host, err)
	}
	return nil
}

func (a *Admin) restore(ctx context.Context, backup io.ReadSeeker, passphrase string, now time.Time) error {
	if err := checkPassphrase(passphrase); err != nil {
		return err
	}
	if _, err := backup.Seek(0, io.SeekStart); err != nil {
		return err
	}
	info, err := CheckBackup(backup)
	if err != nil {
		return err
	}
	if _, err := backup.Seek(0, io.SeekStart); err != nil {
		return err
	}
	before, after, contentType, err := restoreForm(passphrase, now)
	if err != nil {
		return fmt.Errorf("%w: encoding the request: %w", key.ErrMisconfigured, err)
	}
	_, err = a.client.do(ctx, request{
		name: "restore", method: http.MethodPost, path: "system/restore", contentType: contentType,
		public: a.client.config.User == "", secret: true, timeout: transferTimeout, explain: explainRestore(passphrase),
		stream:      io.MultiReader(bytes.NewReader(before), io.LimitReader(backup, info.Size), bytes.NewReader(after)),
		streamBytes: int64(len(before)+len(after)) + info.Size,
	})
	return err
}

// restoreForm returns what surrounds the backup in the request. The device takes the parts by their order.
func restoreForm(passphrase string, now time.Time) (before, after []byte, contentType string, err error) {
	arguments, err := json.Marshal(struct {
		Passphrase string `json:"backupPassphrase"`
		Time       string `json:"systemTime"`
	}{passphrase, now.UTC().Format(time.RFC3339)})
	if err != nil {
		return nil, nil, "", err
	}
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	if err := form.WriteField("arguments", string(arguments)); err != nil {
		return nil, nil, "", err
	}
	if _, err := form.CreateFormFile("backup_file", "backup"); err != nil {
		return nil, nil, "", err
	}
	n := body.Len()
	if err := form.Close(); err != nil {
		return nil, nil, "", err
	}
	return body.Bytes()[:n], body.Bytes()[n:], form.FormDataContentType(), nil
}

// explainRestore goes by the device's words, since it answers 400 to everything that is wrong with a backup.
func explainRestore(passphrase string) func(*answer) error {
	return func(a *answer) error {
		if a.status != http.StatusBadRequest || bytes.Contains(a.body, []byte(passphrase)) {
			return nil
		}
		switch words := deviceMessage(a.body); {
		case strings.Contains(words, "decrypt backup-version, authentication failed"): // the first encrypted field
			return fmt.Errorf("%w: %w: the backup was made with another backup passphrase", key.ErrMisconfigured, ErrWrongPassphrase)
		case strings.Contains(words, "Version mismatch on restore"), strings.Contains(words, "higher version than software"):
			return fmt.Errorf("%w: %w: update the device's firmware first (the device says: %q)", key.ErrMisconfigured, ErrNewerBackup, words)
		default:
			return fmt.Errorf("%w: %w: the device may have stored a part of it: restore another backup (the device says: %q)",
				key.ErrMisconfigured, ErrBadBackup, words)
		}
	}
}
