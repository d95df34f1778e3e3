package backup

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"filippo.io/age"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// Modes of files and directories.
const (
	public     fs.FileMode = 0o644
	private    fs.FileMode = 0o600
	publicDir  fs.FileMode = 0o755
	privateDir fs.FileMode = 0o700
)

// promisesName is the signer's file of promises. A promise records which decision a
// signature belongs to, so that the signer does not sign the same bytes for another
// decision.
const promisesName = "promises.jsonl"

// Options configure [Write].
type Options struct {
	Dir string // of the installation, as in [setup.InitOptions]
	// File is the path of the backup. An earlier backup at that path is replaced. If File
	// is a directory, the backup gets a timestamped name in it, and only the newest Keep
	// backups there stay. If Keep is zero, all stay.
	File string
	Keep int
	// Recipients are public keys of age or SSH, and RecipientFiles contain one on each line.
	Recipients, RecipientFiles []string
	// MoveTo is set to move the installation to another place. It is the ticket, a one-time
	// age public key, that [Prepare] returned there. The installation must be stopped
	// before a move, and Write blocks it from starting again.
	MoveTo string
	// Warn reports problems that do not stop the backup, such as a file that cannot be
	// included. It is required.
	Warn func(format string, args ...any)
}

// Written describes a backup.
type Written struct {
	Record

	Log     string `json:"log"`     // the log's origin (its name); empty on a machine without a coordinator
	Entries int64  `json:"entries"` // lower bound on the log entries in the backup
	Bytes   int64  `json:"bytes"`
	// Device is the address of an HSM whose keys are not in the backup.
	Device string `json:"device,omitzero"`
	// DeviceBackup is when that HSM's own backup was made, if the backup contains one.
	DeviceBackup time.Time `json:"device_backup,omitzero"`
}

// Write creates an encrypted backup of the installation in o.Dir. The file is replaced
// atomically.
func Write(ctx context.Context, o Options) (w Written, err error) {
	b := &writer{Options: o, manifest: manifest{Schema: schema, Time: time.Now().UTC(), MoveTo: o.MoveTo}}
	recipients, err := b.prepare()
	if err != nil {
		return w, err
	}
	lock, err := lockBackups(b.in.Data)
	if err != nil {
		return w, err
	}
	defer lock.Close()
	if b.database, err = openDatabase(ctx, b.in); err != nil {
		return w, err
	}
	defer func() { err = errors.Join(err, b.database.close()) }()
	if err := b.blockForMove(ctx); err != nil {
		return w, err
	}
	w.Time = b.manifest.Time.Truncate(time.Second)
	w.File = b.target.file
	// List the keys before they are copied, so that a key that is added meanwhile does not
	// count as saved.
	w.Keys = slices.Sorted(maps.Keys(softwareKeys(b.in)))
	if w.Bytes, err = b.target.write(func(file io.Writer) error { return b.encrypt(ctx, file, recipients) }); err != nil {
		return w, failure.Advise(fmt.Errorf("writing the backup %s: %w", w.File, err), "earlier backups are unchanged; run the command again")
	}
	if b.policies != nil {
		w.Log = b.policies.Newest().Log.Origin
	}
	w.Entries = b.manifest.Entries
	w.Device = b.in.Device()
	if w.Device != "" {
		w.DeviceBackup = b.device.Time
	}
	return w, errors.Join(w.store(b.in.Data), b.target.prune(o.Keep))
}

// writer holds the state of one call of [Write].
type writer struct {
	Options

	// in is the installation to back up.
	in           setup.Existing
	target       target
	database     database
	manifest     manifest
	policies     *policy.Chain
	promisesSize int64            // size of the signer's promises before the dump, in bytes
	device       hsmbackup.Stored // zero if the HSM has no intact backup
}

