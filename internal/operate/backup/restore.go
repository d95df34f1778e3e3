package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"filippo.io/age"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/operate/box"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// maxAnswers is the largest size of [setup.AnswersFile], in bytes.
const maxAnswers = 64 << 10

// RestoreOptions say what [Restore] and [RestoreInPlace] do.
type RestoreOptions struct {
	Dir        string   // as in [setup.InitOptions]
	Identities []string // files with age identities
	Keys       []string // files with admins' keys, besides those of the installation
	Trust      []string // files with policies that may be newer than the backup
	Evidence   []string // evidence files, and directories with some; the names in them stay taken
	// DryRun checks the backup and the options, and changes nothing.
	DryRun bool
	// Hint gets the step that begins, and Warn what could not be found out. Both are required.
	Hint, Warn func(format string, args ...any)
}

// Restored is the result of a restore.
type Restored struct {
	setup.Installation

	Made    time.Time       // when the backup was made; zero if that is not known
	Before  *policy.Version // the newest policy from before the restore
	Entries int64           // of the log
	// Moved says that the log continues, and nothing was lost. The fields below are then empty,
	// as they are after a dry run.
	Moved bool

	Next NextLog
	Lost Lost
}

// Restore makes an installation from a backup, at a place that has none. It checks the whole file
// and all options before it changes anything. After an interruption the same call continues.
//
// If [NextLog].Missing is set, the installation does not start until [RestoreInPlace] finds the
// signatures.
func Restore(ctx context.Context, file string, o RestoreOptions) (Restored, error) {
	r := &restore{RestoreOptions: o}
	var err error
	if r.file, err = os.Open(file); err != nil {
		return r.result, failure.Usagef("reading the backup: %w", err)
	}
	defer r.file.Close()
	if err := r.check(ctx); errors.Is(err, errDamaged) {
		return r.result, failure.Advise(failure.Usagef("%s: %w", file, err), "copy the file again, or use an earlier backup; nothing was changed")
	} else if err != nil || o.DryRun {
		return r.result, err
	}
	lock, err := r.lock()
	if err != nil {
		return r.result, err
	}
	defer lock.Close()
	if !r.progress.Unpacked {
		err = r.unpack(ctx)
	}
	if err == nil {
		err = r.finish(ctx)
	}
	return r.result, failure.Advise(err, "run the same command again, and it continues")
}

// restore is a restore while it happens.
type restore struct {
	RestoreOptions

	file       *os.File
	identities []age.Identity
	manifest   manifest
	policies   *policy.Chain
	progress   progress
	result     Restored
}

// check reads the whole backup, and refuses whatever would fail later.
func (r *restore) check(ctx context.Context) error {
	place, err := setup.Locate(r.Dir)
	if err != nil {
		return err
	}
	if r.progress, err = readProgress(place); err != nil {
		return err
	}
	if r.progress.Backup.IsZero() && !r.DryRun {
		if err := checkEmpty(place); err != nil {
			return err
		}
	}
	ticket, err := r.readIdentities(place)
	if err != nil {
		return err
	}
	answers, err := r.verify(ctx)
	if err != nil {
		return err
	}
	m := r.manifest
	if begun := r.progress.Backup; !begun.IsZero() && !begun.Equal(m.Time) && !r.DryRun {
		return failure.Advise(failure.Usagef("%s contains an unfinished restore of the backup of %s", place.Public(""), begun.Format(time.RFC3339)),
			"finish it with that backup, or delete its files")
	}
	if r.policies, err = chainOf(m.Policies); err != nil {
		return fmt.Errorf("policies of the backup: %w", err)
	}
	own := r.policies.Newest()
	if err := r.checkAdminOptions(r.policies); err != nil {
		return err
	}
	r.result = Restored{Made: m.Time, Before: r.policies.Newest(), Entries: m.Entries}
	// A later policy shows that the move was given up, and the old installation went on.
	r.result.Moved = r.progress.allowsMove(m, ticket) && r.result.Before == own
	if r.result.Installation, err = setup.Restorable(ctx, place, answers); err != nil {
		return err
	}
	major, err := box.NewestMajor(ctx)
	if err == nil && major < m.Postgres {
		err = failure.Advise(fmt.Errorf("the backup is of PostgreSQL %d, and this machine has version %d", m.Postgres, major), "install version %d or a newer one", m.Postgres)
	}
	return err
}

