// Package hsmbackup stores the backups of a NetHSM, and checks that they are complete.
//
// [Dir.Store] adds a backup to a directory, [Dir.Newest] finds the last one, and [Read] reads one
// for a restore. docs/operate/hsm-backup.md describes the commands.
//
// A backup is the file that the device wrote, so the maker's tools can restore it too. The device
// has encrypted it. Its [Description] is in a second file beside it:
//
//	000007-20310704T091500Z.bkp           made by the timer, or by hand
//	000007-20310704T091500Z.json
//	000008-20310704T120000Z-change.bkp    made at the end of a change
//	000008-20310704T120000Z-change.json
//
// The number gives the order, even after the clock was set back.
package hsmbackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// DefaultKeep is how many backups of each kind stay in a directory.
const DefaultKeep = 30

const (
	extension  = ".bkp"
	changeMark = "-change"
	timeLayout = "20060102T150405Z"
)

// backupFileName matches the files of a backup, and the temporary files that an interrupted
// backup by an earlier version may have left. Its groups are the number, the time,
// changeMark, the extension, and the suffix of a temporary file.
var backupFileName = regexp.MustCompile(`^(\d{6,9})-(\d{8}T\d{6}Z)(-change)?(\.bkp|\.json)(\.new)?$`)

// Dir is a directory with the backups of one signer's device. Other files may be in it.
type Dir string

// Stored is a backup in a [Dir].
type Stored struct {
	File string    // path
	Time time.Time // when it was made, to the second

	// afterChange is true if the backup was made at the end of a change to the device, such
	// as a new key.
	afterChange bool
	number      int
	isBackup    bool // File is a finished .bkp file, not a description or a temporary file
}

// Files returns the paths of the backup's description and of the backup.
func (s Stored) Files() []string { return []string{descriptionPath(s.File), s.File} }

// list returns the files of all backups, including descriptions and temporary files,
// highest number first.
func (d Dir) list() ([]Stored, error) {
	entries, err := os.ReadDir(string(d))
	var list []Stored
	for _, e := range entries {
		m := backupFileName.FindStringSubmatch(e.Name())
		if m == nil {
			continue
		}
		number, numberErr := strconv.Atoi(m[1])
		made, timeErr := time.Parse(timeLayout, m[2])
		if numberErr == nil && timeErr == nil {
			list = append(list, Stored{filepath.Join(string(d), m[0]), made, m[3] != "", number, m[4]+m[5] == extension})
		}
	}
	slices.SortStableFunc(list, func(a, b Stored) int { return cmp.Compare(b.number, a.number) })
	return list, err
}

// Newest returns the latest backup. It reads only file names, so any user can call it. If
// there is no backup, the error wraps [fs.ErrNotExist].
func (d Dir) Newest() (Stored, error) {
	list, err := d.list()
	if err == nil {
		if i := slices.IndexFunc(list, func(s Stored) bool { return s.isBackup }); i >= 0 {
			return list[i], nil
		}
		err = fs.ErrNotExist
	}
	return Stored{}, fmt.Errorf("looking for a backup of the HSM in %s: %w", d, err)
}

// NewestIntact returns the latest backup that passes [Stored.Check], or the zero value if
// none does. It calls skipped with the error of each newer backup.
func (d Dir) NewestIntact(skipped func(error)) (Stored, error) {
	list, err := d.list()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Stored{}, fmt.Errorf("looking for a backup of the HSM in %s: %w", d, err)
	}
	for _, s := range list {
		if !s.isBackup {
			continue
		}
		err = s.Check()
		if err == nil {
			return s, nil
		}
		skipped(err)
	}
	return Stored{}, nil
}

// Check returns an error if [Read] rejects the backup, or if one of its files is not a
// regular file. The latter matters because root checks files that the backup timer's user
// wrote.
func (s Stored) Check() error {
	for _, file := range s.Files() {
		if info, err := os.Lstat(file); err == nil && !info.Mode().IsRegular() {
			return fmt.Errorf("%s is not a regular file", file)
		}
	}
	_, err := Read(s.File)
	return err
}

