package main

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
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
)

// Where package managers keep what is installed, below the root of a system.
const (
	dpkgStatus  = "var/lib/dpkg/status"
	pacmanLocal = "var/lib/pacman/local"
)

// readInstalled lists the installed packages of a system, or those in a status file.
func readInstalled(root, status string) ([]installedPackage, error) {
	if status != "" {
		found, err := readDpkg(status)
		if err == nil && len(found) == 0 {
			err = failure.Usagef("%s has no installed package; is it the status file of dpkg?", status)
		}
		return found, err
	}
	// A machine of one distribution can have the package manager of the other.
	found, err := readDpkg(filepath.Join(root, dpkgStatus))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	more, err := readPacman(filepath.Join(root, pacmanLocal))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if found = append(found, more...); len(found) == 0 {
		return nil, failure.Usagef("no installed packages in %s: neither %s nor %s has any; --root names another system", root, dpkgStatus, pacmanLocal)
	}
	return found, nil
}

// readDpkg reads the status file of dpkg, which also has packages that were removed.
func readDpkg(file string) ([]installedPackage, error) {
	f, err := config.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var found []installedPackage
	for paragraphs := deb822.NewReader(f); ; {
		p, err := paragraphs.Next()
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err != nil {
			return nil, fmt.Errorf("reading the installed packages: %s: %w", file, err)
		}
		switch words := strings.Fields(p.Get("Status")); {
		case len(words) != 3, words[2] == "not-installed", words[2] == "config-files", words[2] == "half-installed":
		default:
			found = append(found, installedPackage{Name: p.Get("Package"), Version: p.Get("Version"), Architecture: p.Get("Architecture"), kind: packaging.Deb})
		}
	}
}

// readPacman reads the local database of pacman: a directory for each package.
func readPacman(dir string) ([]installedPackage, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("reading the installed packages: %w", err)
	}
	var found []installedPackage
	for _, e := range entries {
		if !e.IsDir() {
			continue // the version of the database
		}
		desc, err := os.ReadFile(filepath.Join(dir, e.Name(), "desc"))
		if err != nil {
			return nil, fmt.Errorf("reading the installed packages: %w", err)
		}
		p := installedPackage{kind: packaging.Pacman}
		fields := map[string]*string{"%NAME%": &p.Name, "%VERSION%": &p.Version, "%ARCH%": &p.Architecture}
		// A field is its name, its value and an empty line.
		var value *string
		for line := range bytes.Lines(desc) {
			text := string(bytes.TrimSpace(line))
			if value != nil {
				*value = text
			}
			value = fields[text]
		}
		if p.Name == "" || p.Version == "" {
			return nil, fmt.Errorf("reading the installed packages: %s has no name or no version", filepath.Join(dir, e.Name(), "desc"))
		}
		found = append(found, p)
	}
	return found, nil
}
