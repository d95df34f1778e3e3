package nethsmtest

import (
	"bytes"
	"crypto/cipher"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"time"

	"github.com/go-json-experiment/json"
)

const maxArgumentBytes = 1024

// restore loads a backup into the simulated NetHSM, and replaces its users, namespaces,
// keys and passphrases. Only an unprovisioned device also takes the TLS certificate and
// the other settings from the backup. After an error an unprovisioned simulator is
// unchanged, whereas the real device keeps the entries that it has read. An operational
// simulator adds these entries to its contents, as the real device does.
func restore(c *call) reply {
	arguments, file, refusal := c.restoreParts()
	if refusal != nil {
		return *refusal
	}
	var request struct {
		Passphrase *string `json:"backupPassphrase"`
		Time       *string `json:"systemTime"`
	}
	if refusal := decode(arguments, &request); refusal != nil {
		return *refusal
	}
	var at time.Time
	if request.Time != nil {
		at, refusal = parseTime(*request.Time)
		if refusal != nil {
			return *refusal
		}
	}

	// Parse the backup. After an error, entries has those that came before it.
	r := &backupReader{rest: file}
	unlock := r.header(c.Server, request.Passphrase)
	entries := r.entries()
	if r.refusal != nil {
		if c.state() == operational {
			c.store(entries, c.contents.Keys) // the device stores entries while it reads them
		}
		return *r.refusal
	}

	// The backup is intact, so it replaces the users, namespaces and keys.
	before := c.contents
	c.contents.Users, c.contents.Namespaces, c.contents.Keys = map[string]*user{}, map[string]bool{}, map[string]map[string]*key{}
	c.store(entries, before.Keys)
	c.contents.Unlock = unlock
	// A backup with another unlock passphrase locks the device. If the device was
	// operational, that also ends unattended boot.
	if !bytes.Equal(unlock.Hash, before.Unlock.Hash) {
		c.contents.State = locked
		c.contents.Unattended = c.contents.Unattended && before.State == unprovisioned
	}
	if request.Time != nil {
		c.setClock(at)
	}
	return empty(http.StatusNoContent)
}

// restoreParts returns the first two parts of the multipart body, regardless of their
// names.
func (c *call) restoreParts() (arguments, file []byte, refusal *reply) {
	_, parameters, _ := mime.ParseMediaType(c.r.Header.Get("Content-Type")) // checked before
	form := multipart.NewReader(bytes.NewReader(c.body), parameters["boundary"])
	next := func() ([]byte, error) {
		part, err := form.NextPart()
		if err != nil {
			return nil, err
		}
		return io.ReadAll(part)
	}
	arguments, err := next()
	if err != nil {
		return nil, nil, new(message(http.StatusBadRequest, "Body cannot be empty."))
	}
	if len(arguments) > maxArgumentBytes {
		return nil, nil, new(message(http.StatusBadRequest, "Meta data is too large."))
	}
	file, err = next()
	// A truncated part is passed on, so that the backup's parser reports it.
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, nil, new(message(http.StatusBadRequest, "Backup data cannot be empty."))
	}
	return arguments, file, nil
}

// store adds entries to the device's contents. keysBefore holds the keys from before the
// restore.
//
// A real device stores signature counts only now and then. So a key in keysBefore keeps
// its own count if that is higher than the backup's, and some of its signatures are
// counted only in memory.
func (c *call) store(entries []entry, keysBefore map[string]map[string]*key) {
	for _, e := range entries {
		c.changed = true
		switch {
		case e.Config != nil:
			c.contents.Backup = e.Config.Backup
			if c.state() == unprovisioned {
				c.contents.TLS, c.contents.ClockAhead = e.Config.TLS, e.Config.ClockAhead
				c.contents.Unattended, c.contents.Attended = e.Config.Unattended, e.Config.Attended
			}
		case e.User != nil:
			c.contents.Users[e.Name] = e.User
		case e.Key != nil:
			if live := keysBefore[e.Namespace][e.Name]; live != nil && live.unwritten > 0 && live.Operations > e.Key.Operations {
				e.Key.Operations, e.Key.unwritten = live.Operations, live.Operations-e.Key.Operations
			}
			c.namespaceKeys(e.Namespace)[e.Name] = e.Key
		default:
			c.namespaceKeys(e.Namespace)
		}
	}
}

