package signingkey

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// State is the path of the signer's state directory, or empty if it is not known. The
// directory has the certificates that the signer uses, and a record of the signatures that
// are not in the log. Commands may use it while the signer runs.
type State string

// ErrNoState means that the state directory is not on this machine, or does not exist yet.
var ErrNoState = errors.New("the signer's state directory is not here")

const (
	// RecordFile is the name of the file that [State.Record] writes.
	RecordFile = "key-signatures.jsonl"
	// maxRecord limits the size of that file, in bytes. A line has about 100 bytes.
	maxRecord = 4 << 20
	// usedDir is the subdirectory with the certificates that the signer has used.
	usedDir = "certificates"
)

// record is one line of [RecordFile]: a signature, or a step of a [Restore].
type record struct {
	Time    time.Time `json:"time"`
	Key     string    `json:"key,omitzero"` // id in the device
	Purpose string    `json:"purpose,omitzero"`

	// Restore names the step, such as restoreBegun. The record that begins a restore has
	// Entries and Leaf, and the record that finishes it has Counts; see the type [Restore].
	Restore string            `json:"restore,omitzero"`
	Entries int64             `json:"entries,omitzero"`
	Leaf    attest.Digest     `json:"leaf,omitzero"`
	Counts  map[string]uint64 `json:"counts,omitzero"`
}

// Record notes that the device's key with the given id is about to make one signature that
// will not be in the log. Monitors compare the device's signature count with the log, and
// need this to account for the difference (docs/design/invariants.md, 11). Record returns
// once the record is on disk. The error wraps [ErrNoState] if the state directory does not
// exist.
func (s State) Record(id, purpose string, now time.Time) error {
	if err := s.appendRecord(record{Time: now, Key: id, Purpose: purpose}); err != nil {
		return fmt.Errorf("recording the signature for the HSM's count: %w", err)
	}
	return nil
}

func (s State) appendRecord(r record) error {
	if _, err := os.Stat(string(s)); errors.Is(err, fs.ErrNotExist) {
		return ErrNoState
	}
	r.Time = r.Time.UTC().Truncate(time.Second)
	line, err := json.Marshal(r, json.Deterministic(true))
	if err == nil {
		err = s.appendLine(append(line, '\n'))
	}
	if err != nil {
		return fmt.Errorf("%w; run this as root or as the signer's user", err)
	}
	return nil
}

func (s State) appendLine(line []byte) error {
	// Root may run this in a directory of the signer's user. So do not follow a symlink
	// that this user may have put there, and leave a file that this user can read.
	f, err := os.OpenFile(s.path(RecordFile), os.O_RDWR|os.O_CREATE|os.O_APPEND|syscall.O_NOFOLLOW, public)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	// last is the file's last byte. An empty file counts as ending in a newline.
	last := []byte{'\n'}
	if info.Size() == 0 {
		err = f.Chmod(public)
	} else {
		_, err = f.ReadAt(last, info.Size()-1)
	}
	if err != nil {
		return err
	}
	if last[0] != '\n' {
		// A crash has cut the last line short. The new record must not become a part of that line.
		line = append([]byte{'\n'}, line...)
	}
	if _, err := f.Write(line); err != nil {
		return err
	}
	return errors.Join(f.Sync(), durable.SyncDirectory(string(s)))
}

// readRecords returns the records in [RecordFile], skipping damaged lines.
func (s State) readRecords() ([]record, error) {
	data, err := userfile.ReadFile(s.path(RecordFile), maxRecord)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the recorded signatures: %w", err)
	}
	var records []record
	for line := range bytes.Lines(data) {
		var r record
		if json.Unmarshal(line, &r) == nil {
			records = append(records, r)
		}
	}
	return records, nil
}

// Recorded returns the number of recorded signatures by key ID. Damaged lines are ignored.
func (s State) Recorded() (map[string]int, error) {
	records, err := s.readRecords()
	if err != nil {
		return nil, err
	}
	counts := map[string]int{}
	for _, r := range records {
		if r.Key != "" {
			counts[r.Key]++
		}
	}
	return counts, nil
}

// Used returns the version of a certificate that the signer used last, or false if there is none.
func (s State) Used(fingerprint string) (Certificate, bool, error) {
	if s == "" {
		return Certificate{}, false, nil
	}
	c, err := Read(s.path(usedDir, fingerprint+".asc"))
	if errors.Is(err, fs.ErrNotExist) {
		return Certificate{}, false, nil
	}
	return c, err == nil, err
}

// Choose returns the version of c that the signer should use. That is normally c. If c must
// not replace the version that the signer used last, Choose returns that earlier version,
// and the reason in refusal. It never refuses a revoked certificate.
func (s State) Choose(c Certificate) (chosen Certificate, refusal string, err error) {
	used, known, err := s.Used(c.Fingerprint())
	if err != nil || !known {
		return c, "", err
	}
	problem := c.CheckReplaces(used)
	if problem == nil {
		return c, "", nil
	}
	if !c.Revoked() {
		return used, problem.Error(), nil
	}
	// The revocation must take effect even though c lacks something from the earlier
	// version. Merging keeps both.
	if merged, err := used.Merge(c.Binary()); err == nil {
		c.Published = merged
	}
	return c, "", nil
}

// Use stores the version of a certificate that the signer uses from now on.
func (s State) Use(c Certificate) error { return s.store(c.Fingerprint()+".asc", c) }

func (s State) store(name string, c Certificate) error {
	file := s.path(usedDir, name)
	if stored, err := os.ReadFile(file); err == nil && bytes.Equal(stored, c.Armor()) {
		return nil
	}
	const ownerOnly = 0o700
	err := os.MkdirAll(s.path(usedDir), ownerOnly)
	if err == nil {
		err = errors.Join(durable.Install(file, c.Armor(), public), durable.SyncDirectory(string(s)))
	}
	if err != nil {
		return fmt.Errorf("storing certificate %s: %w", c.Fingerprint(), err)
	}
	return nil
}

func (s State) path(names ...string) string { return filepath.Join(string(s), filepath.Join(names...)) }

// CheckReplaces returns an error, with advice, if replacing earlier with c would invalidate
// signatures that verify with earlier, or would undo its revocation.
func (c Certificate) CheckReplaces(earlier Certificate) error {
	if err := c.Published.CheckReplaces(earlier.Published); err != nil {
		return fmt.Errorf("certificate %s: %w; add the earlier version to it: reprosign-signer key merge %s %s", c.File, err, words.Shell(c.File), words.Shell(earlier.File))
	}
	return nil
}
