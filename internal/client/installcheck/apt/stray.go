package apt

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"hash"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// StrayLists implements [installcheck.Store]. It returns the stored package lists of x that
// its Release file does not vouch for, and those that cannot be read. Such a list may be
// forged, and apt would keep using it.
//
// StrayLists only searches the signed text for a list's SHA-256 or SHA-512. It does not
// parse the Release file, because another vendor's file may have a form that only apt
// accepts.
func (*store) StrayLists(x *installcheck.Index) (strays []installcheck.List) {
	release, _ := os.ReadFile(filepath.Join(x.Dir, x.Main)) // an unreadable file vouches for nothing
	if isClearSigned(release) {
		release = signedText(release)
	}
	release = bytes.ToLower(release)
	for _, l := range x.Lists {
		if !hasDigestOfList(release, x, l, sha256.New()) && !hasDigestOfList(release, x, l, sha512.New()) {
			strays = append(strays, l)
		}
	}
	return strays
}

var endOfArmorHeaders = regexp.MustCompile(`\n[ \t\r]*\n`)

// signedText returns an InRelease file without the armor headers and the signatures. A server can add any text
// to those parts.
func signedText(inRelease []byte) []byte {
	message, _, _ := bytes.Cut(inRelease, []byte("\n-----BEGIN PGP SIGNATURE-----"))
	end := endOfArmorHeaders.FindIndex(message)
	if end == nil {
		return nil
	}
	return message[end[1]:]
}

// hasDigestOfList reports whether text, which must be in lower case, contains the
// hexadecimal digest of the uncompressed list l. It returns false if the list cannot be
// read.
func hasDigestOfList(text []byte, x *installcheck.Index, l installcheck.List, digest hash.Hash) bool {
	err := readList(x, l, func(content io.Reader) error {
		_, err := io.Copy(digest, content)
		return err
	})
	return err == nil && bytes.Contains(text, hex.AppendEncode(nil, digest.Sum(nil)))
}
