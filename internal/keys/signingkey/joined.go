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

// JoinedEnding follows the fingerprint of a primary key in the name of the file with all its subkeys.
const JoinedEnding = ".all.asc"

// KeepSubkeys stores the other subkeys that keyrings have for the certificate's primary key. It
// returns the file if it has changed, and otherwise "". Nothing is removed from that file.
//
// They get a file beside the certificate's. That one must have only the key that signs: people give
// it to apt or make it a tag key, and those accept every subkey in it.
func (c Certificate) KeepSubkeys(keyrings ...[]byte) (changed string, err error) {
	file := filepath.Join(filepath.Dir(c.File), c.primaryFingerprint()+JoinedEnding)
	before, err := userfile.ReadSaved(file, openpgp.MaxPublishedFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("reading the other subkeys: %w", err)
	}
	if err == nil {
		merged, err := c.Merge(before)
		if err != nil {
			return "", fmt.Errorf("%s: %w; replace it by primary-keys/%s.asc of reprosign trust export", file, err, c.primaryFingerprint())
		}
		c.Published = merged
	}
	joined := openpgp.Join(c.Published)[0]
	joined.AddSubkeys(before)
	for _, keyring := range keyrings {
		joined.AddSubkeys(keyring)
	}
	if len(joined.Binary()) == len(c.Binary()) || bytes.Equal(joined.Armor(), before) {
		return "", nil
	}
	return file, write(durable.File{Path: file, Data: joined.Armor(), Mode: public})
}
