package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/durable"
)

// Modes of files and directories.
const (
	public  fs.FileMode = 0o644
	private fs.FileMode = 0o600

	publicDir  fs.FileMode = 0o755
	privateDir fs.FileMode = 0o700
	// passableDir lets PostgreSQL and builds, which run as others if root starts them, through
	// to their own directories. They cannot list it.
	passableDir fs.FileMode = 0o711
)

// File is one file of an installation.
type File struct {
	Path string
	What string // for people: what it is
	Mode fs.FileMode
	// Make returns the content. It is called only if the file is missing.
	Make func(ctx context.Context) ([]byte, error)
}

// Secret reports whether only the owner can read the file.
func (f File) Secret() bool { return f.Mode == private }

func (f File) create(ctx context.Context) error {
	data, err := f.Make(ctx)
	if err == nil {
		err = durable.Install(f.Path, data, f.Mode)
	}
	if err != nil {
		return fmt.Errorf("creating %s (%s): %w", f.Path, f.What, err)
	}
	return nil
}

// fixed returns a [File].Make for content that is known already.
func fixed[T string | []byte](data T) func(context.Context) ([]byte, error) {
	return func(context.Context) ([]byte, error) { return []byte(data), nil }
}

// contentsOf makes files in memory, for [rewrite].
func contentsOf(ctx context.Context, files []File) ([]content, error) {
	list := make([]content, len(files))
	for i, f := range files {
		data, err := f.Make(ctx)
		if err != nil {
			return nil, err
		}
		list[i] = content{Path: f.Path, Data: data, Mode: f.Mode}
	}
	return list, nil
}

// Directory is one directory of an installation.
type Directory struct {
	Path string
	Mode fs.FileMode
}

// Service is a process of an installation.
type Service struct {
	Name      string   // as the log of `reprosign run` calls it
	Unit      string   // of systemd
	Addresses []string // on which it listens
}

// Template returns the file that describes the unit.
func (s Service) Template() string {
	before, _, ok := strings.Cut(s.Unit, "@")
	if !ok {
		return s.Unit
	}
	return before + "@.service"
}

// Plan is an installation, whether it is there already or not.
type Plan struct {
	Directories []Directory
	Files       []File // in the order in which they are made; the last one completes the installation
	Services    []Service
	// BeforeLast, if set, does work outside this machine, without which the installation is not complete.
	BeforeLast func(ctx context.Context) error
}

// Missing returns the files that are still to be made. There are none as soon as the last one
// is there: what is missing then, a person has moved away, such as the admin's key.
func (p Plan) Missing() ([]File, error) {
	if _, err := os.Lstat(p.Files[len(p.Files)-1].Path); err == nil {
		return nil, nil
	}
	var missing []File
	for _, f := range p.Files {
		_, err := os.Lstat(f.Path)
		if errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, f)
		} else if err != nil {
			return nil, fmt.Errorf("checking the installed files: %w", err)
		}
	}
	return missing, nil
}

// Make makes what is missing and returns the files that it made.
func (p Plan) Make(ctx context.Context) ([]File, error) {
	missing, err := p.Missing()
	if err != nil || len(missing) == 0 {
		return nil, err
	}
	if err := p.MakeDirectories(); err != nil {
		return nil, err
	}
	for i, f := range missing {
		if i == len(missing)-1 && p.BeforeLast != nil {
			if err := p.BeforeLast(ctx); err != nil {
				return missing[:i], err
			}
		}
		if err := f.create(ctx); err != nil {
			return missing[:i], err
		}
	}
	return missing, nil
}

// MakeDirectories makes the directories that are missing.
func (p Plan) MakeDirectories() error {
	for _, d := range p.Directories {
		if err := makeDirectory(d); err != nil {
			return err
		}
	}
	return nil
}

// makeDirectory makes a directory with its mode, whatever the umask. One that is there stays as it is.
func makeDirectory(d Directory) error {
	err := durable.InstallDirectory(filepath.Dir(d.Path), publicDir)
	if err == nil {
		err = durable.InstallDirectory(d.Path, d.Mode)
	}
	if err != nil {
		return fmt.Errorf("creating a directory: %w", err)
	}
	return nil
}