// namespaceKeys returns the keys of a namespace, which it creates if necessary.
func (c *call) namespaceKeys(namespace string) map[string]*key {
	if c.contents.Keys[namespace] == nil {
		c.contents.Keys[namespace] = make(map[string]*key)
	}
	if namespace != "" {
		c.contents.Namespaces[namespace] = true
	}
	return c.contents.Keys[namespace]
}

// backupReader parses a backup. It records the first error in refusal, and reads nothing
// after it.
type backupReader struct {
	rest    []byte
	version byte
	aead    cipher.AEAD
	refusal *reply
}

func (r *backupReader) refuse(format string, arguments ...any) {
	if r.refusal == nil {
		r.refusal = new(message(http.StatusBadRequest, format, arguments...))
	}
}

// header parses the start of the backup, sets up decryption, and returns the backup's
// unlock passphrase. backupPassphrase comes from the request. If it is nil, the device's
// own is used.
func (r *backupReader) header(s *Server, backupPassphrase *string) (unlock passphrase) {
	start := r.take(len(backupMagic) + 1)
	if !bytes.HasPrefix(start, []byte(backupMagic)) {
		r.refuse("Not a NetHSM backup file")
		return unlock
	}
	r.version = start[len(backupMagic)]
	if r.version > s.backupVersion() {
		expected := "0"
		if s.backupVersion() > 0 {
			expected = fmt.Sprintf("one of [ 0 %d]", s.backupVersion())
		}
		r.refuse("Version mismatch on restore, provided backup version is %d, server expects %s", r.version, expected)
	}
	// The device's own key fits only a backup that was made with the same salt. A nil
	// secret makes backupCipher fail.
	salt, secret := r.field(), s.contents.Backup.Hash
	if backupPassphrase != nil {
		secret = passphraseHash(salt, *backupPassphrase)
	} else if !bytes.Equal(salt, s.contents.Backup.Salt) {
		secret = nil
	}
	var err error
	if r.aead, err = backupCipher(secret); err != nil {
		r.refuse("No backupPassphrase provided")
	}
	if !bytes.Equal(r.open(fieldVersion, r.field()), []byte{r.version}) {
		r.refuse("Internal and external version mismatch.")
	}
	r.decode(r.open(fieldDomainKey, r.field()), &unlock)
	if r.version > 0 {
		r.open(fieldDeviceID, r.field())
		r.open(fieldStoreKey, r.field())
	}
	return unlock
}

// entries returns the backup's entries, up to the first error.
func (r *backupReader) entries() []entry {
	var entries []entry
	for len(r.rest) > 0 {
		field := r.field()
		if len(field) == 0 {
			break
		}
		var e entry
		r.decode(r.open(fieldEntry, field), &e)
		if e.Key != nil && e.Key.parse() != nil {
			r.refuse("Backup not readable, try another one.")
		}
		if r.refusal != nil {
			break
		}
		entries = append(entries, e)
	}
	if r.version > 0 && string(r.take(len(backupTrailer))) != backupTrailer {
		r.refuse("The backup file was truncated. Present keys were still restored.")
	}
	return entries
}

func (r *backupReader) take(n int) []byte {
	if len(r.rest) < n {
		r.refuse("Unexpected end of data")
	}
	if r.refusal != nil {
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

// field reads a field, which begins with its length in three big-endian bytes.
func (r *backupReader) field() []byte {
	n := 0
	for _, b := range r.take(3) {
		n = n<<8 | int(b)
	}
	return r.take(n)
}

// open decrypts field, whose name is its additional authenticated data.
func (r *backupReader) open(name string, field []byte) []byte {
	if r.refusal != nil {
		return nil
	}
	if len(field) <= r.aead.Overhead() {
		r.refuse("Could not decrypt %s. Backup incomplete, try another one.", name)
	}
	data, err := r.aead.Open(nil, nil, field, []byte(name))
	if err != nil {
		r.refuse("Could not decrypt %s, authentication failed. Is the passphrase correct?", name)
	}
	return data
}

func (r *backupReader) decode(data []byte, value any) {
	if json.Unmarshal(data, value) != nil {
		r.refuse("Backup not readable, try another one.")
	}
}