// prepare reads the installation's settings, validates the options, and returns the
// recipients. It changes nothing on disk.
func (b *writer) prepare() ([]age.Recipient, error) {
	place, err := locate(b.Dir)
	if err != nil {
		return nil, err
	}
	if b.in, err = setup.ReadExisting(place); err != nil {
		return nil, err
	}
	b.manifest.Dir = place.Dir
	if place.System() {
		b.manifest.Units = setup.EnabledUnits()
	}
	if _, err := os.ReadDir(b.in.Private("", "")); osfile.IgnoreMissing(err) != nil {
		return nil, failure.Advise(fmt.Errorf("reading the keys: %w", err), "run the command as the user who installed reprosign")
	}
	if b.target, err = targetOf(b.Options, place, b.manifest.Time); err != nil {
		return nil, err
	}
	for _, file := range b.in.Outside {
		b.Warn("%s is not in the backup, because it is outside %s; move it there, or keep a copy", file, place.Public(""))
	}
	if _, err := os.Stat(place.HSMBackupDue()); err == nil && b.in.Device() != "" {
		b.Warn("the last change of the HSM is in none of its backups; run reprosign hsm backup, and then this command again")
	}
	return b.recipients(place)
}

// blockForMove blocks the installation if it is being moved. This happens before any data
// is read: an interrupted command must not leave both a backup and an installation that can
// continue the log. It fails if the installation is already blocked, unless the same move
// is repeated.
func (b *writer) blockForMove(ctx context.Context) error {
	blockErr := checkBlocked(b.in)
	repeatsMove := b.MoveTo != "" && reason.MoveTicket(blockErr) == b.MoveTo
	if blockErr != nil && !repeatsMove {
		return blockErr
	}
	if b.MoveTo == "" {
		return nil
	}
	if err := checkStopped(ctx, b.in, b.database, "witness", "monitor", "bus"); err != nil {
		return err
	}
	return b.in.Block(movedReason(b.MoveTo, b.in.Place))
}

