package apt

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// keyrings holds the certificates of archives by fingerprint, in binary form.
type keyrings map[string][]byte

// readKeyrings finds the certificates of all archives.
func readKeyrings(c archive.Config) (keyrings, error) {
	data, err := c.ReadKeyring()
	if err != nil {
		return nil, fmt.Errorf("reading keyring: %w", err)
	}
	// Reject a keyring that cannot be parsed only if the user has named its file.
	if _, err := openpgp.Fingerprints(data); err != nil && c.Keyring != "" {
		return nil, fmt.Errorf("%s: %w", c.Keyring, err)
	}
	found := keyrings{}
	for _, a := range c.Archives {
		for _, fingerprint := range slices.Concat(a.Keys, a.SnapshotKeys) {
			if found[fingerprint] == nil {
				found[fingerprint] = archive.Certificates(data, fingerprint)
			}
		}
	}
	return found, nil
}

// of returns the concatenated certificates of the keys that may have signed indexes,
// without duplicates.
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
