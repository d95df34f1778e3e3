package sealed

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// EncryptedShare returns the share of holder (their part of the file's key) as an armored
// age file. Its content is unauthenticated until it is decrypted and passes
// [File.CheckShare].
func (f *File) EncryptedShare(holder string) ([]byte, error) {
	if _, err := f.Holder(holder); err != nil {
		return nil, err
	}
	return f.shares[slices.Index(f.Names(), holder)], nil
}

// DecryptShare returns the name of the holder who has key, and that holder's share as a
// line of text. The caller should overwrite the line after use.
//
// It verifies that the share was made for this file's header. So an attacker cannot get a
// holder to decrypt the share of another file by copying it into this one.
func (f *File) DecryptShare(key *PrivateKey) (holder string, line []byte, err error) {
	i := slices.IndexFunc(f.Holders, key.belongsTo)
	if i < 0 {
		return "", nil, failure.Advise(failure.Newf(failure.Denied, "no holder of %q has the key %s", f.Label, DescribeKey(key.public[0])),
			"reprosign share list shows the holders and their keys; if yours should be there, compare the fingerprint")
	}
	holder = f.Holders[i].Name
	line, err = decrypt(f.shares[i], key.identities...)
	if err == nil {
		err = f.checkShareOf(holder, line)
	}
	if err != nil {
		clear(line)
		return "", nil, failure.Advise(fmt.Errorf("the sealed file has no usable share for %s: %w", holder, err),
			"this copy is damaged or was changed; tell the other holders, and use another copy")
	}
	return holder, line, nil
}

// CheckShare verifies the single share in the file at path, and returns the name of its
// holder. path has the same syntax as [Shares].Files.
func (f *File) CheckShare(path string) (holder string, err error) {
	if err := forbidCoreDumps(); err != nil {
		return "", err
	}
	c := newCollection(f)
	defer c.wipe()
	c.read(path)
	if len(c.bad) > 0 {
		return "", failure.New(failure.Denied, errors.Join(c.bad...))
	}
	if len(c.good) != 1 {
		return "", failure.Usagef("%s has %d shares; check one at a time", path, len(c.good))
	}
	return f.Holders[slices.Collect(maps.Keys(c.good))[0]].Name, nil
}

// checkShareOf returns an error unless the text is the holder's share.
func (f *File) checkShareOf(holder string, text []byte) error {
	index, value, err := f.verify(bytes.TrimSpace(text))
	if err != nil {
		return err
	}
	clear(value)
	if name := f.Holders[index].Name; name != holder {
		return fmt.Errorf("it is the share of %s", name)
	}
	return nil
}
