package export

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// BringsRevocation reports whether the page in site, which is a copy of a web server's directory,
// still offers a key that the export of p has revoked, or accepts a key that the policy of p
// declares stolen. If site has no readable page, every revocation and theft counts.
func (p *Page) BringsRevocation(site string) bool {
	names, _ := listPageFiles(site)
	served, err := readServedPage(site, names)
	if err != nil || served.newest == nil {
		return len(p.revoked) > 0 || len(p.newest.Stolen) > 0
	}
	offered, _ := listKeys(served.files)
	if _, found := firstInBoth(offered, p.revoked); found {
		return true
	}
	return slices.ContainsFunc(p.newest.Stolen, func(s policy.Stolen) bool {
		_, isKnown := served.newest.StolenAt(s.Key, s.Since)
		return !isKnown
	})
}

// readRevoked returns the fingerprints of the revoked keys of the export in dir.
func readRevoked(dir string, m manifest) ([]string, error) {
	var keyrings []File
	for _, name := range append([]string{ownRPMKeysFile}, m.Files...) {
		isKeyring := name == ownRPMKeysFile || strings.HasPrefix(name, primaryDir)
		if !isKeyring || !filepath.IsLocal(name) {
			continue
		}
		data, err := userfile.ReadDecoded(filepath.Join(dir, name), openpgp.MaxKeyring)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		keyrings = append(keyrings, File{name, data})
	}
	_, revoked := listKeys(keyrings)
	return revoked, nil
}

// listKeys returns the fingerprints of the primary keys and subkeys in those of files that are
// keyrings. It does not verify the revocations.
func listKeys(files []File) (valid, revoked []string) {
	for _, f := range files {
		certificates, _ := openpgp.SplitKeyring(f.Data)
		for _, c := range certificates {
			listed := openpgp.ListKeys(c)
			for _, key := range listed {
				if key.Revoked || listed[0].Revoked {
					revoked = append(revoked, key.Fingerprint)
				} else {
					valid = append(valid, key.Fingerprint)
				}
			}
		}
	}
	return valid, revoked
}

// firstInBoth returns the first string of a that b has too.
func firstInBoth(a, b []string) (string, bool) {
	for _, s := range a {
		if slices.Contains(b, s) {
			return s, true
		}
	}
	return "", false
}
