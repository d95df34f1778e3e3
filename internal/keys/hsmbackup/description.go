package hsmbackup

import (
	"errors"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

const (
	schema = "reprosign/hsm-backup/v1"

	// maxDescription is the largest size of a description, in bytes.
	maxDescription = 1 << 20
)

// Backup is a backup of a NetHSM, the device that holds the signing keys.
type Backup struct {
	Description

	Data []byte // as the device wrote it
}

// Description holds the facts about a backup that are available without its passphrases.
// Most come from the signer's settings, and nothing authenticates them. They are only
// informational: a restore queries the device instead.
type Description struct {
	Time   time.Time `json:"time"` // zero if the backup has no description
	URL    string    `json:"url"`
	Trust  string    `json:"trust"`           // how the device's TLS certificate is checked, as in the signer's settings
	Device string    `json:"device,omitzero"` // the device's id
	// Firmware is the device's version. It is known only if an administrator was logged in.
	Firmware string `json:"firmware,omitzero"`
	// Keys are the ids of all keys in the signer's namespace if its administrator was
	// logged in, and otherwise the ids of the keys that had a certificate.
	Keys []string `json:"keys"`
}

// document is the JSON format of a description file.
type document struct {
	Schema string `json:"schema"`
	Description

	SHA256 attest.Digest `json:"sha256"` // of the backup
	// Entries is the number of keys, users and settings in the backup, or 0 if it is
	// unknown. It is stored here because the user that runs the scheduled backups cannot
	// read root's backups.
	Entries int `json:"entries,omitzero"`
}

func descriptionPath(file string) string { return strings.TrimSuffix(file, extension) + ".json" }

func (b Backup) describe() ([]byte, error) {
	b.Time = b.Time.UTC().Truncate(time.Second)
	entries, err := countEntries(b.Data)
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(document{schema, b.Description, attest.SHA256(b.Data), entries}, jsontext.Multiline(true))
	return append(data, '\n'), err
}

// Read reads the backup in file, and its description if there is one beside it. It rejects
// a backup that is visibly incomplete or does not have the digest in its description,
// because a device would restore the first part before it detected the damage.
func Read(file string) (Backup, error) { return read(file, userfile.ReadFile) }

func read(file string, readFile func(file string, limit int64) ([]byte, error)) (Backup, error) {
	data, err := readFile(file, maxSize)
	if err != nil {
		return Backup{}, failure.Usagef("reading the backup: %w", err)
	}
	const advice = "copy the backup and its .json file again, or use an earlier backup; nothing was changed"
	if err := checkComplete(data); err != nil {
		return Backup{}, failure.Advise(failure.Usagef("%s: %w", file, err), advice)
	}
	text, err := readFile(descriptionPath(file), maxDescription)
	if errors.Is(err, fs.ErrNotExist) { // another tool may have made the backup
		return Backup{Data: data}, nil
	}
	var d document
	if err == nil {
		err = savedtext.PlainJSONError(json.Unmarshal(text, &d))
	}
	switch {
	case err != nil:
		return Backup{}, failure.Advise(failure.Usagef("reading the description %s: %w", descriptionPath(file), err), advice)
	case d.Schema != schema:
		return Backup{}, failure.Advise(failure.Usagef("%s has format %.50q, expected %s", descriptionPath(file), d.Schema, schema),
			"install the version of reprosign that wrote it, or move that file away")
	case d.SHA256 != attest.SHA256(data):
		return Backup{}, failure.Advise(failure.Usagef("%s: %w: its SHA-256 is not the one in %s", file, errDamaged, descriptionPath(file)), advice)
	}
	return Backup{d.Description, data}, nil
}

// Copies holds the files of a [Dir] that were read from elsewhere, such as an archive,
// keyed by name.
type Copies map[string][]byte

// Add stores content under name. It ignores names that do not belong to a backup.
func (c Copies) Add(name string, content io.Reader) (err error) {
	if backupFileName.MatchString(name) {
		c[name], err = io.ReadAll(io.LimitReader(content, maxSize+1))
	}
	return err
}

// Check returns an error if [Read] would refuse one of the backups.
func (c Copies) Check() error {
	for name := range c {
		if !strings.HasSuffix(name, extension) {
			continue
		}
		if _, err := read(name, c.readFile); err != nil {
			return err
		}
	}
	return nil
}

func (c Copies) readFile(name string, _ int64) ([]byte, error) {
	if data, ok := c[name]; ok {
		return data, nil
	}
	return nil, fs.ErrNotExist
}
