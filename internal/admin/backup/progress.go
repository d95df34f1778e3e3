package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"filippo.io/age"
	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// workDir holds the state of an unfinished restore or a prepared move. The path is relative
// to the settings directory.
//
// A move transfers an installation to another machine and, unlike other restores of a
// database, continues its transparency log. For a move, [Prepare] stores a ticket here: a
// one-time age key, whose public half the backup must name. The ticket ensures that only
// one backup can continue the log, and only once.
const workDir = "private/restore"

// The files in workDir.
const (
	ticketName    = "ticket.txt"    // the ticket
	progressName  = "progress.json" // a [progress]
	nextKeyName   = "next-log.pem"  // the next log's private key, until its policy is signed
	knownLossName = "loss.json"     // a [knownLoss]
)

func workFile(p setup.Place, name string) string { return p.Public(filepath.Join(workDir, name)) }

func makeWorkDir(p setup.Place) error {
	if err := durable.InstallDirectory(p.Public(""), publicDir); err != nil {
		return err
	}
	return durable.InstallDirectory(workFile(p, ""), privateDir)
}

// removeWorkDir deletes workDir. It durably deletes the ticket first, because a ticket
// without the progress file could be used again.
func removeWorkDir(p setup.Place) error {
	if err := osfile.IgnoreMissing(os.Remove(workFile(p, ticketName))); err != nil {
		return err
	}
	if err := osfile.IgnoreMissing(durable.SyncDirectory(workFile(p, ""))); err != nil {
		return err
	}
	return os.RemoveAll(workFile(p, ""))
}

// progress records how far a restore has come. The zero value means that no restore has
// begun.
type progress struct {
	Backup time.Time `json:"backup"` // the backup's time, which identifies it
	// Unpacked is true once the backup's files and database are in place. Later runs of
	// reprosign restore then skip the unpacking, because the installation may have run
	// since. The exception is a run that adds --database.
	Unpacked bool `json:"unpacked"`
	Moved    bool `json:"moved"` // the restore is a move, so the log continues
	// Loads is true if the database dump is loaded into a separate PostgreSQL server
	// (--database). KeepsFiles is true if only the database is restored, because the
	// machine has survived.
	Loads      bool `json:"loads,omitzero"`
	KeepsFiles bool `json:"keepsFiles,omitzero"`
	// Units lists the backup's systemd units, so that a restore can be finished without the
	// backup file.
	Units []string `json:"units,omitempty"`
}

// allowsMove reports whether the backup m may continue the log. Before the restore has
// begun, m must name ticket, the public half of this machine's ticket. Afterwards the
// recorded s.Moved applies, because the move may have been abandoned ([giveUpMove]), and a
// later run may not be given the policy that shows this.
func (s progress) allowsMove(m manifest, ticket string) bool {
	if s.Backup.IsZero() {
		return ticket != "" && ticket == m.MoveTo
	}
	return s.Moved && s.Backup.Equal(m.Time)
}

// giveUpMove records that an unfinished move has become an ordinary restore, which starts a
// new log instead of continuing the old one.
func giveUpMove(p setup.Place) error {
	state, err := readProgress(p)
	if err != nil || !state.Moved {
		return err
	}
	state.Moved = false
	return state.store(p)
}

func readProgress(p setup.Place) (read progress, err error) {
	data, err := os.ReadFile(workFile(p, progressName))
	if err != nil {
		return read, osfile.IgnoreMissing(err)
	}
	if err := json.Unmarshal(data, &read); err != nil {
		return read, fmt.Errorf("reading %s: %w", workFile(p, progressName), err)
	}
	return read, nil
}

func (s progress) store(p setup.Place) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return durable.Replace(workFile(p, progressName), data, private)
}

// Prepare is run on the destination of a move. It creates a ticket there, and returns its
// public half, the value for [Options].MoveTo. A second call returns the same value.
//
// The destination must have no installation yet, with one exception: if
// [RestoreOptions].Database is set, it may have a coordinator that runs its own database,
// and only that database moves.
func Prepare(ctx context.Context, o RestoreOptions) (string, error) {
	place, err := locate(o.Dir)
	if err != nil {
		return "", err
	}
	// The place must be empty, unless a coordinator's own database moves to o.Database.
	if in, err := setup.ReadExisting(place); err != nil || o.Database == "" || !in.PrivateDatabase() {
		if err := checkEmpty(place); err != nil {
			return "", err
		}
	}
	if o.Database != "" {
		admin, err := pgexternal.ReadAdmin(o.Database)
		if err == nil {
			err = checkVacant(ctx, admin, 0) // The version of the dump is not known yet.
		}
		if err != nil {
			return "", err
		}
	}
	ticket, err := readTicket(place)
	if err != nil {
		return "", err
	}
	if ticket == nil {
		if ticket, err = age.GenerateX25519Identity(); err != nil {
			return "", err
		}
		if err := errors.Join(makeWorkDir(place), durable.Replace(workFile(place, ticketName), []byte(ticket.String()), private)); err != nil {
			return "", fmt.Errorf("storing the ticket: %w", err)
		}
	}
	return ticket.Recipient().String(), nil
}

// readTicket returns the ticket that [Prepare] stored at p, or nil if there is none.
func readTicket(p setup.Place) (*age.X25519Identity, error) {
	data, err := config.ReadSecretFile(workFile(p, ticketName))
	if err != nil {
		return nil, osfile.IgnoreMissing(err)
	}
	return age.ParseX25519Identity(string(data))
}

// checkEmpty returns an error if p contains the main files or data directories of an
// installation, or one of the files named in settings. Empty directories are allowed.
func checkEmpty(p setup.Place, settings ...string) error {
	data := p.DefaultData()
	paths := []string{p.Public(setup.AnswersFile), p.Public("policy.json"), p.Private("coordinator", ""), data.Coordinator, data.Signer, data.Spool, data.HSM}
	for _, name := range settings {
		paths = append(paths, p.Public(name))
	}
	for _, path := range paths {
		entries, err := os.ReadDir(path)
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0 {
			continue
		}
		if errors.Is(err, fs.ErrPermission) {
			return err
		}
		// path is a directory with content, or a file, for which ReadDir has failed.
		return failure.Advise(failure.Usagef("%s belongs to an existing installation, and a restore never replaces one", path),
			"choose a new directory with --dir, or stop that installation and move its files away; nothing was changed")
	}
	return nil
}
