package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
)

// Restorable describes the machine in a backup as it will be after a restore to p. A
// [Place] is where an installation keeps its files: one directory, or the system's
// directories under systemd. texts maps the names of the backup's settings files to their
// contents. Restorable changes nothing.
func Restorable(p Place, texts map[string][]byte) (Existing, error) {
	e, err := parseExisting(p, texts)
	e.Data = p.DefaultData()
	e.Go = process.Find("go")
	return e, err
}

// CheckInstalled checks that the backup can be restored on this machine. from is the
// backup's original place, and units are its systemd units. If reprosign init set up the
// original machine, the programs and units that init uses must be installed. Otherwise the
// backup's units must be installed, and it cannot move between a directory and systemd.
func (e Existing) CheckInstalled(from Place, units []string) error {
	switch {
	case e.FromInit():
		return checkInstalled(e.Place, e.Plan())
	case from.System() && !e.System():
		return failure.Advise(failure.Usagef("the backup is of an installation that runs as systemd services"), "restore it as root, without --dir")
	case !from.System() && e.System():
		return failure.Advise(failure.Usagef("the backup is of the directory %s", from.Dir), "name a new directory with --dir")
	}
	return checkUnits(planOfUnits(slices.DeleteFunc(slices.Clone(units), IsUnitFile))) // skip units whose files are in the backup
}

// MakeDirectories creates the directories of the machine, for files from a backup.
func (e Existing) MakeDirectories() error {
	list := []Directory{{e.Public(""), publicDir}, {e.Public("private"), privateDir}}
	if !e.System() {
		list = append(list, Directory{e.state(""), passableDir})
	}
	if e.FromInit() {
		list = append(list, e.directories()...)
	} else if e.has(rebuilderName) {
		list = append(list, e.rebuilderDirectories()...)
	}
	if e.DSN() != "" {
		list = append(list, e.databaseDirectories()...)
	}
	if e.RunsSigner() {
		list = append(list, Directory{e.Data.Signer, privateDir})
	}
	if e.RunsCoordinator() {
		list = append(list, Directory{e.Data.Coordinator, passableDir})
	}
	if err := (Plan{Directories: list}).MakeDirectories(); err != nil || !e.PrivateDatabase() {
		return err
	}
	// Other users must be able to traverse the directory, which systemd makes private,
	// because PostgreSQL runs as another user until [Installation.HandOver] is called.
	return os.Chmod(e.Data.Coordinator, passableDir)
}

// Adopt adapts the restored settings to this place, and creates the files that a backup
// omits. from is the backup's original place. hasUnits is true if the systemd drop-ins were
// restored too.
func (e Existing) Adopt(ctx context.Context, from Place, hasUnits bool) error {
	// The files that init wrote are known well enough to convert them between a directory
	// and systemd. In other files, only paths are changed.
	others := maps.Clone(e.files)
	if e.FromInit() {
		if err := e.adoptInitFiles(ctx, from, hasUnits); err != nil {
			return err
		}
		delete(others, AnswersFile)
		delete(others, ProcessesFile)
		for _, p := range e.allParts() {
			delete(others, filepath.Base(p.file))
		}
	}
	for name := range others {
		if err := e.edit(name, func(f *settingsFile) { e.adoptPaths(from, f) }); err != nil {
			return err
		}
	}
	return nil
}

// adoptPaths rewrites the paths in f to the locations where the files and data were
// restored.
func (e Existing) adoptPaths(from Place, f *settingsFile) {
	// Edit from the end, so that earlier settings keep their offsets.
	for _, s := range slices.Backward(f.values) {
		if value := e.relocateSetting(from, s); value != s.value {
			f.splice(s.start, s.end, "", value)
		}
	}
	for _, s := range e.stateSettings(&e.Data) {
		if filepath.Base(f.path) == s.process+settingsSuffix && f.get(s.name) != "" {
			f.set(s.name, *s.dir)
		}
	}
}

// adoptInitFiles implements [Existing.Adopt] for the files that init wrote.
func (e Existing) adoptInitFiles(ctx context.Context, from Place, hasUnits bool) error {
	in := e.Installation
	old := in
	old.Place = from
	parts := in.allParts()
	for i, oldPart := range old.allParts() {
		if err := in.adoptSettings(ctx, from, oldPart, parts[i]); err != nil {
			return err
		}
	}
	if err := in.adoptProcesses(from); err != nil {
		return err
	}
	files := in.sample()
	if in.System() && !hasUnits {
		files = append(files, e.dropIns()...)
	}
	for _, f := range files {
		if err := f.create(ctx); err != nil {
			return err
		}
	}
	return nil
}

// dropIns is like [Installation.units], but also handles a separate database that only the
// settings name, while the saved answers to reprosign init still describe a private one.
func (e Existing) dropIns() []File {
	files := e.units()
	if e.PrivateDatabase() {
		return files
	}
	for _, own := range ownDatabaseDropIns() {
		files = slices.DeleteFunc(files, func(f File) bool { return f.Path == own.Path })
	}
	return append(files, backupDropIn())
}