// Store writes b durably to the directory, or fails if b is incomplete. afterChange marks a
// backup that was made at the end of a change to the device, such as a new key, as opposed
// to a routine backup from the systemd timer.
//
// It then deletes all but the newest keep backups of the same kind; zero keeps all. Because
// the kinds are counted separately, the daily backups of a device that has lost a key never
// displace the backup that was made when the key was new.
func (d Dir) Store(ctx context.Context, b Backup, afterChange bool, keep int) (Stored, error) {
	if err := checkComplete(b.Data); err != nil {
		return Stored{}, err
	}
	description, err := b.describe()
	if err != nil {
		return Stored{}, err
	}
	lock, err := d.lock(ctx)
	if err != nil {
		return Stored{}, err
	}
	defer lock.Close()
	_ = durable.RemovePartial(string(d)) // a partial file that root left must not stop the timer's backups
	existing, err := d.list()
	if err != nil {
		return Stored{}, err
	}
	s := Stored{Time: b.Time.UTC().Truncate(time.Second), afterChange: afterChange, number: 1, isBackup: true}
	if len(existing) > 0 {
		s.number += existing[0].number
	}
	name := fmt.Sprintf("%06d-%s", s.number, s.Time.Format(timeLayout))
	if afterChange {
		name += changeMark
	}
	s.File = filepath.Join(string(d), name+extension)
	// In this order, a backup never lacks its description.
	err = durable.ReplaceAll(
		durable.File{Path: descriptionPath(s.File), Data: description, Mode: 0o644, IgnoreUmask: true},
		durable.File{Path: s.File, Data: b.Data, Mode: 0o600})
	if err != nil {
		return Stored{}, err
	}
	if err := prune(existing, afterChange, keep); err != nil {
		return s, fmt.Errorf("%s is written, but deleting old backups failed: %w", s.File, err)
	}
	return s, nil
}

// prune deletes old backups of the kind afterChange, so that keep remain including the new
// backup, which existing does not list. It also deletes temporary files and orphaned
// descriptions.
func prune(existing []Stored, afterChange bool, keep int) error {
	var keptFiles []string
	sameKind := 0
	for _, s := range existing {
		if s.isBackup && s.afterChange == afterChange {
			sameKind++
		}
		// Keep each backup of the other kind, and the newest keep-1 of this kind, or all of
		// them if keep is 0. existing is ordered newest first.
		if s.isBackup && (s.afterChange != afterChange || keep == 0 || sameKind < keep) {
			keptFiles = append(keptFiles, s.Files()...)
		}
	}
	var err error
	for _, s := range existing {
		if !slices.Contains(keptFiles, s.File) {
			err = errors.Join(err, os.Remove(s.File))
		}
	}
	return err
}

// lock creates the directory and locks it, waiting up to a minute. The lock is on the
// directory itself, because root and the timer's user could not share a lock file.
func (d Dir) lock(ctx context.Context) (*durable.Locked, error) {
	if err := durable.InstallDirectory(string(d), 0o755); err != nil { // world-readable, so that doctor can list the names
		return nil, err
	}
	if err := durable.SyncDirectory(filepath.Dir(string(d))); err != nil {
		return nil, err
	}
	// A backup holds the lock only briefly, to write and delete a few small files.
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	lock, err := durable.Lock(ctx, string(d), durable.Directory, nil)
	if err != nil {
		return nil, fmt.Errorf("locking %s, which another backup may be using: %w", d, err)
	}
	return lock, nil
}

// ShrunkAdvice is the advice that accompanies a warning from [Dir.Shrunk].
const ShrunkAdvice = "unless a restore or the deletion of a key or a user explains this, read the device's log, and keep a copy of the earlier backup"

// Shrunk returns a warning if the descriptions show that the newest backup has fewer
// entries (keys, users and settings) than the previous backup, and otherwise "". A device
// omits entries that it cannot read from its store, and still marks the backup as complete.
func (d Dir) Shrunk() string {
	list, _ := d.list() // Newest reports that error
	list = slices.DeleteFunc(list, func(s Stored) bool { return !s.isBackup })
	if len(list) < 2 {
		return ""
	}
	newest := list[0].entries()
	before := list[1].entries()
	if newest == 0 || newest >= before {
		return ""
	}
	return fmt.Sprintf("%s has %d entries, and %s had %d", list[0].File, newest, filepath.Base(list[1].File), before)
}

// entries returns the number of entries that the backup's description records, or 0 if it
// is unknown.
func (s Stored) entries() int {
	file := descriptionPath(s.File)
	if info, err := os.Lstat(file); err != nil || !info.Mode().IsRegular() { // as in [Stored.Check]
		return 0
	}
	var d document
	if text, err := userfile.ReadFile(file, maxDescription); err != nil || json.Unmarshal(text, &d) != nil {
		return 0
	}
	return d.Entries
}
