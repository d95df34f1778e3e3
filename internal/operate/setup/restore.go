package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/operate/box"
)

// Restorable returns the installation with the content of an [AnswersFile] at a place, or what
// this machine lacks to run it. It changes nothing.
func Restorable(ctx context.Context, p Place, answers []byte) (Installation, error) {
	a, err := parseAnswers(answers)
	if err != nil {
		return Installation{}, fmt.Errorf("%s: %w", AnswersFile, err)
	}
	in := Installation{Place: p, Answers: a, Tools: Tools{Go: process.Find("go")}}
	if err := checkInstalled(p, in.Plan()); err != nil {
		return in, err
	}
	return in, box.CheckPostgres(ctx, in.DefaultData().Database())
}

// MakeDirectories creates the directories of the installation, for files from a backup.
func (in Installation) MakeDirectories() error {
	data := in.DefaultData()
	list := append(in.directories(), Directory{data.Coordinator, passableDir}, Directory{data.Signer, privateDir}, Directory{data.Spool, privateDir})
	if err := (Plan{Directories: list}).MakeDirectories(); err != nil {
		return err
	}
	// systemd closes the directory. PostgreSQL runs as another user until HandOver.
	return os.Chmod(data.Coordinator, passableDir)
}

// Adopt makes the settings that were copied from another place work here, and creates the files
// that a backup omits.
func (in Installation) Adopt(ctx context.Context, from Place) error {
	old := in
	old.Place = from
	parts := in.allParts()
	for i, was := range old.allParts() {
		if err := in.adoptSettings(ctx, from, was, parts[i]); err != nil {
			return err
		}
	}
	if err := in.adoptProcesses(from); err != nil {
		return err
	}
	files := in.sample()
	if in.System() {
		files = append(files, in.units()...)
	}
	for _, f := range files {
		if err := f.create(ctx); err != nil {
			return err
		}
	}
	return nil
}

// adoptSettings gets a part as init writes it at the old place, and as it would here.
func (in Installation) adoptSettings(ctx context.Context, from Place, was, now part) error {
	if err := os.Rename(in.Public(filepath.Base(was.file)), now.file); err != nil {
		return osfile.IgnoreMissing(err)
	}
	there, err := was.initial(ctx)
	if err != nil {
		return err
	}
	return now.edit(ctx, func(f, here *settingsFile) {
		for _, s := range slices.Backward(f.values) { // so that the earlier ones keep their offsets
			value := in.moved(from, s.value)
			switch {
			case s.value == readerDSN, s.value == from.dashboardDSN():
				in.adoptDatabase(f, s)
				continue
			case s.name == "golang.go":
				if s.value != "" && process.Find(s.value) == "" {
					value = in.Go
				}
			case s.name == "state", s.name == "spool": // that is where the data was restored
				value = here.get(s.name)
			case s.value == there.get(s.name): // also a secret, which is a credential only under systemd
				value = here.get(s.name)
			}
			if value != s.value {
				f.splice(s.start, s.end, "", value)
			}
		}
	})
}

// adoptDatabase replaces the dashboard's setting for the database, whose name depends on the place.
func (in Installation) adoptDatabase(f *settingsFile, s setting) {
	name := "dsn_file"
	value := in.dashboardDSN()
	if in.System() {
		name = "dsn"
		value = readerDSN
	}
	f.splice(bytes.LastIndex(f.text[:s.start], []byte("dsn")), s.end, name+" = ", value)
}

// moved returns what a value in the settings of another place is here.
func (in Installation) moved(from Place, value string) string {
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
				p.Args[i] = in.moved(from, arg)
			}
		}
	}
	data, err := encodeProcesses(list)
	if err != nil {
		return err
	}
	return durable.Install(file, data, public)
}

// initial returns the settings of a part as init writes them.
func (p part) initial(ctx context.Context) (*settingsFile, error) {
	text, err := p.encode(ctx)
	if err != nil {
		return nil, err
	}
	f := &settingsFile{path: p.file}
	f.parse(text)
	return f, f.err
}

// edit changes the settings file of a part, if there is one.
func (p part) edit(ctx context.Context, change func(f, initial *settingsFile)) error {
	initial, err := p.initial(ctx)
	if err != nil {
		return err
	}
	f, err := readSettings(p.file)
	if err != nil {
		return osfile.IgnoreMissing(err)
	}
	if change(f, initial); f.err != nil {
		return f.err
	}
	return Rewrite(f.content())
}

// Pin replaces the pinned policy of the installation, and has all its processes read it there.
func (in Installation) Pin(ctx context.Context, trust []byte) error {
	if err := durable.Install(in.PolicyFile(), trust, public); err != nil {
		return err
	}
	for _, p := range in.allParts() {
		err := p.edit(ctx, func(f, initial *settingsFile) {
			f.set("policy", initial.get("policy"))
			f.set("trust", initial.get("trust"))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ReplaceLogKey gives the coordinator a log key, in PEM, and leaves it no other.
func (in Installation) ReplaceLogKey(ctx context.Context, key []byte) error {
	if err := durable.Install(in.Private(coordinatorName, "log.pem"), key, private); err != nil {
		return err
	}
	return in.coordinator().edit(ctx, func(f, initial *settingsFile) {
		f.set("log_key", initial.get("log_key"))
		f.set("next_log_key", "")
	})
}

// HandOver gives restored data to the users of the services, whose ids differ between machines.
// The software HSM has a dynamic user, for which systemd does it.
func (in Installation) HandOver() error {
	if !in.System() {
		return nil
	}
	data := in.DefaultData()
	return errors.Join(
		chownAll(data.Coordinator, "reprosign-coordinator"), os.Chmod(data.Coordinator, privateDir),
		chownAll(data.Signer, "reprosign-signer"), chownAll(data.Spool, "reprosign-rebuilder-1"))
}

func chownAll(dir, name string) error {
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

// HasAddress reports whether the address of the installation is one of this machine.
func (in Installation) HasAddress(ctx context.Context) bool {
	return !errors.Is(tryListen(ctx, in.listenAt(0)), syscall.EADDRNOTAVAIL)
}

// Start enables and starts the services of an installation under systemd, and further units.
func (i Installer) Start(ctx context.Context, in Installation, units ...string) error {
	plan := in.Plan()
	for _, unit := range units {
		plan.Services = append(plan.Services, Service{Unit: unit})
	}
	return i.startServices(ctx, plan)
}
