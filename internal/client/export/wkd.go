package export

import (
	"crypto/sha1" //nolint:gosec // G505: the Web Key Directory names its files by SHA-1
	"encoding/base32"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var zBase32 = base32.NewEncoding("ybndrfg8ejkmcpqxot1uwisza345h769").WithPadding(base32.NoPadding)

// mailbox matches the address in a user id, as "Name <local@domain>" or alone. The domain becomes
// the name of a directory, so it must be a host name.
var mailbox = regexp.MustCompile(`(?:^|<)([^\s<>@]+)@((?:[A-Za-z0-9][A-Za-z0-9-]*\.)*[A-Za-z0-9][A-Za-z0-9-]*)(?:>|$)`)

// addWebKeyDirectory adds a Web Key Directory, in which OpenPGP clients look up keys by
// e-mail address. It lists the certificates under the addresses in their user ids, in the
// layout of gpg-wks-client (draft-koch-openpgp-webkey-service). It includes retired
// certificates, so that clients still get their revocations.
func (k *keys) addWebKeyDirectory(to *collection) {
	var domains []string
	files := map[string][]string{} // fingerprints by path
	for _, c := range k.certificates.of(k.history.fingerprints()) {
		for _, id := range c.Certificate().UserIDs() {
			address := mailbox.FindStringSubmatch(id)
			if address == nil {
				continue
			}
			domain := "openpgpkey/" + strings.ToLower(address[2])
			domains = appendOnce(domains, domain)
			path := domain + "/hu/" + hashOfLocalPart(address[1])
			files[path] = appendOnce(files[path], c.Certificate().Fingerprint())
		}
	}
	for _, domain := range domains {
		// The protocol requires a policy file, which may be empty.
		to.add(domain+"/policy", nil)
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		to.add(path, k.keyringWithUnnamed(files[path]).binary())
	}
}

// hashOfLocalPart returns the file name for the part of an address before the @. The
// protocol prescribes SHA-1 and z-base-32; security does not depend on the hash.
func hashOfLocalPart(local string) string {
	lower := strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' { // other letters stay as they are
			return r - 'A' + 'a'
		}
		return r
	}, local)
	sum := sha1.Sum([]byte(lower)) //nolint:gosec // G401: the same
	return zBase32.EncodeToString(sum[:])
}
