package apt

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
)

// aptKeyFile is the name of the file into which apt-key puts the keys of all vendors. Many users have copied
// that file to trusted.gpg.d.
const aptKeyFile = "trusted.gpg"

// keyringReader finds the OpenPGP keys that apt accepts for its sources. It caches the
// keyring files.
//
// Its results group the keys by owner, because package installcheck attributes a whole
// [installcheck.Keyring] to a repository if it contains one of the repository's keys. A
// keyring is Chosen if the source's Signed-By option selects it.
type keyringReader struct {
	*config

	files map[string]keyringFile // by path
}

type keyringFile struct {
	certificates []pgpissuer.Certificate
	err          error
}

// keyringsOf returns the keyrings that apt accepts for entries. complete is false if an
// entry or a keyring could not be read.
func (r *keyringReader) keyringsOf(entries []sourcesEntry) (all []installcheck.Keyring, complete bool) {
	complete = true
	for _, entry := range entries {
		keyrings, err := r.readEntry(entry)
		all = append(all, keyrings...)
		complete = complete && err == nil
	}
	return all, complete
}

// readEntry returns the keyrings of one entry. After an error, it still returns the keyrings that it could read.
func (r *keyringReader) readEntry(entry sourcesEntry) ([]installcheck.Keyring, error) {
	signedBy, err := readSignedBy(r.absolute(entry.file), entry.number)
	if err != nil {
		return nil, err
	}
	if signedBy.embedded != "" {
		certificates, err := pgpissuer.Certificates([]byte(signedBy.embedded))
		return []installcheck.Keyring{{Certificates: certificates, Chosen: true}}, err
	}
	paths := signedBy.paths
	var failures error
	if len(paths) == 0 {
		paths, failures = r.pathsForAllSources()
	}
	var keyrings []installcheck.Keyring
	for _, path := range paths {
		file := r.readFile(path)
		failures = errors.Join(failures, file.err)
		keyrings = append(keyrings, groupByOwner(path, file.certificates, signedBy)...)
	}
	return keyrings, failures
}

// pathsForAllSources returns the files that apt uses for a source without Signed-By.
func (r *keyringReader) pathsForAllSources() ([]string, error) {
	var paths []string
	if r.trustedFile != "" {
		paths = append(paths, r.trustedFile)
	}
	files, err := os.ReadDir(r.trustedDir)
	for _, file := range files {
		if slices.Contains([]string{".gpg", ".asc"}, filepath.Ext(file.Name())) {
			paths = append(paths, filepath.Join(r.trustedDir, file.Name()))
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return paths, nil
	}
	return paths, err
}

// readFile reads a keyring. Like apt, it takes a missing file for an empty keyring.
func (r *keyringReader) readFile(path string) keyringFile {
	file, known := r.files[path]
	if known {
		return file
	}
	file.certificates, file.err = installcheck.ReadCertificates(path)
	if errors.Is(file.err, fs.ErrNotExist) {
		file.err = nil
	}
	r.files[path] = file
	return file
}

// groupByOwner turns the certificates of the file at path into keyrings. A file usually has
// one owner, and becomes one keyring. In apt-key's file, each certificate becomes its own
// keyring. The same holds if Signed-By lists fingerprints, and then only the listed
// certificates are returned.
func groupByOwner(path string, certificates []pgpissuer.Certificate, signedBy signedBy) []installcheck.Keyring {
	hasFingerprints := len(signedBy.keys) > 0
	// The usual case: the whole file has one owner.
	if !hasFingerprints && filepath.Base(path) != aptKeyFile {
		return []installcheck.Keyring{{Certificates: certificates, Chosen: len(signedBy.paths) > 0}}
	}
	isNamed := func(id pgpissuer.KeyID) bool { return slices.Contains(signedBy.keys, id) }
	var keyrings []installcheck.Keyring
	for _, c := range certificates {
		if !hasFingerprints || slices.ContainsFunc(c, isNamed) {
			keyrings = append(keyrings, installcheck.Keyring{Certificates: []pgpissuer.Certificate{c}, Chosen: hasFingerprints})
		}
	}
	return keyrings
}
