package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
)

// ErrNoIdentity means that a restore was given no key to decrypt the backup.
var ErrNoIdentity = errors.New("the backup is encrypted: name the file of its private key with --identity")

// maxSettings is the largest size of all settings files and drop-ins of a machine, in bytes, with their names.
const maxSettings = 16 << 20

// RestoreOptions configure [Restore] and [RestoreInPlace].
type RestoreOptions struct {
	Dir        string   // as in [setup.InitOptions]
	Identities []string // files with private keys of age or SSH
	Keys       []string // files with admins' keys, in addition to the installation's keys
	Trust      []string // files with policies that may be newer than the backup
	// Evidence lists evidence files, and directories that contain some. The restore takes
	// from them the policies, withdrawals, revocations and signed file names that the backup
	// lacks.
	Evidence []string
	// Remotes are the addresses of published repositories, which count as Evidence.
	Remotes []string
	// DropPolicy is the serial of the first policy in Evidence that the restore must not
	// adopt, such as a thief's. If it is zero, the restore adopts all.
	DropPolicy uint64
	// Database is a file with the connection string of a PostgreSQL server's admin. [Restore] loads
	// the backup's database there, and [RestoreInPlace] finds a recovered copy there.
	Database string
	// SignedBy is the name of a party in the policy. If it is set, [Restore] accepts only a
	// backup that this party has signed.
	SignedBy string
	// AcceptUnverified confirms a backup that cannot be verified. It must be the digest
	// that an earlier call of [Restore] reported.
	AcceptUnverified string
	// Passphrase returns the passphrase of an encrypted SSH key in Identities. It is
	// required if there is such a key.
	Passphrase func(file string) ([]byte, error)
	// DryRun checks the backup and the options without restoring anything.
	DryRun bool
	// Note reports each step as it begins, Hint suggests next steps to the user, and Warn
	// reports problems that do not stop the restore. All three are required.
	Note, Hint, Warn func(format string, args ...any)

	droppedEarlier uint64            // DropPolicy of an earlier call that has not finished
	remoteNames    *strings.Replacer // see [RestoreOptions.display]; nil without Remotes
}

// Restored is the result of a restore.
type Restored struct {
	setup.Existing

	Units []string // the systemd units to start

	Made      time.Time       // when the backup was made; zero if that is not known
	Before    *policy.Version // the newest policy from before the restore; nil without a coordinator
	Entries   int64           // size of the restored log
	OwnPolicy uint64          // serial of the newest policy in the backup or the database; Before may be newer
	// Policies are the policies from OwnPolicy to Before. Dropped has the first policy that
	// [RestoreOptions].DropPolicy has left out of each trust file.
	Policies, Dropped []*policy.Version
	// Moved is true after a planned move to another machine (see [Prepare]), in which the
	// log continues and nothing is lost. The fields below are then empty. A dry run sets at
	// most Follows, and the checkpoint in Lost that an earlier call has found.
	Moved bool

	Next NextLog // the policy that begins a new log; zero if the log continues
	Lost Lost
	// Revocations are all revocations that were found, whether or not the backup has them.
	Revocations []Revocation
	// Follows is the origin of the next log that this machine's signer is to follow, or "".
	Follows string
}

// Restore recreates a machine from the backup in file. The place (the directories of the
// installation) must be empty. If the coordinator at that place has survived, only its
// database is restored: onto the server that o.Database names, or in place of a private
// database (one that the coordinator runs itself) that does not start.
//
// A backup may lack the log's newest entries. So except in a planned move, a restored
// database ends the log and begins a next log with a new key, whose policy the admins must
// sign. If [NextLog].Missing is set, the installation does not start until [RestoreInPlace]
// finds the signatures.
//
// Restore checks the whole file and the options before it restores anything. After an
// interruption, the same call resumes the restore.
func Restore(ctx context.Context, file string, o RestoreOptions) (Restored, error) {
	return o.withRemotes(ctx, func(o RestoreOptions) (Restored, error) { return o.restoreFile(ctx, file) })
}

