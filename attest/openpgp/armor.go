package openpgp

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
)

// Armor block types (RFC 9580 §6.2).
const (
	blockSignature   = "PGP SIGNATURE"
	blockCertificate = "PGP PUBLIC KEY BLOCK"
	blockPrivate     = "PGP PRIVATE KEY BLOCK"
)

// maxArmored returns the size limit for n bytes in armor, OpenPGP's text encoding. It
// leaves room for base64, line ends, the BEGIN and END lines, and some comments.
func maxArmored(n int) int { return 2*n + 1024 }

// Armor returns the armored form of a binary signature: no headers, lines of 64
// characters, checksum, final newline.
func Armor(signature []byte) []byte { return encodeArmor(blockSignature, signature) }

// Dearmor returns the binary signature in an armored one. It accepts only the form that
// [Armor] writes. It does not check the signature itself; [ParseSignature] does.
func Dearmor(data []byte) ([]byte, error) {
	signature, err := decodeArmor(blockSignature, data, MaxSignature)
	if err != nil {
		return nil, fmt.Errorf("removing armor from OpenPGP signature: %w", err)
	}
	if !bytes.Equal(Armor(signature), data) {
		return nil, fmt.Errorf("removing armor from OpenPGP signature: %w", malformed("not in the form that this package writes"))
	}
	return signature, nil
}

func encodeArmor(block string, data []byte) []byte {
	var out bytes.Buffer
	// The arguments select no headers, and a checksum.
	w, err := armor.EncodeWithChecksumOption(&out, block, nil, true)
	if err == nil {
		_, err = w.Write(data)
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		panic("openpgp: writing armor to memory: " + err.Error())
	}
	out.WriteByte('\n')
	return out.Bytes()
}

// decodeArmor decodes one armored block of the type block. It allows only white space
// before and after it, whereas the decoder of go-crypto alone would skip any other text
// there.
//
// It returns at most limit+1 bytes, so a result that is longer than limit may be truncated,
// and the caller should refuse it.
func decodeArmor(block string, data []byte, limit int) ([]byte, error) {
	if len(data) > maxArmored(limit) {
		return nil, malformed("%d bytes, at most %d allowed", len(data), maxArmored(limit))
	}
	text := strings.TrimSpace(string(data))
	if block != blockPrivate && strings.HasPrefix(text, armorLine("BEGIN", blockPrivate)) {
		return nil, errSecretKey
	}
	inner, begun := strings.CutPrefix(text, armorLine("BEGIN", block))
	inner, ended := strings.CutSuffix(inner, armorLine("END", block))
	if !begun || !ended || strings.Contains(inner, "-----") {
		return nil, malformed("not exactly one armored block %q", block)
	}
	decoded, err := armor.Decode(strings.NewReader(text))
	if err != nil {
		return nil, malformed("armor: %w", err)
	}
	out, err := io.ReadAll(io.LimitReader(decoded.Body, int64(limit)+1))
	if err != nil {
		return nil, malformed("armor: %w", err)
	}
	return out, nil
}

func armorLine(edge, block string) string { return "-----" + edge + " " + block + "-----" }