// readIdentities returns the ticket of the place as a recipient, or "" if it has none.
func (r *restore) readIdentities(place setup.Place) (string, error) {
	for _, file := range r.Identities {
		identities, err := readIdentities(file)
		if err != nil {
			return "", err
		}
		r.identities = append(r.identities, identities...)
	}
	ticket, err := readTicket(place)
	if err != nil {
		return "", err
	}
	if ticket != nil {
		r.identities = append(r.identities, ticket)
		return ticket.Recipient().String(), nil
	}
	if len(r.identities) == 0 {
		return "", failure.Advise(failure.Usagef("the backup is encrypted: name the file with its age identity with --identity"),
			"for a move, give the same --dir as to reprosign restore --prepare")
	}
	return "", nil
}

// verify reads the backup without storing it, and returns the answers of its installation.
func (r *restore) verify(ctx context.Context) (answers []byte, err error) {
	r.Hint("checking the backup")
	device := hsmbackup.Copies{}
	r.manifest, err = r.read(ctx, func(io.Reader) error { return nil }, func(e entry) (err error) {
		switch {
		case e.area == settingsArea && e.path == setup.AnswersFile:
			answers, err = io.ReadAll(io.LimitReader(e.content, maxAnswers))
		case e.area == deviceArea:
			err = device.Add(e.path, e.content)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errDamaged, err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := device.Check(); err != nil { // the rest is of use as long as the HSM works
		r.Warn("the HSM cannot be restored from this backup: %v; run reprosign hsm backup while the HSM works, or use an earlier backup", err)
	}
	return answers, nil
}

func (r *restore) read(ctx context.Context, database func(io.Reader) error, file func(entry) error) (manifest, error) {
	archive, err := decrypt(r.file, r.identities)
	if err != nil {
		return manifest{}, err
	}
	stop := context.AfterFunc(ctx, func() { _ = r.file.Close() }) // ends the reading
	defer stop()
	m, err := readArchive(archive, database, file)
	return m, cmp.Or(ctx.Err(), err)
}

// lock reserves the place for this restore.
func (r *restore) lock() (io.Closer, error) {
	in := r.result.Installation
	if !r.progress.Unpacked {
		if err := errors.Join(makeWorkDir(in.Place), in.MakeDirectories()); err != nil {
			return nil, err
		}
	}
	lock, err := lockBackups(in.DefaultData())
	if err != nil {
		return nil, err
	}
	if now, err := readProgress(in.Place); err != nil || now != r.progress {
		return nil, errors.Join(cmp.Or(err, errors.New("another restore has used the directory since it was checked")), lock.Close())
	}
	return lock, nil
}

func (r *restore) finish(ctx context.Context) error {
	in, err := setup.ReadExisting(r.result.Place)
	if err != nil {
		return err
	}
	for _, file := range in.Outside {
		if _, err := os.Stat(file); err != nil {
			r.Warn("the settings name %s, which was not in the backup; copy it here", file)
		}
	}
	if r.result.Moved {
		return release(in)
	}
	r.result, err = r.nextLog(ctx, in)
	r.result.Made = r.manifest.Time
	return err
}

// release lets the installation start.
func release(in setup.Existing) error {
	if err := box.Unblock(in.Data.Coordinator); err != nil {
		return err
	}
	return removeWorkDir(in.Place)
}

// RestoreInPlace continues a stopped installation in a next log. It is for one whose files are an
// old copy, whose move has failed, or whose restore waits for the admins' signatures.
func RestoreInPlace(ctx context.Context, o RestoreOptions) (Restored, error) {
	place, err := setup.Locate(o.Dir)
	if err != nil {
		return Restored{}, err
	}
	begun, err := readProgress(place)
	if err != nil {
		return Restored{}, err
	}
	if !begun.Backup.IsZero() && !begun.Unpacked {
		return Restored{}, failure.Advise(failure.Usagef("%s contains only a part of a backup", place.Public("")), "run reprosign restore with that file again")
	}
	in, err := setup.ReadExisting(place)
	if err != nil {
		return Restored{}, err
	}
	lock, err := lockBackups(in.Data)
	if err != nil {
		return Restored{}, err
	}
	defer lock.Close()
	result, err := o.nextLog(ctx, in)
	result.Made = begun.Backup
	return result, err
}
