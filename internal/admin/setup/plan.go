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
	// passableDir can be traversed but not listed. PostgreSQL and builds run as other users
	// if root starts them, and must reach their own subdirectories.
	passableDir fs.FileMode = 0o711
)

// File is one file of an installation.
type File struct {
	Path string
	What string // a description for the user
	Mode fs.FileMode
	// Make returns the content. [Plan.Make] calls it only if the file is missing.
	Make func(ctx context.Context) ([]byte, error)
}

// Secret reports whether the file has mode 0600.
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

// fixed returns a [File].Make function that returns data.
func fixed[T string | []byte](data T) func(context.Context) ([]byte, error) {
	return func(context.Context) ([]byte, error) { return []byte(data), nil }
}

// contentsOf calls Make for each of files, and returns the results for [rewrite]. It writes
// nothing itself.
func contentsOf(ctx context.Context, files []File) ([]fileContent, error) {
	list := make([]fileContent, len(files))
	for i, f := range files {
		data, err := f.Make(ctx)
		if err != nil {
			return nil, err
		}
		list[i] = fileContent{Path: f.Path, Data: data, Mode: f.Mode}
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
	Name      string   // its name in the log of `reprosign run`
	Unit      string   // its systemd unit
	Addresses []string // the addresses on which it listens
}

// Template returns the name of the unit file, which for an instantiated unit is its
// template, NAME@.service.
func (s Service) Template() string {
	before, _, ok := strings.Cut(s.Unit, "@")
	if !ok {
		return s.Unit
	}
	return before + "@.service"
}

// Plan lists the directories, files and services of an installation, whether or not they
// exist yet.
type Plan struct {
	Directories []Directory
	Files       []File // in order of creation; the last file marks the installation as complete
	Services    []Service
	// BeforeLast, if set, is called before the last missing file is created. It does the
	// work outside this machine that the installation needs to be complete.
	BeforeLast func(ctx context.Context) error
}

// Missing returns the files that still have to be created. It returns none once the last
// file exists, because a file that is missing then, such as the admin's key, was moved away
// on purpose.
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

// Make creates the directories, and then the files that [Plan.Missing] returns, in order.
// It does nothing if there are no such files. It returns the files that it created, even if
// an error follows.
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

// makeDirectory creates d with its mode, regardless of the umask. An existing directory is
// left unchanged.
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
