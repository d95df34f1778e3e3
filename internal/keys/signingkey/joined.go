package signingkey

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// JoinedEnding is the suffix of the file that holds a primary key with all its subkeys. The
// file's name is the fingerprint of the primary key followed by this suffix.
const JoinedEnding = ".all.asc"

// KeepSubkeys looks in keyrings for the other subkeys of c's primary key, and stores them
// in a [JoinedEnding] file beside c.File. Users need them to verify what these subkeys have
// signed. Valid subkeys that the file already has stay in it. KeepSubkeys returns the path
// of the file if it writes it, and otherwise "".
//
// They cannot go into c.File itself, because people give that file to apt, or let the
// policy accept it for Git tags, and every subkey in it is then trusted.
func (c Certificate) KeepSubkeys(keyrings ...[]byte) (changed string, err error) {
	file := filepath.Join(filepath.Dir(c.File), c.primaryFingerprint()+JoinedEnding)
	existing, err := userfile.ReadDecoded(file, openpgp.MaxPublishedFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("reading the other subkeys: %w", err)
	}
	if err == nil {
		merged, err := c.Merge(existing)
		if err != nil {
			return "", fmt.Errorf("%s: %w; replace it by primary-keys/%s.asc of reprosign trust export", file, err, c.primaryFingerprint())
		}
		c.Published = merged
	}
	// Join returns one result for each primary key, so here exactly one.
	joined := openpgp.Join(c.Published)[0]
	joined.AddSubkeys(existing)
	for _, keyring := range keyrings {
		joined.AddSubkeys(keyring)
	}
	// Write nothing if there are no other subkeys, or if the file is up to date.
	if len(joined.Binary()) == len(c.Binary()) || bytes.Equal(joined.Armor(), existing) {
		return "", nil
	}
	return file, write(durable.File{Path: file, Data: joined.Armor(), Mode: public})
}