// restoreFile implements [Restore] once the remotes are downloaded.
func (o RestoreOptions) restoreFile(ctx context.Context, file string) (Restored, error) {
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
	if r.mustUnpack() {
		err = r.unpack(ctx)
	}
	if err == nil {
		err = r.finish(ctx)
	}
	return r.result, failure.Advise(err, "run the same command again, and it continues")
}

// restore holds the state of one call of [Restore]. The call runs check, which fills in
// the fields, and then lock, unpack and finish. It handles one of these scenarios:
//
//   - The whole machine is restored into an empty place. If Database is set, the dump is
//     loaded into that server. Otherwise a private database is restored with the files,
//     and a separate database is expected to have survived.
//   - The machine has survived, and the dump is loaded into the server that Database
//     names. keepsFiles is true.
//   - The machine has survived, and the dump replaces its damaged private database.
//     keepsFiles and replacesDatabase are true.
//
// The first two can be a planned move (result.Moved). In each scenario, an earlier call
// may have been interrupted. progress then describes that call, and progress.Backup is not
// zero.
type restore struct {
	RestoreOptions

	file       *os.File
	identities []age.Identity
	chunks     []attest.Digest // digests of the archive's chunks on the first pass, which later passes must match
	manifest   manifest
	// kept holds the backup's settings, systemd drop-ins and executables, for checking.
	kept     keptFiles
	policies *policy.Chain      // of the backup, Trust and Evidence; nil without a coordinator
	logKey   attest.VerifierKey // the log's key when the backup was made
	progress progress
	result   Restored

	admin      pgexternal.Admin // of the server that gets the database
	loaded     bool             // an interrupted call has already loaded the database
	keepsFiles bool             // the machine has survived, and only the database is restored

	replacesDatabase bool // the machine's private database is damaged, and nothing else is restored
}

// check reads the whole backup and validates it together with the options and the place,
// so that problems surface before anything is written. Its steps also fill in the fields
// of r, so each step depends on those before it.
func (r *restore) check(ctx context.Context) error {
	place, err := locate(r.Dir)
	if err != nil {
		return err
	}
	if r.progress, err = readProgress(place); err != nil {
		return err
	}
	// findDamaged sets r.replacesDatabase.
	if err := r.findDamaged(ctx, place); err != nil {
		return err
	}
	// If no restore has begun and all files will be written, the place must be empty. Check
	// that before a large file is read.
	if r.progress.Backup.IsZero() && !r.DryRun && r.Database == "" && !r.replacesDatabase {
		if err := checkEmpty(place); err != nil {
			return err
		}
	}

	// Decrypt and read the whole backup. verify sets r.manifest and r.kept.
	ticket, err := r.readIdentities(place)
	if err != nil {
		return err
	}
	texts, err := r.verify(ctx)
	if err != nil {
		return err
	}
	m := r.manifest
	if begun := r.progress.Backup; !begun.IsZero() && !begun.Equal(m.Time) && !r.DryRun {
		return failure.Advise(failure.Usagef("%s contains an unfinished restore of the backup of %s", place.Public(""), begun.Format(time.RFC3339)),
			"finish it with that backup, or delete its files")
	}

	// Describe the machine as it will be after the restore. The checks below may still clear
	// Moved, and replace Existing by an installation that has survived.
	r.result = Restored{Made: m.Time, Entries: m.Entries, Moved: r.progress.allowsMove(m, ticket)}
	if r.result.Existing, err = setup.Restorable(place, texts); err != nil {
		return err
	}
	if r.result.RunsCoordinator() {
		err = r.loadPolicies()
	} else {
		err = r.checkWithoutCoordinator(r.result.Existing)
	}
	if err != nil {
		return err
	}
	if err := r.checkPlace(ctx, slices.Collect(maps.Keys(texts))); err != nil {
		return err
	}
	if err := r.checkAuthor(); err != nil {
		return err
	}
	return r.checkDatabase(ctx)
}

