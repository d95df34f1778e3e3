// Package sealed keeps a secret in a file that only several people together can open.
//
// [Seal] encrypts content with a new key and splits the key into shares, one for each holder. The
// file contains every share, encrypted to its holder. Holders get theirs with [File.DecryptShare],
// and [File.Open] takes enough of them. docs/spec/sealed-file.md defines the format.
//
// Keys, shares and content are overwritten after use. That is a precaution and no guarantee: Go and
// the libraries make copies, which last until the process ends. So a process that has handled them
// writes no core dump.
package sealed

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/cloudflare/circl/group"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// workFactor is the binary logarithm of scrypt's cost. It can be low, because the passphrase is a
// random key.
const workFactor = 10

// Opened is a sealed file with its content and its key. Changes stay in memory until [Opened.Save].
type Opened struct {
	File    *File
	Content []byte

	key    group.Scalar
	stored *File // the version that Save expects to replace; nil for a new file
}

// Seal creates a sealed file in memory for the group g, with a copy of content, which may
// have at most [MaxContent] bytes. label is one line that describes the content. It is not
// encrypted.
func Seal(label string, content []byte, g Group) (*Opened, error) {
	if err := checkLabel(label); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	id := make([]byte, idSize)
	rand.Read(id)
	o := &Opened{File: &File{ID: hex.EncodeToString(id), Label: label}}
	if err := o.Reseal(content, g); err != nil {
		return nil, err
	}
	return o, nil
}

// Reseal seals content with a new key for g, as the file's next generation. Earlier shares
// do not open the result, but they still open earlier copies of the file.
//
// To keep existing holders, take them from o.File, never from another read of the file:
// only o.File is authenticated. Whoever could change the holders' public keys would receive
// the new shares, and could choose which age plugins run.
func (o *Opened) Reseal(content []byte, g Group) error {
	if err := g.Check(); err != nil {
		return err
	}
	if err := forbidCoreDumps(); err != nil {
		return err
	}
	key := field.RandomNonZeroScalar(rand.Reader)
	f := &File{ID: o.File.ID, Generation: o.File.Generation + 1, Label: o.File.Label, Group: g}
	if err := f.split(key); err != nil {
		return err
	}
	return o.set(f, key, content)
}

// Update replaces the content. The key and the shares stay the same.
func (o *Opened) Update(content []byte) error { return o.set(o.File, o.key.Copy(), content) }

// set encrypts content with key, and makes the result o's new version of file. It changes o
// only if that succeeds, and then overwrites o's previous key and content. So key must not
// be o.key itself.
func (o *Opened) set(file *File, key group.Scalar, content []byte) error {
	if len(content) > MaxContent {
		return failure.Usagef("sealing %d bytes: the limit is %d", len(content), MaxContent)
	}
	f := *file
	passphrase, err := f.passphrase(key)
	if err != nil {
		return err
	}
	recipient, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		return fmt.Errorf("encrypting the content: %w", err)
	}
	recipient.SetWorkFactor(workFactor)
	if f.content, err = encrypt(content, recipient); err != nil {
		return fmt.Errorf("encrypting the content: %w", err)
	}
	content = bytes.Clone(content) // it may be o.Content
	o.Close()
	o.File = &f
	o.Content = content
	o.key = key
	return nil
}

// Close overwrites the key and the content. File stays usable.
func (o *Opened) Close() {
	clear(o.Content)
	if o.key != nil {
		o.key.SetUint64(0)
	}
	o.Content = nil
	o.key = nil
}

// openWith decrypts the content with the values of enough verified shares.
func (f *File) openWith(values map[int][]byte) (*Opened, error) {
	key, err := f.combine(values)
	if err != nil {
		return nil, fmt.Errorf("combining the shares: %w", err)
	}
	o := &Opened{File: f, key: key, stored: f}
	if o.Content, err = f.decryptContent(key); err != nil {
		o.Close()
		return nil, failure.Advise(fmt.Errorf("the shares are right, but the content was changed by someone without them: %w", err),
			"use another copy of the sealed file")
	}
	return o, nil
}

func (f *File) decryptContent(key group.Scalar) ([]byte, error) {
	passphrase, err := f.passphrase(key)
	if err != nil {
		return nil, err
	}
	identity, err := age.NewScryptIdentity(passphrase)
	if err != nil {
		return nil, err
	}
	identity.SetMaxWorkFactor(workFactor)
	return decrypt(f.content, identity)
}

// passphrase derives the age passphrase of the content from key and the header. The content
// uses a passphrase instead of a public key, because then encrypting also needs the secret.
// So nobody can change the content or the holders without key.
func (f *File) passphrase(key group.Scalar) (string, error) {
	secret, err := key.MarshalBinary()
	if err != nil {
		return "", fmt.Errorf("encoding the key: %w", err)
	}
	defer clear(secret)
	mac := hmac.New(sha256.New, secret)
	mac.Write(f.header())
	return hex.EncodeToString(mac.Sum(nil)), nil
}

// encrypt returns an armored age file.
func encrypt(plain []byte, to ...age.Recipient) ([]byte, error) {
	var out bytes.Buffer
	armored := armor.NewWriter(&out)
	w, err := age.Encrypt(armored, to...)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(plain); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	if err := armored.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// decrypt returns the plaintext of an armored age file. After an error it returns no
// partial plaintext.
func decrypt(armored []byte, with ...age.Identity) ([]byte, error) {
	r, err := age.Decrypt(armor.NewReader(bytes.NewReader(armored)), with...)
	if err != nil {
		return nil, err
	}
	// A buffer that had to grow would leave copies behind.
	plain := bytes.NewBuffer(make([]byte, 0, len(armored)+bytes.MinRead))
	if _, err := io.Copy(plain, r); err != nil {
		clear(plain.Bytes())
		return nil, err
	}
	return plain.Bytes(), nil
}

// forbidCoreDumps keeps the memory of this process out of core dumps, and away from the
// user's other processes. A core size limit would not suffice, because Linux ignores it if
// dumps are piped to a program.
func forbidCoreDumps() error {
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("turning off core dumps: %w", err)
	}
	return nil
}
