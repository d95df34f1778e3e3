package setup

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
)

// Locate returns the place that [InitOptions].Dir names. A directory must be missing, be empty, or
// contain an installation.
func Locate(dir string) (Place, error) {
	if filepath.Clean(dir) == SystemSettings {
		return Place{}, nil
	}
	if p, ok := instanceAt(dir); ok {
		return p, nil
	}
	return placeOf(dir)
}

// Data names the directories in which the processes of an [Installation] store their data.
type Data struct {
	Coordinator, Signer, Spool, HSM string
	// Backup is where reprosign backup records its last run.
	Backup string
	// HSMBackups has the backups of a NetHSM.
	HSMBackups hsmbackup.Dir
}

// Database returns the directory of the coordinator's own PostgreSQL.
func (d Data) Database() string { return filepath.Join(d.Coordinator, "postgresql") }

// DefaultData returns the directories that init chooses.
func (p Place) DefaultData() Data {
	return Data{
		Coordinator: p.state(coordinatorName), Signer: p.state(signerName), Spool: p.rebuilderState("spool"),
		HSM: p.state(hsmName), Backup: p.state("backup"), HSMBackups: hsmbackup.Dir(p.state("hsm-backup")),
	}
}

// Existing is an [Installation] as its settings describe it today.
type Existing struct {
	Installation
	Data Data

	Pinned    string            // file with the coordinator's pinned policy
	Witnesses map[string]string // addresses in the coordinator's settings, by name
	// Outside are keys, policies and certificates that the settings name, and that are not in
	// the directory of the settings.
	Outside []string
}

// ReadExisting reads the settings of an installation whose coordinator runs its own database.
func ReadExisting(p Place) (Existing, error) {
	answers, err := readAnswers(p)
	if errors.Is(err, fs.ErrNotExist) {
		err = failure.Advise(failure.Usagef("%s contains no installation of reprosign init", p.Public("")), "name its directory with --dir")
	}
	if err != nil {
		return Existing{}, err
	}
	e := Existing{Installation: Installation{Place: p, Answers: answers}, Data: p.DefaultData(), Witnesses: map[string]string{}}
	ownDatabase := false
	for _, part := range e.allParts() {
		f, err := readSettings(part.file)
		if errors.Is(err, fs.ErrNotExist) { // its process may have moved to another machine
			continue
		}
		if err != nil {
			return e, err
		}
		e.findOutside(f)
		switch part.name {
		case coordinatorName:
			ownDatabase = f.get("database.dsn")+f.get("database.dsn_file") == ""
			e.readCoordinator(f)
		case signerName:
			e.Data.Signer = cmp.Or(f.get("state"), e.Data.Signer)
		case rebuilderName:
			e.Data.Spool = cmp.Or(f.get("spool"), e.Data.Spool)
		}
	}
	if !ownDatabase {
		return e, failure.Advise(failure.Usagef("the installation in %s has no database of its own", p.Public("")),
			`back up and restore with the tools of PostgreSQL: docs/operate/backup.md, "Several machines"`)
	}
	return e, nil
}

func (e *Existing) readCoordinator(f *settingsFile) {
	e.Pinned = cmp.Or(f.get("policy"), e.PolicyFile())
	e.Data.Coordinator = cmp.Or(f.get("state"), e.Data.Coordinator)
	lists := map[string][]string{}
	for _, s := range f.values {
		lists[s.name] = append(lists[s.name], s.value)
	}
	if names, urls := lists["witnesses.name"], lists["witnesses.url"]; len(names) == len(urls) {
		for i, name := range names {
			e.Witnesses[name] = urls[i]
		}
	}
}

// allParts returns everything that has a settings file.
func (in Installation) allParts() []part { return append(in.parts(), in.publisher()) }

func (e *Existing) findOutside(f *settingsFile) {
	for _, s := range f.values {
		switch s.name[strings.LastIndexAny(s.name, "._")+1:] {
		case "key", "seed", "passphrase", "policy", "trust", "ca", "certificate", "file":
			if filepath.IsAbs(s.value) && !e.Contains(s.value) && s.value != e.dashboardDSN() && !slices.Contains(e.Outside, s.value) {
				e.Outside = append(e.Outside, s.value)
			}
		}
	}
}

// dashboardDSN is the file that the coordinator writes for a dashboard of the same user.
func (p Place) dashboardDSN() string { return p.state(coordinatorName, "dashboard.dsn") }

// Contains reports whether an absolute path is in the directory of the settings.
func (p Place) Contains(path string) bool {
	return strings.HasPrefix(filepath.Clean(path)+"/", p.Public("")+"/")
}