// loadPolicies builds r.policies from the policies of a coordinator's backup, r.Trust and
// r.Evidence, and checks the admins' options against them. It also sets r.logKey, and OwnPolicy and
// Before in r.result. It clears r.result.Moved if the log must not continue.
func (r *restore) loadPolicies() (err error) {
	if r.policies, err = chainOf(r.manifest.Policies); err != nil {
		return fmt.Errorf("policies of the backup: %w", err)
	}
	newestInBackup := r.policies.Newest()
	r.logKey = newestInBackup.Log.Key
	r.result.OwnPolicy = newestInBackup.Serial
	if err := r.extendAndCheckOptions(r.policies, &r.result); err != nil {
		return err
	}
	// Treat a move as an ordinary restore in two cases:
	//   - There is a later policy than the backup's. That shows that the move was abandoned,
	//     and that the old installation has continued.
	//   - A separate database is copied to another server. Nothing then stops other
	//     coordinators from continuing with the original.
	if r.result.Before != newestInBackup || r.Database != "" && !r.result.PrivateDatabase() {
		r.result.Moved = false
	}
	return nil
}

// checkPlace returns an error if the backup would overwrite something at the place, or
// could not run there. settings are the names of the backup's settings files. It also
// decides whether only the database is restored, and sets r.keepsFiles accordingly.
func (r *restore) checkPlace(ctx context.Context, settings []string) error {
	in := r.result.Existing
	begun := !r.progress.Backup.IsZero()
	r.keepsFiles = r.progress.KeepsFiles
	// If a coordinator is at the place, only its database is restored: in place of a damaged
	// one, or onto the server in r.Database. The exception is a resumed restore of the whole
	// machine, which has written the coordinator's files itself.
	onlyDatabase := r.replacesDatabase || r.Database != "" && (!begun || r.keepsFiles)
	if existing, err := setup.ReadExisting(in.Place); err == nil && existing.RunsCoordinator() && onlyDatabase {
		return r.prepareSurvivor(ctx, existing)
	}
	switch {
	case r.DryRun && !in.FromInit(): // any machine can test a backup
		return nil
	case !r.DryRun && !begun:
		if err := checkEmpty(in.Place, settings...); err != nil {
			return err
		}
	}
	return in.CheckInstalled(setup.Place{Dir: r.manifest.Dir}, r.manifest.Units)
}

// mustUnpack reports whether the backup still has to be unpacked. That includes a call that
// adds --database after an earlier call has found that the separate database is lost too.
func (r *restore) mustUnpack() bool {
	return !r.progress.Unpacked || r.Database != "" && !r.progress.Loads
}

// readIdentities loads into r.identities the files in r.Identities, and the ticket, which
// is the one-time identity that [Prepare] stores at place for a move. It returns the ticket
// as an age recipient, or "" if there is none.
func (r *restore) readIdentities(place setup.Place) (string, error) {
	for _, file := range r.Identities {
		identities, err := r.readPrivateKey(file)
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
		return "", failure.Advise(failure.New(failure.Usage, ErrNoIdentity),
			"for a move, pass the same --dir as to reprosign restore --prepare")
	}
	return "", nil
}

