package pgpissuer

import (
	"bytes"
	"crypto/sha1" //nolint:gosec // OpenPGP defines the id of a version 4 key by SHA-1
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

// MaxKeyring is the size limit of a keyring, in bytes. The keyring of Arch Linux has 2 MB.
const MaxKeyring = 16 << 20

// These numbers are from RFC 9580.
const (
	primaryKeyPacket = 6
	subkeyPacket     = 14
)

const (
	beginKeys = "-----BEGIN PGP PUBLIC KEY BLOCK-----"
	endKeys   = "-----END PGP PUBLIC KEY BLOCK-----"
)

// Certificate lists the key IDs of one OpenPGP certificate: that of the primary key,
// followed by those of its subkeys.
type Certificate []KeyID

// Certificates returns the certificates in a keyring, which may be binary or armored. It includes expired and
// revoked keys, and keys of algorithms that it does not know.
func Certificates(keyring []byte) ([]Certificate, error) {
	if len(keyring) > MaxKeyring {
		return nil, fmt.Errorf("the keyring has more than %d bytes", MaxKeyring)
	}
	if !bytes.Contains(keyring, []byte(beginKeys)) {
		return certificatesIn(keyring)
	}
	var all []Certificate
	for _, block := range strings.Split(string(keyring), beginKeys)[1:] {
		packets, err := decodeKeyBlock(block)
		if err != nil {
			return nil, err
		}
		certificates, err := certificatesIn(packets)
		if err != nil {
			return nil, err
		}
		all = append(all, certificates...)
	}
	return all, nil
}

// decodeKeyBlock decodes the text that follows the first line of an armored block.
func decodeKeyBlock(block string) ([]byte, error) {
	body, _, _ := strings.Cut(block, endKeys)
	var encoded strings.Builder
	for line := range strings.Lines(body) {
		line = strings.TrimSpace(line)
		isHeader := strings.Contains(line, ":")
		isChecksum := len(line) == len("=ABCD") && line[0] == '='
		if !isHeader && !isChecksum {
			encoded.WriteString(line)
		}
	}
	packets, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded.String(), "="))
	if err != nil {
		return nil, fmt.Errorf("the armor of the keyring is damaged: %w", err)
	}
	return packets, nil
}

// certificatesIn returns the certificates in a binary keyring. Each primary key begins a
// new certificate.
func certificatesIn(keyring []byte) ([]Certificate, error) {
	var all []Certificate
	packets := packet.NewOpaqueReader(bytes.NewReader(keyring))
	for {
		p, err := packets.Next()
		if err == io.EOF { //nolint:errorlint // the reader returns it as it is
			return all, nil
		}
		if err != nil {
			return nil, errors.New("the keyring is not a sequence of OpenPGP packets")
		}
		if p.Tag == primaryKeyPacket {
			all = append(all, nil)
		}
		if len(all) == 0 {
			return nil, errors.New("the keyring does not begin with a public key")
		}
		if p.Tag != primaryKeyPacket && p.Tag != subkeyPacket {
			continue
		}
		id, err := idOfKey(p.Contents)
		if err != nil {
			return nil, err
		}
		last := len(all) - 1
		all[last] = append(all[last], id)
	}
}

// idOfKey derives the id of a key from the body of its packet. go-crypto does that only for the algorithms
// that it can verify.
func idOfKey(body []byte) (KeyID, error) {
	if len(body) == 0 {
		return "", errors.New("a key in the keyring is empty")
	}
	// A fingerprint is the hash of a prefix byte, the body's length, and the body. The
	// version determines the hash, the prefix and the size of the length (RFC 9580, section
	// 5.5.4).
	length := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
	switch version := body[0]; version {
	case 4:
		fingerprint := sha1.Sum(slices.Concat([]byte{0x99}, length[2:], body)) //nolint:gosec // see the import
		return KeyIDOf(fmt.Sprintf("%X", fingerprint)), nil
	case 5, 6:
		prefix := 0x95 + version // 0x9a or 0x9b
		fingerprint := sha256.Sum256(slices.Concat([]byte{prefix}, length, body))
		return KeyID(fmt.Sprintf("%X", fingerprint[:idSize])), nil
	default:
		return "", fmt.Errorf("a key in the keyring has the unknown version %d", version)
	}
}
