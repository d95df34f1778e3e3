package installed

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// System is what is installed on a machine.
type System struct {
	Packages []Package

	root string // its absolute directory; empty if only a status file is known
}

const pacmanDatabase = "var/lib/pacman/local"

// databases are where package managers record what is installed, below the root of a system.
var databases = []struct {
	path string
	read func(path string) ([]Package, error)
}{
	{"var/lib/dpkg/status", readDpkg},
	{pacmanDatabase, readPacman},
}

// Read lists the packages of the system whose root directory is root, usually "/". It reads
// the databases of dpkg and pacman, because a system can have both. If there are no
// packages, the error is [failure.Usage].
func Read(root string) (System, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return System{}, err
	}
	var all []Package
	var paths []string
	for _, d := range databases {
		found, err := d.read(filepath.Join(root, d.path))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return System{}, fmt.Errorf("reading the installed packages: %w", err)
		}
		all = append(all, found...)
		paths = append(paths, d.path)
	}
	if len(all) == 0 {
		return System{}, failure.Usagef("no installed packages in %s: none in %s; use --root to name another system", root, strings.Join(paths, " or "))
	}
	return System{all, root}, nil
}

// ReadDpkg lists the packages in a status file of dpkg. If there are none, the error is
// [failure.Usage].
func ReadDpkg(file string) (System, error) {
	found, err := readDpkg(file)
	if err == nil && len(found) == 0 {
		err = failure.Usagef("%s has no installed package; is it the status file of dpkg?", file)
	}
	return System{Packages: found}, err
}

// maxDpkgStatus limits the size of dpkg's status file, in bytes. A list of all of Debian
// has a fifth of that.
const maxDpkgStatus = 256 << 20

// readDpkg returns the installed packages in dpkg's status file. It skips the entries of
// removed and half-installed packages.
func readDpkg(file string) ([]Package, error) {
	text, err := userfile.ReadDecoded(file, maxDpkgStatus)
	if err != nil {
		return nil, err
	}
	var found []Package
	for paragraphs := deb822.NewReader(bytes.NewReader(text)); ; {
		fields, err := paragraphs.Next()
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		// Status has the form "install ok installed": the wanted action, an error flag, and
		// the state.
		if s := strings.Fields(fields.Get("Status")); len(s) != 3 || s[2] == "not-installed" || s[2] == "config-files" || s[2] == "half-installed" {
			continue
		}
		p := Package{Name: fields.Get("Package"), Version: fields.Get("Version"), Architecture: fields.Get("Architecture"), kind: packaging.Deb}
		p.fileVersion = p.Version[strings.Index(p.Version, ":")+1:] // names of Debian's files have no epoch
		p.source, _, _ = strings.Cut(fields.Get("Source"), " ")     // a version may follow
		found = append(found, p)
	}
}

// readPacman reads the local database of pacman: a directory for each package.
func readPacman(dir string) ([]Package, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var found []Package
	for _, e := range entries {
		if !e.IsDir() {
			continue // ALPM_DB_VERSION, the only entry that is no package
		}
		file := filepath.Join(dir, e.Name(), "desc")
		desc, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) { // not wrapped, or Read would assume that there is no database
			return nil, fmt.Errorf("%s is missing", file)
		}
		if err != nil {
			return nil, err
		}
		p := parsePacmanDesc(desc)
		if p.Name == "" || p.Version == "" {
			return nil, fmt.Errorf("%s has no name or no version", file)
		}
		p.record = e.Name()
		found = append(found, p)
	}
	return found, nil
}

// parsePacmanDesc parses the desc file of an installed package. A field is a line with its
// name, such as %NAME%, followed by its value and an empty line.
func parsePacmanDesc(desc []byte) Package {
	p := Package{kind: packaging.Pacman}
	fields := map[string]*string{"%NAME%": &p.Name, "%VERSION%": &p.Version, "%ARCH%": &p.Architecture, "%BASE%": &p.source}
	var value *string
	for line := range bytes.Lines(desc) {
		text := string(bytes.TrimSpace(line))
		if value != nil {
			*value = text
		}
		value = fields[text]
	}
	p.fileVersion = p.Version
	return p
}
