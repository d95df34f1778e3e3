package signingkey

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// CarriedFile is the name of the keyring with the revoked certificates that were found
// while an installation was restored from a backup. It carries these revocations over,
// because the restored log may lack them. A signer has it in its state directory, and a
// coordinator beside its trusted policy.
const CarriedFile = "lost-revocations.pgp"

// Revocations returns the revocations in a signer's files. It reads the certificate files
// of keys, the [JoinedEnding] files beside them, the certificates in the state directory,
// and [CarriedFile]. Several files may have the same primary key, so a revocation in one
// file can apply to the certificate in another.
//
// An unreadable file is skipped, so that the revocations in the other files still take
// effect.
func Revocations(keys []Key, state State) openpgp.Revocations {
	var files []string
	if state != "" {
		files = append(filesIn(state.path(usedDir), ".asc"), state.path(CarriedFile))
	}
	for _, k := range keys {
		files = append(files, k.File)
		files = append(files, filesIn(filepath.Dir(k.File), JoinedEnding)...)
	}
	slices.Sort(files)
	var all openpgp.Revocations
	for _, file := range slices.Compact(files) {
		if data, err := userfile.ReadDecoded(file, openpgp.MaxPublishedFile); err == nil {
			all.Collect(data)
		}
	}
	return all
}

// Certificates returns one version of each certificate in the files of a signer's keys, and of each
// certificate that the signer has ever used. A file that cannot be read is skipped.
func Certificates(keys []Key, state State) []Certificate {
	var files []string
	if state != "" {
		files = filesIn(state.path(usedDir), ".asc")
	}
	for _, k := range keys {
		files = append(files, k.File)
	}
	var all []Certificate
	for _, file := range files {
		c, err := Read(file)
		if err != nil {
			continue
		}
		if !slices.ContainsFunc(all, func(known Certificate) bool { return known.Fingerprint() == c.Fingerprint() }) {
			all = append(all, c)
		}
	}
	return all
}

// KeepRevocations stores the revocations in found that are about a signer's certificates, so that
// [Revocations] returns them from now on. It replaces no file that [State.Use] writes.
func KeepRevocations(keys []Key, state State, found openpgp.Revocations) error {
	if len(found) == 0 {
		return nil
	}
	known := Revocations(keys, state)
	var errs []error
	for _, c := range Certificates(keys, state) {
		before := c.With(known)
		after := before.With(found)
		// With returns an equal value if it adds nothing.
		if after != before {
			errs = append(errs, state.store(c.Fingerprint()+".revoked.asc", after))
		}
	}
	return errors.Join(errs...)
}

func filesIn(dir, ending string) []string {
	var files []string
	entries, _ := os.ReadDir(dir) // it need not exist
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ending) {
			files = append(files, filepath.Join(dir, e.Name()))
		}
	}
	return files
}

// With returns c extended by the revocations in all that revoke its primary key or its
// signing subkey.
func (c Certificate) With(all openpgp.Revocations) Certificate {
	return Certificate{c.WithRevocations(all), c.File}
}

// Revoked reports whether the primary key or the signing subkey is revoked.
func (c Certificate) Revoked() bool {
	_, revoked := c.Revocation()
	return revoked
}
