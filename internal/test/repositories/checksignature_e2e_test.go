//go:build e2e

package repositories_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"math/big"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// repositoryKey is the OpenPGP key that signs the indexes of a repository.
type repositoryKey struct {
	*openpgp.Certificate

	private ed25519.PrivateKey
	file    string // with the armored certificate
}

// indexKey returns the key that the policy names for the index.
func (l *repoFixture) indexKey() repositoryKey {
	return repositoryKey{l.IndexCertificate, l.IndexDevice.Private, l.in("certificate.asc")}
}

// newKey returns a key that the policy does not name.
func (l *repoFixture) newKey(name string) repositoryKey {
	k := repositoryKey{private: evidencetest.Ed25519("openpgp " + name), file: l.in(name + ".asc")}
	created := time.Now().Add(-time.Hour).Truncate(time.Second)
	request := openpgp.NewCertificate{UserID: name + " <" + name + "@example.org>", Created: created, Lifetime: 1000 * time.Hour}
	k.Certificate = testkit.Must(openpgp.Certify(request, k.private))
	l.Write(l.t, name+".asc", string(k.Armor()))
	return k
}

// signatureStyle is a way to sign that package managers accept, and that reprosign never uses.
type signatureStyle struct {
	onlyKeyID     bool // the signature names its key only by an ID that it does not cover
	afterStranger bool // the signature of an unknown key comes first
	onlyDetached  bool // apt gets Release.gpg, and no InRelease
}

// asGPG is the style in which gpg signs by default.
var asGPG = signatureStyle{}

// signByHand serves an index with signatures, but without evidence.
func (x *thief) signByHand(index []byte, style signatureStyle) {
	name := x.indexPath()
	x.www.Write(x.t, name, string(index))
	detached := x.signatures(binarySignature, index, style)
	if x.tool.format == policy.IndexPacman {
		x.www.Write(x.t, name+".sig", string(detached))
		return
	}
	x.www.Write(x.t, name+".gpg", string(openpgp.Armor(detached)))
	inRelease := path.Join(path.Dir(name), "InRelease")
	if style.onlyDetached {
		testkit.Check(x.t, os.RemoveAll(filepath.Join(x.www.Dir, inRelease)))
		return
	}
	x.www.Write(x.t, inRelease, x.clearSign(string(index), style))
}

// clearSign signs a text whose lines neither begin with a hyphen nor end in a blank.
func (x *thief) clearSign(text string, style signatureStyle) string {
	signed := strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\r\n")
	armored := openpgp.Armor(x.signatures(textSignature, []byte(signed), style))
	return "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n" + text + string(armored)
}

func (x *thief) signatures(kind byte, data []byte, style signatureStyle) []byte {
	own := x.source.key.sign(kind, data, style)
	if style.afterStranger {
		return append(x.strangerKey.sign(kind, data, asGPG), own...)
	}
	return own
}

// RFC 9580 defines these numbers.
const (
	binarySignature = 0
	textSignature   = 1

	signaturePacket = 0x88 // in the old format, with one byte for the length
	version4        = 4
	algorithmEdDSA  = 22
	algorithmSHA256 = 8

	subpacketCreated     = 2
	subpacketKeyID       = 16
	subpacketFingerprint = 33
)

// sign returns a signature packet. Unlike gpg, it needs no agent and can leave out the fingerprint.
func (k repositoryKey) sign(kind byte, data []byte, style signatureStyle) []byte {
	fingerprint := testkit.Must(hex.DecodeString(k.Fingerprint()))
	covered := subpacket(subpacketCreated, binary.BigEndian.AppendUint32(nil, uint32(time.Now().Unix())))
	if !style.onlyKeyID {
		covered = append(covered, subpacket(subpacketFingerprint, append([]byte{version4}, fingerprint...))...)
	}
	uncovered := subpacket(subpacketKeyID, fingerprint[len(fingerprint)-8:])

	head := append([]byte{version4, kind, algorithmEdDSA, algorithmSHA256}, withLength(len(covered), covered)...)
	trailer := binary.BigEndian.AppendUint32([]byte{version4, 0xff}, uint32(len(head)))
	digest := sha256.Sum256(slices.Concat(data, head, trailer))
	r, s := splitInHalves(ed25519.Sign(k.private, digest[:]))

	body := slices.Concat(head, withLength(len(uncovered), uncovered), digest[:2], integer(r), integer(s))
	return append([]byte{signaturePacket, byte(len(body))}, body...)
}

func subpacket(kind byte, body []byte) []byte {
	return append([]byte{byte(len(body) + 1), kind}, body...)
}

func splitInHalves(b []byte) (first, second []byte) { return b[:len(b)/2], b[len(b)/2:] }

func withLength(length int, body []byte) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(length)), body...)
}

// integer encodes number as an OpenPGP multiprecision integer: its length in bits, followed
// by its bytes.
func integer(number []byte) []byte {
	n := new(big.Int).SetBytes(number)
	return withLength(n.BitLen(), n.Bytes())
}
