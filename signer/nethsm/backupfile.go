package nethsm

import (
	"bufio"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/signer/key"
)

// MaxBackupBytes is the largest backup that is read or written. A key takes a few kilobytes.
const MaxBackupBytes = 1 << 30

// A backup is the magic, one byte for the version of the format, and fields with a length of three bytes each: the salt of
// the backup passphrase, some encrypted fields about the backup, and one for each entry of the device's store.
const (
	backupMagic   = "_NETHSM_BACKUP_"
	backupTrailer = "_NETHSM_BACKUP_END_" // since version 1, after a field of length 0
	saltBytes     = 16

	minSealedBytes = 12 + 1 + 16 // an encrypted field has a nonce, content and a tag
)

// headerFields is the number of encrypted fields before the entries, by version.
var headerFields = [...]int{2, 4}

// BackupInfo is what can be read of a backup without its passphrase.
type BackupInfo struct {
	Version int    // of the format: 0 up to firmware 3.1, then 1
	Salt    string // hexadecimal; changes whenever the backup passphrase is set
	Entries int    // users, keys and settings
	Size    int64  // in bytes
}

// CheckBackup reads a backup to its end, and checks that it is one and is complete. It does not decrypt it, so it finds no
// changed bytes. Version 0 has no end mark: such a backup passes if it was cut exactly between two entries. Errors are
// [ErrBadBackup] and [ErrNewerBackup], both key.ErrMisconfigured, or those of r.
func CheckBackup(r io.Reader) (BackupInfo, error) {
	info, err := readBackup(r, MaxBackupBytes)
	if errors.Is(err, ErrBadBackup) || errors.Is(err, ErrNewerBackup) {
		err = fmt.Errorf("%w: %w", key.ErrMisconfigured, err)
	}
	return info, err
}

func readBackup(r io.Reader, limit int64) (BackupInfo, error) {
	source := &io.LimitedReader{R: r, N: limit + 1}
	info, err := backupReader{bufio.NewReader(source)}.read()
	info.Size = limit + 1 - source.N
	switch {
	case info.Size > limit:
		return BackupInfo{}, fmt.Errorf("%w: it has more than %d bytes", ErrBadBackup, limit)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return BackupInfo{}, fmt.Errorf("%w: it is truncated after %d bytes", ErrBadBackup, info.Size)
	case err != nil:
		return BackupInfo{}, err
	}
	return info, nil
}

type backupReader struct{ *bufio.Reader }

func (r backupReader) read() (BackupInfo, error) {
	info, err := r.header()
	if err != nil {
		return info, err
	}
	for {
		if _, err := r.Peek(1); errors.Is(err, io.EOF) && info.Version == 0 && info.Entries > 0 {
			return info, nil
		}
		n, err := r.length()
		if err != nil {
			return info, err
		}
		if n == 0 && info.Version > 0 && info.Entries > 0 {
			return info, r.trailer()
		}
		if err := r.skip(n); err != nil {
			return info, err
		}
		info.Entries++
	}
}

func (r backupReader) header() (BackupInfo, error) {
	var info BackupInfo
	if err := r.expect(backupMagic, "it does not begin like one"); err != nil {
		return info, err
	}
	version, err := r.ReadByte()
	if err != nil {
		return info, err
	}
	if info.Version = int(version); info.Version >= len(headerFields) {
		return info, fmt.Errorf("%w: its format is version %d, and this program knows versions up to %d: upgrade reprosign",
			ErrNewerBackup, version, len(headerFields)-1)
	}
	if err := r.expect(string([]byte{0, 0, saltBytes}), "its header is damaged"); err != nil {
		return info, err
	}
	salt := make([]byte, saltBytes)
	if _, err := io.ReadFull(r, salt); err != nil {
		return info, err
	}
	info.Salt = hex.EncodeToString(salt)
	for range headerFields[version] {
		n, err := r.length()
		if err == nil {
			err = r.skip(n)
		}
		if err != nil {
			return info, err
		}
	}
	return info, nil
}

func (r backupReader) trailer() error {
	if err := r.expect(backupTrailer, "its end mark is damaged"); err != nil {
		return err
	}
	switch _, err := r.ReadByte(); {
	case err == nil:
		return fmt.Errorf("%w: data follows its end mark", ErrBadBackup)
	case !errors.Is(err, io.EOF):
		return err
	}
	return nil
}

// expect reads text; otherwise says what it means if something else is there.
func (r backupReader) expect(text, otherwise string) error {
	got := make([]byte, len(text))
	n, err := io.ReadFull(r, got)
	if string(got[:n]) != text[:n] {
		return fmt.Errorf("%w: %s", ErrBadBackup, otherwise)
	}
	return err
}

func (r backupReader) length() (int, error) {
	var b [3]byte
	_, err := io.ReadFull(r, b[:])
	return int(b[0])<<16 | int(b[1])<<8 | int(b[2]), err
}

// skip passes over an encrypted field of n bytes.
func (r backupReader) skip(n int) error {
	if n < minSealedBytes {
		return fmt.Errorf("%w: a field has %d bytes, expected at least %d", ErrBadBackup, n, minSealedBytes)
	}
	_, err := r.Discard(n)
	return err
}
