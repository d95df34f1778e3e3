package apt

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// hostKeyrings are where Debian keeps the certificates of archives.
var hostKeyrings = []string{"/usr/share/keyrings/*.gpg", "/etc/apt/keyrings/*", "/etc/apt/trusted.gpg.d/*"}

// keyrings holds the certificates of archives by fingerprint, in binary form.
type keyrings map[string][]byte

// readKeyrings finds the certificates of all archives in a file, or on this machine.
func readKeyrings(file string, archives []policy.Archive) (keyrings, error) {
	files := []string{file}
	if file == "" {
		files = nil
		for _, pattern := range hostKeyrings {
			found, err := filepath.Glob(pattern)
			if err != nil {
				return nil, err
			}
			files = append(files, found...)
		}
	}
	found := keyrings{}
	for _, a := range archives {
		for _, fingerprint := range slices.Concat(a.Keys, a.SnapshotKeys) {
			found[fingerprint] = nil
		}
	}
	for _, name := range files {
		data, err := readKeyring(name)
		if err != nil && file == "" {
			continue // one of many, which apt would pass over too
		}
		if err != nil {
			return nil, fmt.Errorf("reading keyring: %w", err)
		}
		for fingerprint := range found {
			var certificate bytes.Buffer
			k, err := openpgp.ReadKeyring(data, []string{fingerprint})
			if err == nil {
				err = k.Write(&certificate)
			}
			if err != nil && file != "" && !errors.Is(err, openpgp.ErrNotVouched) {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			// Readers merge the copies, so that an old one hides no renewal and no revocation.
			if err == nil && !bytes.Contains(found[fingerprint], certificate.Bytes()) {
				found[fingerprint] = append(found[fingerprint], certificate.Bytes()...)
			}
		}
	}
	return found, nil
}

func readKeyring(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, openpgp.MaxKeyring+1))
}

// of returns the certificates that may have signed indexes, one for each fingerprint.
func (k keyrings) of(indexes ...*index) []byte {
	var all []byte
	var seen []string
	for _, x := range indexes {
		for _, fingerprint := range x.keys() {
			if !slices.Contains(seen, fingerprint) {
				seen = append(seen, fingerprint)
				all = append(all, k[fingerprint]...)
			}
		}
	}
	return all
}
