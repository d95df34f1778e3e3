package openpgp

import (
	"bytes"
	"encoding/binary"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// MaxExportedKey is the size limit of an exported secret key in bytes, with armor. Such
// files can be long because of signatures by other people.
const MaxExportedKey = 1 << 20

var (
	errPublicKey = malformed("this is a public certificate; the secret key is needed, as gpg --export-secret-keys writes it")
	errTwoKeys   = malformed("several primary keys; export one, by its fingerprint")
)

// exportedPart is one key, user id or picture in the output of gpg --export-secret-keys,
// with the signatures that follow it.
type exportedPart struct {
	certificate []byte         // these packets in their public form
	omittable   bool           // a revoked user id or a picture, which the certificate does not need
	key         *pgp.PublicKey // nil unless the part is a key
	packet      packet         // the key's packet, including its secret
	secret      []byte         // the part of the packet after the public key
}

// splitExported splits an exported secret key into its parts. It omits the signatures for
// which [isSignedByOther] is true. It verifies no signature, because that happens when the
// certificate is parsed.
func splitExported(data []byte) ([]exportedPart, error) {
	var list []exportedPart
	for len(data) > 0 {
		p, rest, err := readPacket(data)
		if err != nil {
			return nil, err
		}
		data = rest
		switch {
		case p.tag == tagPublicKey:
			return nil, errPublicKey
		case p.tag == tagSecretKey && len(list) > 0:
			return nil, errTwoKeys
		case p.tag == tagSecretKey || p.tag == tagSecretSubkey && len(list) > 0: // the primary key, or a subkey after it
			key, err := readExportedKey(p)
			if err != nil {
				return nil, err
			}
			list = append(list, key)
		case len(list) == 0:
			return nil, malformed("packet of type %d before the primary key", p.tag)
		case p.tag != tagSignature: // such as a user id or a picture
			list = append(list, exportedPart{certificate: bytes.Clone(p.raw), omittable: p.tag == tagUserAttribute})
		case !isSignedByOther(p, list[0].key): // a signature to keep; list[0] is the primary key
			last := &list[len(list)-1]
			last.certificate = append(last.certificate, p.raw...)
			revokesUserID := len(p.body) > 1 && p.body[1] == typeUserRevocation
			last.omittable = last.omittable || revokesUserID
		}
	}
	if len(list) == 0 {
		return nil, malformed("no key")
	}
	return list, nil
}

// readExportedKey separates the public half of a key from its secret. go-crypto finds the boundary:
// when it reads the packet as a public key, it stops before the secret.
func readExportedKey(p packet) (exportedPart, error) {
	// framed is a copy of the secret. The capacity includes the longest header, so that
	// append leaves no second copy that clear would miss.
	framed := appendPacket(make([]byte, 0, len(p.body)+6), tagPublicKey, p.body)
	defer clear(framed)
	key, err := parseWithGoCrypto[*pgp.PublicKey](framed)
	if err != nil {
		return exportedPart{}, err
	}
	var out bytes.Buffer
	if err := key.Serialize(&out); err != nil {
		return exportedPart{}, malformed("writing the public part: %w", err)
	}
	public, _, err := readPacket(out.Bytes())
	if err != nil {
		return exportedPart{}, err
	}
	secret, isPrefix := bytes.CutPrefix(p.body, public.body)
	if !isPrefix || len(secret) == 0 {
		return exportedPart{}, malformed("public part of a key is not in the usual form, or no secret key follows it")
	}
	tag := byte(tagPublicKey)
	if p.tag == tagSecretSubkey {
		tag = tagPublicSubkey
	}
	return exportedPart{certificate: framedLike(p, tag, public.body), key: key, packet: p, secret: secret}, nil
}

// framedLike returns a packet with tag and body, in the same header format as p, new or
// old. The certificate then has the same bytes that gpg --export writes.
func framedLike(p packet, tag byte, body []byte) []byte {
	const newFraming = 0x40
	if p.raw[0]&newFraming != 0 {
		return appendPacket(nil, tag, body)
	}
	// In the old format, the lowest two bits of the first byte select a length of one byte
	// (0) or two bytes (1).
	header := []byte{0x80 | tag<<2, byte(len(body))}
	if len(body) > 0xFF {
		header = binary.BigEndian.AppendUint16([]byte{0x80 | tag<<2 | 1}, uint16(len(body)))
	}
	return append(header, body...)
}

// isSignedByOther reports whether signature is a certification or user id revocation that
// names a key other than primary as its issuer. It returns false for a signature that it
// cannot parse, and for the revocation of a key, which must stay in the certificate
// regardless of its issuer.
func isSignedByOther(signature packet, primary *pgp.PublicKey) bool {
	s, err := parseWithGoCrypto[*pgp.Signature](signature.raw)
	if err != nil || s.IssuerKeyId == nil || *s.IssuerKeyId == primary.KeyId {
		return false
	}
	isCertification := s.SigType >= typeCertifyFirst && s.SigType <= typeCertifyLast
	return isCertification || s.SigType == typeUserRevocation
}