// verify reads the backup without storing it, and returns its settings files by their names.
func (r *restore) verify(ctx context.Context) (texts map[string][]byte, err error) {
	r.Note("checking the backup")
	hsmBackups := hsmbackup.Copies{}
	r.manifest, err = r.read(ctx, skipDump, func(e entry) (err error) {
		switch e.area {
		case settingsArea, unitsArea:
			err = r.kept.add(e)
		case deviceArea:
			err = hsmBackups.Add(e.path, e.content)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errDamaged, err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := hsmBackups.Check(); err != nil { // the rest of the backup is still useful as long as the HSM works
		r.Warn("the HSM cannot be restored from this backup: %v; run reprosign hsm backup while the HSM works, or use an earlier backup", err)
	}
	return r.kept.settings(), nil
}

// read decrypts the backup and makes one pass over it with [readArchive].
func (r *restore) read(ctx context.Context, database func(io.Reader) error, file func(entry) error) (manifest, error) {
	archive, err := decrypt(r.file, r.identities)
	if err != nil {
		return manifest{}, err
	}
	stop := context.AfterFunc(ctx, func() { _ = r.file.Close() }) // ends the reading
	defer stop()
	m, err := readArchive(&repeatableReader{source: archive, digests: &r.chunks}, database, file)
	if ctx.Err() != nil {
		return m, ctx.Err()
	}
	return m, err
}

// lock reserves the place for this restore, and creates its directories unless the backup
// is unpacked already. It fails if another restore has changed the stored progress since
// check read it.
func (r *restore) lock() (io.Closer, error) {
	in := r.result.Existing
	if !r.progress.Unpacked {
		if err := errors.Join(makeWorkDir(in.Place), in.MakeDirectories()); err != nil {
			return nil, err
		}
	}
	lock, err := lockBackups(in.DefaultData())
	if err != nil {
		return nil, err
	}
	current, err := readProgress(in.Place)
	if err == nil && !reflect.DeepEqual(current, r.progress) {
		err = errors.New("another restore has used the directory since it was checked")
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// finish completes a restore after unpacking, and unblocks the installation so that it can
// start. Except in a move, one of these steps comes first:
//
//   - A machine without a coordinator updates its signer, if it has one.
//   - A coordinator whose database comes from the backup begins the next log. It stays
//     blocked if the new policy lacks signatures.
//   - A coordinator whose separate database has survived rejoins that database.
func (r *restore) finish(ctx context.Context) error {
	in, err := setup.ReadExisting(r.result.Place)
	if err != nil {
		return err
	}
	for _, file := range in.Outside {
		if _, err := os.Stat(file); err != nil {
			r.Warn("the configuration names %s, which was not in the backup; copy it here", file)
		}
	}
	r.result.Existing = in
	r.result.Units = unitsToStart(in, r.progress)
	if r.result.Moved {
		return unblock(in)
	}
	switch {
	case !in.RunsCoordinator():
		if err := r.updateSigner(&r.result); err != nil {
			return err
		}
		return unblock(in)
	case in.PrivateDatabase() || r.progress.Loads:
		return r.beginNextLog(ctx, &r.result, "")
	default:
		return r.rejoin(ctx, in)
	}
}

// unblock lets the installation start, and removes the working directory of the restore.
func unblock(in setup.Existing) error {
	if err := in.Unblock(); err != nil {
		return err
	}
	return removeWorkDir(in.Place)
}

// RestoreInPlace continues a stopped installation in a next log. It is for an installation
// whose files are an old copy, whose move has failed, or whose restore waits for the
// admins' signatures. On a machine without a coordinator, it makes the signer follow a next
// log, or ends a failed move.
func RestoreInPlace(ctx context.Context, o RestoreOptions) (Restored, error) {
	return o.withRemotes(ctx, func(o RestoreOptions) (Restored, error) { return o.restoreInPlace(ctx) })
}

// restoreInPlace implements [RestoreInPlace] once the remotes are downloaded.
func (o RestoreOptions) restoreInPlace(ctx context.Context) (Restored, error) {
	place, err := locate(o.Dir)
	if err != nil {
		return Restored{}, err
	}
	earlier, err := readProgress(place)
	if err != nil {
		return Restored{}, err
	}
	if !earlier.Backup.IsZero() && !earlier.Unpacked {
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
	result := Restored{Existing: in, Made: earlier.Backup, Units: unitsToStart(in, earlier)}
	if in.RunsCoordinator() {
		err = o.beginNextLog(ctx, &result, o.Database)
	} else {
		err = o.restorePartyInPlace(ctx, &result)
	}
	return result, err
}
