package nethsmtest

import (
	"crypto/aes"
	"crypto/cipher"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
)

// A backup has the real NetHSM's framing, so that a client can check it: backupMagic, a
// version byte, a salt and encrypted fields, and from version 1 on an empty field and
// backupTrailer. The content of the encrypted fields is specific to this simulator, and
// their key is derived without a slow password hash. So the simulator and a real device
// cannot restore each other's backups.
const (
	backupMagic   = "_NETHSM_BACKUP_"
	backupTrailer = "_NETHSM_BACKUP_END_"
)

// The names of the encrypted fields. Each is the field's additional authenticated data, and
// appears in error messages.
const (
	fieldVersion   = "backup-version"
	fieldDomainKey = "domain-key" // holds the unlock passphrase's hash in place of a domain key
	fieldDeviceID  = "backup-device-id"
	fieldStoreKey  = "backup-config-store-key"
	fieldEntry     = "backup"
)

// entry is one record of a backup: the configuration, a user, a key, or else a namespace.
type entry struct {
	Name      string  `json:"name,omitzero"` // of the user or key
	Namespace string  `json:"namespace,omitzero"`
	User      *user   `json:"user,omitzero"`
	Key       *key    `json:"key,omitzero"`
	Config    *config `json:"config,omitzero"`
}

// config holds the device's settings in a backup. The fields are those of [contents] with
// the same names.
type config struct {
	Backup     passphrase `json:"backup"`
	TLS        identity   `json:"tls,omitzero"`
	Unattended bool       `json:"unattended"`
	Attended   bool       `json:"attended,omitzero"`
	ClockAhead int64      `json:"clockAhead"`
}

// backupVersion is the format that the firmware writes, and the newest that it reads.
func (s *Server) backupVersion() byte {
	major, _, _ := strings.Cut(s.version, ".")
	if n, err := strconv.Atoi(major); err == nil && n < 4 {
		return 0
	}
	return 1
}

func backupCipher(secret []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func backup(c *call) reply {
	if c.contents.Backup.Hash == nil {
		return message(http.StatusPreconditionFailed, "Please configure backup key before doing a backup.")
	}
	file, err := c.encodeBackup()
	if err != nil {
		return message(http.StatusInternalServerError, "Corrupted database.")
	}
	return reply{status: http.StatusOK, contentType: typeBytes, body: file, header: map[string]string{"Cache-Control": "no-cache"}}
}

func (c *call) encodeBackup() ([]byte, error) {
	aead, err := backupCipher(c.contents.Backup.Hash)
	if err != nil {
		return nil, err
	}
	unlock, err := json.Marshal(c.contents.Unlock)
	if err != nil {
		return nil, err
	}
	version := c.backupVersion()
	file := appendField(append([]byte(backupMagic), version), c.contents.Backup.Salt)
	seal := func(name string, data []byte) { file = appendField(file, aead.Seal(nil, nil, data, []byte(name))) }
	seal(fieldVersion, []byte{version})
	seal(fieldDomainKey, unlock)
	if version > 0 {
		seal(fieldDeviceID, []byte(c.deviceID()))
		// The simulator has no store key, so zeros take its place.
		seal(fieldStoreKey, make([]byte, 32))
	}
	for _, e := range c.contents.entries() {
		data, err := json.Marshal(e)
		if err != nil {
			return nil, err
		}
		seal(fieldEntry, data)
	}
	if version > 0 {
		file = append(appendField(file, nil), backupTrailer...)
	}
	return file, nil
}

// appendField appends field to file, after its length in three big-endian bytes.
func appendField(file, field []byte) []byte {
	n := len(field)
	return append(append(file, byte(n>>16&0xff), byte(n>>8&0xff), byte(n&0xff)), field...)
}

func (c *contents) entries() []entry {
	entries := []entry{{Config: &config{c.Backup, c.TLS, c.Unattended, c.Attended, c.ClockAhead}}}
	for _, name := range slices.Sorted(maps.Keys(c.Users)) {
		entries = append(entries, entry{Name: name, User: c.Users[name]})
	}
	for _, namespace := range slices.Sorted(maps.Keys(c.Keys)) {
		entries = append(entries, entry{Namespace: namespace})
		for _, id := range slices.Sorted(maps.Keys(c.Keys[namespace])) {
			stored := *c.Keys[namespace][id]
			// A real device stores its count of signatures only now and then, and a backup
			// lacks the rest.
			stored.Operations -= stored.unwritten
			entries = append(entries, entry{Name: id, Namespace: namespace, Key: &stored})
		}
	}
	return entries
}
