// Package keyring guards the keyring packages. [Read] checks the OpenPGP keys in a project's
// directory keyring/, and [CheckRemovals] keeps a key in the policy while customers need it.
//
// When a project is released, the script keyring/build turns them into keyring packages, which
// deliver keys to customers as an ordinary upgrade. Customers then trust these keys, and
// nobody can review a key by reading its armor. The scripts in the directory are left to
// human review.
package keyring

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/source/archive"
)

const (
	// Name is the directory's path in a project.
	Name = "keyring"
	// TrustFile is the path of the exported trust file, which holds the signed policies.
	TrustFile = Name + "/trust.json"
	// OwnKeysFile is the path of the keys with which the vendor has signed rpm packages without reprosign.
	OwnKeysFile = Name + "/rpm-keys.asc"

	archivesFile = Name + "/" + archive.KeyringFile
	rpmKeyPrefix = "RPM-GPG-KEY-"
)

// Limits of a directory. Each file may have [openpgp.MaxKeyring] bytes.
const (
	maxEntries = 256
	maxKeys    = 1024 // primary keys and subkeys; each copy counts
)

// Dir holds the keys of a keyring directory. They are not verified until [Dir.Check] is
// called.
type Dir struct {
	files []file
	own   []certificate // from [OwnKeysFile]
	keys  int           // the number that counts against maxKeys
}

// file is a file whose keys may reach customers. forRPM is true for a key file that dnf and
// zypper import.
type file struct {
	path         string
	forRPM       bool
	certificates []certificate
}

// Read reads the keys in the directory [Name] of project, and in its subdirectories. It
// skips the trust file and the keys of the build's package archives, which no keyring
// package contains.
//
// It returns an error if one of the other files has a secret key or a damaged block of
// keys, if a key file or an apt source has an unexpected format, or if the directory
// exceeds its limits.
func Read(project fs.FS) (*Dir, error) {
	d := new(Dir)
	entries := 0
	err := fs.WalkDir(project, Name, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == Name {
			return err
		}
		entries++
		if entries > maxEntries {
			return fmt.Errorf("%s/ has more than %d entries", Name, maxEntries)
		}
		if entry.IsDir() || name == TrustFile || name == archivesFile {
			return nil
		}
		if err := d.add(project, name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return d, nil
}

// add reads the keys of the file name into d. Key files and apt sources, which it
// recognizes by their names, must have the expected format. Any other file is only searched
// for keys.
func (d *Dir) add(project fs.FS, name string) error {
	data, err := ReadFile(project, name)
	if err != nil {
		return err
	}
	f := file{path: name}
	switch {
	case path.Ext(name) == ".sources":
		f.certificates, err = parseSources(data)
	case path.Ext(name) == ".pgp", name == OwnKeysFile:
		f.certificates, err = parseKeyFile(data)
	case strings.HasPrefix(name, Name+"/"+rpmKeyPrefix):
		f.forRPM = true
		f.certificates, err = parseKeyFile(data)
	default:
		f.certificates, err = searchFile(data)
	}
	if err != nil {
		return err
	}
	for _, c := range f.certificates {
		d.keys += len(c.keys)
	}
	if d.keys > maxKeys {
		return fmt.Errorf("with this file, the directory has more than %d keys", maxKeys)
	}
	if name == OwnKeysFile {
		d.own = f.certificates
	} else {
		d.files = append(d.files, f)
	}
	return nil
}

// ReadFile returns the content of a regular file of at most [openpgp.MaxKeyring] bytes. It follows
// symlinks, as keyring/build does.
func ReadFile(project fs.FS, name string) ([]byte, error) {
	f, err := project.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file")
	}
	if info.Size() > openpgp.MaxKeyring {
		return nil, fmt.Errorf("it has more than %d bytes", openpgp.MaxKeyring)
	}
	return io.ReadAll(f)
}
