package policy

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// TagKey is a public key that may sign Git tags. Exactly one field is set.
//
// Policy validation checks only the size of a key and the encoding of an SSH key, so that a
// policy's validity does not depend on the algorithms that a reader supports. If a
// rebuilder cannot parse a key, it accepts no tag signed with that key.
type TagKey struct {
	OpenPGP []byte `json:"openpgp,omitzero"` // one binary certificate, at most [MaxTagKey] bytes
	SSH     string `json:"ssh,omitzero"`     // type, one space and base64, as in a .pub file without its comment
}

// Equal reports whether k and other have the same bytes. A renewed OpenPGP key is not equal
// to its earlier version, although it has the same fingerprint.
func (k TagKey) Equal(other TagKey) bool {
	return k.SSH == other.SSH && bytes.Equal(k.OpenPGP, other.OpenPGP)
}

// Fingerprint returns the fingerprint as gpg or ssh-keygen -l prints it, or "" if the key
// cannot be read. If OpenPGP holds several certificates, their fingerprints are joined with
// "+".
func (k TagKey) Fingerprint() string {
	if k.SSH != "" {
		blob, ok := sshBlob(k.SSH)
		if !ok {
			return ""
		}
		sum := sha256.Sum256(blob)
		return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
	}
	// The result names every certificate, so that a second certificate cannot hide behind the first.
	all, err := openpgp.Fingerprints(k.OpenPGP)
	if err != nil {
		return ""
	}
	return strings.Join(all, "+")
}

// String describes the key for people: its kind, its fingerprint, and its user ids or its
// type. The text has no control characters.
func (k TagKey) String() string {
	if k.SSH != "" {
		kind, _, _ := strings.Cut(k.SSH, " ")
		return fmt.Sprintf("SSH key %s (%s)", k.Fingerprint(), attest.CleanReason(kind))
	}
	ids, err := openpgp.UserIDs(k.OpenPGP)
	if err != nil || len(ids) == 0 {
		return "unreadable OpenPGP key with SHA-256 " + attest.SHA256(k.OpenPGP).String()
	}
	for i, id := range ids {
		ids[i] = fmt.Sprintf("%q", clip(id))
	}
	return fmt.Sprintf("OpenPGP key %s (%s)", k.Fingerprint(), attest.CleanReason(strings.Join(ids, ", ")))
}

func (k TagKey) check() error {
	if (k.OpenPGP == nil) == (k.SSH == "") {
		return malformed("expected either openpgp or ssh")
	}
	if k.SSH == "" {
		n := len(k.OpenPGP)
		if n < 1 || n > MaxTagKey {
			return malformed("OpenPGP key of %d bytes, 1 to %d allowed; export it with gpg --export-options export-minimal", n, MaxTagKey)
		}
		return nil
	}
	if len(k.SSH) > maxSSHKey {
		return malformed("SSH key of %d bytes, at most %d allowed", len(k.SSH), maxSSHKey)
	}
	if _, ok := sshBlob(k.SSH); !ok {
		return malformed("SSH key %q: expected its type, one space and base64, without a comment", clip(k.SSH))
	}
	return nil
}

// sshBlob decodes an SSH public key of the form "TYPE BASE64". ok is false unless the
// base64 is canonical and the decoded bytes begin with the same type (RFC 4253, section
// 6.6).
func sshBlob(key string) (blob []byte, ok bool) {
	kind, text, _ := strings.Cut(key, " ")
	blob, err := base64.StdEncoding.DecodeString(text)
	if err != nil || checkWord(kind) != nil || base64.StdEncoding.EncodeToString(blob) != text {
		return nil, false
	}
	head := append(binary.BigEndian.AppendUint32(nil, uint32(len(kind))), kind...)
	return blob, bytes.HasPrefix(blob, head)
}