// adoptSettings renames and converts the settings file of one process. oldPart describes
// that process as reprosign init writes it at from, the backup's original place. newPart
// describes it at this place.
//
// A value that is still as init wrote it gets the value that init would write here. In a
// value that the operator has changed, only the paths are relocated. The settings "state"
// and "spool" are always reset.
func (in Installation) adoptSettings(ctx context.Context, from Place, oldPart, newPart part) error {
	if err := os.Rename(in.Public(filepath.Base(oldPart.file)), newPart.file); err != nil {
		return osfile.IgnoreMissing(err)
	}
	oldDefaults, err := oldPart.initialSettings(ctx)
	if err != nil {
		return err
	}
	newDefaults, err := newPart.initialSettings(ctx)
	if err != nil {
		return err
	}
	return in.edit(filepath.Base(newPart.file), func(f *settingsFile) {
		// Edit from the end, so that earlier settings keep their offsets.
		for _, s := range slices.Backward(f.values) {
			value := in.relocateSetting(from, s)
			switch {
			// This is the dashboard's login to a private database, in its form under
			// systemd or in a directory.
			case s.value == readerDSN, s.value == from.dashboardDSN():
				in.adoptDatabase(f, s)
				continue
			case s.name == "golang.go":
				// Keep the configured go command if this machine has it.
				if s.value != "" && process.Find(s.value) == "" {
					value = in.Go
				}
			case s.name == "state", s.name == "spool": // The data was restored to the default directories.
				value = newDefaults.get(s.name)
			// The value is still as init wrote it. This includes the paths of secrets,
			// which are systemd credentials only under systemd.
			case s.value == oldDefaults.get(s.name):
				value = newDefaults.get(s.name)
			}
			if value != s.value {
				f.splice(s.start, s.end, "", value)
			}
		}
	})
}

// adoptDatabase replaces s, the dashboard's setting for the database, including its name.
// The name is dsn under systemd, and dsn_file in a directory.
func (in Installation) adoptDatabase(f *settingsFile, s setting) {
	name := "dsn_file"
	value := in.dashboardDSN()
	if in.System() {
		name = "dsn"
		value = readerDSN
	}
	f.splice(bytes.LastIndex(f.text[:s.start], []byte("dsn")), s.end, name+" = ", value)
}

// relocateSetting is like [Installation.relocatePath] for the value of s, but also handles
// the paths inside a connection string.
func (in Installation) relocateSetting(from Place, s setting) string {
	if s.name != "database.dsn" {
		return in.relocatePath(from, s.value)
	}
	return strings.NewReplacer(
		from.credentials(coordinatorName), in.credentials(coordinatorName),
		from.credentials(dashboardName), in.credentials(dashboardName),
		from.Public("")+"/", in.Public("")+"/",
	).Replace(s.value)
}

// relocatePath maps value to the corresponding path in this installation, if value is a
// path in one of the directories of the backup's original place, from. Any other value is
// returned unchanged.
func (in Installation) relocatePath(from Place, value string) string {
	for _, dirs := range [][2]string{
		{from.rebuilderState(""), in.rebuilderState("")},
		{from.state(coordinatorName), in.state(coordinatorName)},
		{from.state(hsmName), in.state(hsmName)},
		{Installation{Place: from}.sampleDir(), in.sampleDir()},
		{from.Public(""), in.Public("")},
	} {
		if rest, ok := strings.CutPrefix(value, dirs[0]); ok && (rest == "" || rest[0] == '/') {
			return dirs[1] + rest
		}
	}
	return value
}

// adoptProcesses adapts [ProcessesFile] to this place. Under systemd it removes the file.
func (in Installation) adoptProcesses(from Place) error {
	file := in.Public(ProcessesFile)
	if in.System() {
		return os.RemoveAll(file)
	}
	list := in.processes(in.parts())
	if !from.System() {
		var err error
		if list, err = ReadProcesses(in.Dir); err != nil {
			return err
		}
		for _, p := range list {
			for i, arg := range p.Args {
				p.Args[i] = in.relocatePath(from, arg)
			}
		}
	}
	data, err := encodeProcesses(list)
	if err != nil {
		return err
	}
	return durable.Install(file, data, public)
}

// initialSettings returns the settings of a part as init writes them.
func (p part) initialSettings(ctx context.Context) (*settingsFile, error) {
	text, err := p.encode(ctx)
	if err != nil {
		return nil, err
	}
	f := &settingsFile{path: p.file}
	f.parse(text)
	return f, f.err
}

// HandOver changes the owner of the restored data of the coordinator, the signer and the
// rebuilder to the users of these services, whose ids differ between machines. systemd does
// this for the other services. Without systemd, HandOver does nothing.
func (in Installation) HandOver() error {
	if !in.System() {
		return nil
	}
	data := in.DefaultData()
	if err := osfile.IgnoreMissing(os.Chmod(data.Coordinator, privateDir)); err != nil {
		return err
	}
	return errors.Join(chownAll(data.Coordinator, "reprosign-coordinator"), chownAll(data.Signer, "reprosign-signer"), chownAll(data.Spool, "reprosign-rebuilder-1"))
}

func chownAll(dir, name string) error {
	if !osfile.Exists(dir) {
		return nil
	}
	u, err := user.Lookup(name)
	if err != nil {
		return fmt.Errorf("%w; systemd-sysusers creates the users of the package", err)
	}
	uid, uidErr := strconv.Atoi(u.Uid)
	gid, gidErr := strconv.Atoi(u.Gid)
	root, err := os.OpenRoot(dir)
	if err := errors.Join(uidErr, gidErr, err); err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(path, uid, gid)
	})
}

// HasAddress reports whether the installation's address belongs to this machine.
func (in Installation) HasAddress(ctx context.Context) bool {
	return !errors.Is(tryListen(ctx, in.listenAt(0)), syscall.EADDRNOTAVAIL)
}
