package setup

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// Locate returns the [Place] of the installation that dir names, where dir is as in
// [InitOptions]. A directory other than the system's must be missing, be empty, or contain
// an installation.
func Locate(dir string) (Place, error) {
	if filepath.Clean(dir) == SystemSettings {
		return Place{}, nil
	}
	if p, ok := instanceAt(dir); ok {
		return p, nil
	}
	return placeOf(dir)
}

// Data names the directories in which the processes of a machine store their data.
type Data struct {
	Coordinator, Signer, Spool, HSM, Witness, Monitor string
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
		Witness: p.state(witnessName), Monitor: p.state(monitorName),
		HSM: p.state(hsmName), Backup: p.state("backup"), HSMBackups: hsmbackup.Dir(p.state("hsm-backup")),
	}
}

const settingsSuffix = ".toml"

// IsSettings reports whether a path in the directory of the settings is a settings file.
func IsSettings(path string) bool {
	return filepath.Ext(path) == settingsSuffix && filepath.Base(path) == path
}

// Existing describes a machine in any role according to its current settings files, whether
// reprosign init, reprosign join or the operator wrote them. Its [Answers], the choices
// made during init, are empty unless init set it up.
type Existing struct {
	Installation
	Data Data

	Pinned    string            // file with the pinned policy: the coordinator's, the signer's, or else [Installation.PolicyFile]
	Witnesses map[string]string // addresses in the coordinator's settings, by name
	// Outside lists the keys, policies and certificates that the settings name by an
	// absolute path outside the settings directory.
	Outside []string

	files map[string]*settingsFile // by name
}

// ReadExisting reads the settings of a machine.
func ReadExisting(p Place) (Existing, error) {
	entries, err := os.ReadDir(p.Public(""))
	if err := osfile.IgnoreMissing(err); err != nil {
		return Existing{}, err
	}
	texts := map[string][]byte{}
	for _, entry := range entries {
		if name := entry.Name(); IsSettings(name) {
			if texts[name], err = userfile.ReadFile(p.Public(name), maxSettings); err != nil {
				return Existing{}, err
			}
		}
	}
	if len(texts) == 0 {
		return Existing{}, failure.Advise(failure.Usagef("%s contains %w of reprosign", p.Public(""), ErrNoInstallation), "name its directory with --dir")
	}
	return parseExisting(p, texts)
}

// parseExisting builds the description of the machine at p from texts, which maps the names
// of its settings files to their contents.
func parseExisting(p Place, texts map[string][]byte) (e Existing, err error) {
	e = Existing{Installation: Installation{Place: p}, Data: p.DefaultData(), files: map[string]*settingsFile{}}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		f := &settingsFile{path: p.Public(name)}
		f.parse(texts[name])
		if f.err != nil {
			return e, f.err
		}
		e.files[name] = f
		if name != AnswersFile {
			e.findOutside(f)
		} else if e.Answers, err = parseAnswers(f.text); err != nil {
			return e, fmt.Errorf("%s: %w", f.path, err)
		}
	}
	// A directory that the settings name replaces its default in e.Data.
	for _, s := range p.stateSettings(&e.Data) {
		*s.dir = cmp.Or(e.dataPath(s.process, e.get(s.process, s.name)), *s.dir)
	}
	e.Pinned = cmp.Or(e.inputPath(coordinatorName, "policy"), e.inputPath(signerName, "policy"), e.PolicyFile())
	if !e.RunsCoordinator() {
		return e, nil
	}
	f := e.files[coordinatorName+settingsSuffix]
	e.Witnesses = witnessAddresses(f)
	// The settings name neither a separate database nor a state directory for a private
	// one.
	if e.PrivateDatabase() && !e.FromInit() && f.get("state") == "" {
		return e, failure.Advise(failure.Usagef("%s names no database", f.path), "set database.dsn there, not in the environment")
	}
	return e, nil
}

// stateSetting is a setting that names a directory of [Data].
type stateSetting struct {
	process, name string
	dir           *string
}

func (p Place) stateSettings(d *Data) []stateSetting {
	return []stateSetting{
		{coordinatorName, "state", &d.Coordinator},
		{signerName, "state", &d.Signer},
		{witnessName, "state", &d.Witness},
		{monitorName, "state", &d.Monitor},
		{strings.TrimSuffix(filepath.Base(p.rebuilderFile()), settingsSuffix), "spool", &d.Spool},
	}
}

