package witness

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
)

const (
	// keyFile holds the verifier key of the witness to which the directory belongs.
	keyFile  = "witness"
	lockFile = "lock"
	// cosignedFile lists the origins of the logs that were ever cosigned. Each of them must
	// have a checkpoint file.
	cosignedFile = "cosigned"

	fileMode = 0o644
	dirMode  = 0o750
)

// Create prepares a directory for a new key, which must not have cosigned anything yet.
// It returns an error if the directory belongs to a key already.
func Create(dir string, key attest.VerifierKey) error {
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return fmt.Errorf("creating the witness's state directory: %w", err)
	}
	path := filepath.Join(dir, keyFile)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("creating the witness's state directory: %s belongs to a witness already", dir)
	}
	if err := durable.Replace(path, []byte(key.String()+"\n"), fileMode); err != nil {
		return fmt.Errorf("creating the witness's state directory: %w", err)
	}
	return nil
}

// stateDir is the witness's state directory. For each log it holds a file with the last
// cosigned checkpoint, including the cosignature.
type stateDir struct {
	dir  string
	key  attest.VerifierKey
	lock *durable.Locked

	mu       sync.Mutex
	cosigned []string // the origins in cosignedFile
}

func openStateDir(dir string, key attest.VerifierKey) (*stateDir, error) {
	owner, err := os.ReadFile(filepath.Join(dir, keyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("opening the witness's state directory: %s is not initialized. If the key %s has never cosigned anything, run `reprosign witness init`; "+
			"otherwise find the original directory or create a new key, because a witness without its state would cosign any history", dir, key.Name())
	}
	if err != nil {
		return nil, fmt.Errorf("opening the witness's state directory: %w", err)
	}
	if got := string(bytes.TrimSuffix(owner, []byte("\n"))); got != key.String() {
		return nil, fmt.Errorf("opening the witness's state directory: %s belongs to key %.200s, not to %v", dir, got, key)
	}
	lock, err := durable.OpenAppend(filepath.Join(dir, lockFile), fileMode)
	if err != nil {
		return nil, fmt.Errorf("opening the witness's state directory %s: %w", dir, err)
	}
	d := &stateDir{dir: dir, key: key, lock: lock}
	list, err := os.ReadFile(d.listPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // missing if nothing was cosigned, or in an older directory
		return nil, errors.Join(fmt.Errorf("opening the witness's state directory: %w", err), d.close())
	}
	d.cosigned = strings.FieldsFunc(string(list), func(r rune) bool { return r == '\n' })
	return d, nil
}

func (d *stateDir) close() error { return d.lock.Close() }

// path returns the path of the checkpoint file for origin.
func (d *stateDir) path(origin string) string {
	return filepath.Join(d.dir, originHash(origin)+".checkpoint")
}

func (d *stateDir) listPath() string { return filepath.Join(d.dir, cosignedFile) }

// markCosigned adds origin to cosignedFile, and returns once that is on disk.
func (d *stateDir) markCosigned(origin string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.Contains(d.cosigned, origin) {
		return nil
	}
	list := slices.Concat(d.cosigned, []string{origin})
	if err := durable.Replace(d.listPath(), []byte(strings.Join(list, "\n")+"\n"), fileMode); err != nil {
		return fmt.Errorf("state of log %q: %w", origin, err)
	}
	d.cosigned = list
	return nil
}

func (d *stateDir) isMarkedCosigned(origin string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Contains(d.cosigned, origin)
}

// originHash returns the hexadecimal SHA-256 of origin, which names a log in URLs and file
// names.
func originHash(origin string) string {
	sum := attest.SHA256([]byte(origin))
	return hex.EncodeToString(sum[:])
}

// load returns the last cosigned checkpoint of the log origin, raw and parsed, and the time
// of the cosignature. note is nil if the log was never cosigned. It returns an error if the
// file lacks this witness's valid cosignature, which means that it was changed, or if the
// file of a cosigned log is missing.
//
// load also adds origin to cosignedFile if the checkpoint is valid and the list lacks it.
func (d *stateDir) load(origin string) (note []byte, c translog.Checkpoint, at attest.Time, err error) {
	note, err = os.ReadFile(d.path(origin))
	if errors.Is(err, fs.ErrNotExist) && !d.isMarkedCosigned(origin) {
		return nil, translog.Checkpoint{}, 0, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, translog.Checkpoint{}, 0, fmt.Errorf("state of log %q: %s is missing, but this witness has cosigned the log: "+
			"find the latest version of the file or create a new key, because a witness without its state would cosign any history", origin, d.path(origin))
	}
	if err != nil {
		return nil, translog.Checkpoint{}, 0, fmt.Errorf("state of log %q: %w", origin, err)
	}
	own := translog.Witnesses{Keys: []attest.VerifierKey{d.key}, Quorum: 1}
	if at, _, err = own.Time(note); err != nil {
		return nil, translog.Checkpoint{}, 0, fmt.Errorf("state of log %q: %s was changed: %w", origin, d.path(origin), err)
	}
	if c, err = translog.ReadForeign(note); err != nil {
		return nil, translog.Checkpoint{}, 0, fmt.Errorf("state of log %q: %s is not a valid checkpoint: %w", origin, d.path(origin), err)
	}
	if c.Origin != origin {
		return nil, translog.Checkpoint{}, 0, fmt.Errorf("state of log %q: %s contains a checkpoint of log %q: "+
			"put the latest files back in place, or create a new key", origin, d.path(origin), c.Origin)
	}
	return note, c, at, d.markCosigned(origin) // in case a crash interrupted store
}

// store saves the cosigned checkpoint note, and adds origin to cosignedFile. Both are on
// disk when it returns nil.
func (d *stateDir) store(origin string, note []byte) error {
	if err := durable.Replace(d.path(origin), note, fileMode); err != nil {
		return fmt.Errorf("state of log %q: %w", origin, err)
	}
	return d.markCosigned(origin)
}