// encrypt writes the archive and its signature to file, encrypted to recipients.
//
// The installation keeps running, so the order matters; see the package comment. The
// database comes first, so that the files have all keys that it refers to. The promises in
// turn refer to the database, so only those from before the dump are included.
func (b *writer) encrypt(ctx context.Context, file io.Writer, recipients []age.Recipient) error {
	encrypted, err := age.Encrypt(file, recipients...)
	if err != nil {
		return err
	}
	digest := sha256.New()
	archive := archiveWriter{tar: tar.NewWriter(io.MultiWriter(encrypted, digest)), now: b.manifest.Time}
	if info, err := os.Lstat(filepath.Join(b.in.Data.Signer, promisesName)); err == nil {
		b.promisesSize = info.Size()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := b.addDatabase(ctx, archive); err != nil {
		return err
	}
	b.device, err = b.in.Data.HSMBackups.NewestIntact(func(why error) {
		b.Warn("a backup of the HSM is left out, and earlier ones may lack keys: %v; run reprosign hsm backup, and then this command again", why)
	})
	if err != nil {
		return err
	}
	for _, a := range b.areas() {
		if err := b.addArea(ctx, archive, a); err != nil {
			return fmt.Errorf("copying %s: %w", a.dir, err)
		}
	}
	if err := archive.finish(b.manifest); err != nil {
		return err
	}
	if err := b.sign(encrypted, attest.Digest(digest.Sum(nil))); err != nil {
		return err
	}
	return encrypted.Close()
}

func (b *writer) addDatabase(ctx context.Context, archive archiveWriter) (err error) {
	if !b.in.RunsCoordinator() {
		return nil
	}
	if b.manifest.Entries, err = b.database.entries(ctx); err != nil {
		return err
	}
	if b.manifest.Postgres, err = b.database.major(ctx); err != nil {
		return err
	}
	// The version is zero if a private database was never created.
	if b.manifest.Postgres > 0 {
		dump := &pieceWriter{archiveWriter: archive}
		// If the disk is full, pg_dump only sees a closed pipe. The flush then has the cause.
		if err := errors.Join(b.database.dump(ctx, dump), dump.flush()); err != nil {
			return err
		}
	}
	// Read the policies after the dump, so that they include all policies in it.
	if b.policies, _, err = knownPolicies(ctx, b.in, b.database); err != nil {
		return err
	}
	b.manifest.Policies = envelopes(b.policies)
	return nil
}

// area is a directory of the installation, and its name in the archive.
type area struct {
	name, dir string
	// omit reports whether to leave out a file or directory. path is relative to dir, which
	// itself is ".".
	omit func(path string) bool
}

// areas returns the directories to back up, in the order that the package comment explains.
func (b *writer) areas() []area {
	isMove := b.MoveTo != ""
	// Only a private database, which the coordinator runs itself, is certain to be restored
	// together with the files, and thus to match their age.
	hasPrivateDatabase := b.in.PrivateDatabase()
	list := []area{
		{settingsArea, b.in.Public(""), isOmittedSetting},
		{hsmArea, b.in.Data.HSM, func(string) bool { return false }},
		// Leave out the signer's files about ended logs, which a later log has replaced. With
		// a private database, also leave out the signer's copy of the current log
		// (ledgerFiles), because the dump has that log. A move keeps the copy.
		{signerArea, b.in.Data.Signer, func(name string) bool {
			return strings.HasSuffix(name, endedSuffix) || hasPrivateDatabase && !isMove && slices.Contains(ledgerFiles, name)
		}},
		// Leave out the whole spool unless the database is private or this is a move, because
		// only then are the rebuilder's tasks safe to restore. Always leave out its outputs,
		// logs and other working files.
		{spoolArea, b.in.Data.Spool, func(name string) bool {
			return !hasPrivateDatabase && !isMove || slices.Contains([]string{"lock", "spare", "out", "evidence", "log"}, path.Base(name))
		}},
		// Leave out the state of the witness and the monitor, except in a move.
		{witnessArea, b.in.Data.Witness, func(string) bool { return !isMove }},
		{monitorArea, b.in.Data.Monitor, func(string) bool { return !isMove }},
		// Of the HSM's own backups, leave out all but the newest intact one, b.device.
		{deviceArea, string(b.in.Data.HSMBackups), func(name string) bool {
			return name != "." && !slices.Contains(b.device.Files(), filepath.Join(string(b.in.Data.HSMBackups), name))
		}},
	}
	if len(b.manifest.Units) > 0 {
		list = append(list, area{unitsArea, setup.UnitDirectory, func(name string) bool { return name != "." && !setup.IsUnitFile(name) }})
	}
	return list
}

// isOmittedSetting reports whether name, a path below the settings directory, is excluded
// from backups.
func isOmittedSetting(name string) bool {
	return path.Base(name) == config.BlockFile ||
		slices.ContainsFunc([]string{"state/", workDir + "/"}, func(dir string) bool { return strings.HasPrefix(name+"/", dir) })
}

// addArea adds the regular files below a.dir to the archive, except for temporary files and
// those that a.omit excludes. It follows no symlinks, because root reads here files that
// the services' users wrote. It ignores files that vanish meanwhile, and a missing
// directory, whose service runs on another machine.
func (b *writer) addArea(ctx context.Context, archive archiveWriter, a area) error {
	root, err := postgres.OpenState(a.dir)
	if err != nil {
		return osfile.IgnoreMissing(err)
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return osfile.IgnoreMissing(err)
		case e.IsDir() && a.omit(name):
			return fs.SkipDir
		case e.IsDir(), a.omit(name), durable.IsPartial(e.Name()):
			return ctx.Err() // Nothing to copy; go on unless ctx has ended.
		case !e.Type().IsRegular():
			b.Warn("%s is not in the backup, because it is not a regular file", filepath.Join(a.dir, name))
			return nil
		}
		file, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		if err != nil {
			return osfile.IgnoreMissing(err)
		}
		defer file.Close()
		info, err := file.Stat()
		if err != nil {
			return err
		}
		// Copying a file that is in use is safe: files are replaced atomically or grow by
		// lines, and readers drop an incomplete last line.
		size := info.Size()
		if a.name == signerArea && name == promisesName {
			size = min(size, b.promisesSize)
		}
		return archive.file(a.name+"/"+name, info.Mode(), info.ModTime(), size, file)
	})
}