func (e Existing) has(process string) bool { return e.files[process+settingsSuffix] != nil }

// get returns a setting, or "" if the machine does not have the process.
func (e Existing) get(process, name string) string {
	if !e.has(process) {
		return ""
	}
	return e.files[process+settingsSuffix].get(name)
}

// inputPath is like [Existing.get] for a setting that names an input file, and resolves the
// path as the process would.
func (e Existing) inputPath(process, name string) string {
	return config.InputPath(e.Public(process+settingsSuffix), e.get(process, name))
}

// dataPath resolves path, a data path in the settings of process, as that process would.
func (e Existing) dataPath(process, path string) string {
	return config.DataPath(e.Public(process+settingsSuffix), path)
}

// FromInit reports whether init has set up the machine.
func (e Existing) FromInit() bool { return e.files[AnswersFile] != nil }

// RunsCoordinator reports whether the machine has a coordinator.
func (e Existing) RunsCoordinator() bool { return e.has(coordinatorName) }

// RunsSigner reports whether the machine has a signer.
func (e Existing) RunsSigner() bool { return e.has(signerName) }

// SigningKeys returns an entry for each OpenPGP certificate in the signer's settings. Only
// the field File is set.
func (e Existing) SigningKeys() (keys []signingkey.Key) {
	if !e.RunsSigner() {
		return nil
	}
	for _, s := range e.files[signerName+settingsSuffix].values {
		if s.name == "certificate.file" {
			keys = append(keys, signingkey.Key{File: e.dataPath(signerName, s.value)})
		}
	}
	return keys
}

// RunsWitness reports whether the machine has a witness.
func (e Existing) RunsWitness() bool { return e.has(witnessName) }

// PrivateDatabase reports whether the machine has a coordinator that runs its own
// PostgreSQL.
func (e Existing) PrivateDatabase() bool { return e.RunsCoordinator() && e.DSN() == "" }

// DSN returns the coordinator's connection string for a separate database, with credential
// paths replaced so that it works outside the systemd unit.
func (e Existing) DSN() string {
	return strings.ReplaceAll(e.get(coordinatorName, "database.dsn"), Place{}.credentials(coordinatorName), e.Private(coordinatorName, ""))
}

// credentials returns the directory in which a process finds its PostgreSQL password file.
func (p Place) credentials(process string) string {
	if p.System() {
		return "/run/credentials/reprosign-" + process + ".service"
	}
	return p.Private(process, "")
}

// Device returns the location of the signing device. It returns "" if the machine has no
// signer, or uses the software HSM.
func (e Existing) Device() string {
	if e.HSM == SoftwareHSM || osfile.NameExists(e.HSMState()) {
		return ""
	}
	for _, setting := range hsmSettings() {
		location := e.get(signerName, setting)
		if location != "" {
			return location
		}
	}
	return ""
}

// witnessAddresses returns the URLs of the witnesses in the coordinator's settings f, by
// name. It pairs names and URLs by position, and returns an empty map if their numbers
// differ.
func witnessAddresses(f *settingsFile) map[string]string {
	lists := map[string][]string{}
	for _, s := range f.values {
		lists[s.name] = append(lists[s.name], s.value)
	}
	addresses := map[string]string{}
	if names, urls := lists["witnesses.name"], lists["witnesses.url"]; len(names) == len(urls) {
		for i, name := range names {
			addresses[name] = urls[i]
		}
	}
	return addresses
}

// allParts returns the installation's processes and the command reprosign, each with its
// settings.
func (in Installation) allParts() []part { return append(in.parts(), in.publisher()) }

// findOutside adds to e.Outside the files outside the settings directory that f names. It
// recognizes such settings by the last word of their names.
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

// dashboardDSN returns the file in which the coordinator stores the connection string for a
// dashboard that runs as the same user.
func (p Place) dashboardDSN() string { return p.state(coordinatorName, "dashboard.dsn") }

// Contains reports whether an absolute path is in the directory of the settings.
func (p Place) Contains(path string) bool {
	return strings.HasPrefix(filepath.Clean(path)+"/", p.Public("")+"/")
}
