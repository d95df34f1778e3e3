package rpmfile

import (
	"bytes"
	"encoding/base64"
	"errors"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// Tags of the signature header.
const (
	tagDSA       = 267 // a signature over the header; also by Ed25519
	tagRSA       = 268
	tagOpenPGP   = 278 // rpm 6: a list of signatures over the header, in base64
	tagReserved6 = 999 // zeros in a package of format 6
	tagPGP       = 1002
	tagGPG       = 1005
	tagPGP5      = 1006
	tagReserved4 = 1008 // zeros in a package of format 4
)

// signatureTags are those that rpmsign --delsign removes. The last three are over header and payload.
var signatureTags = []uint32{tagDSA, tagRSA, tagOpenPGP, tagPGP, tagGPG, tagPGP5}

const (
	// usualReserve is how many bytes rpmbuild reserves for signatures by default.
	usualReserve = 4096 + 32
	// maxListed bounds the signatures that are read from the list of rpm 6. The rest counts as one.
	maxListed = 64
)

func (s signatureHeader) openPGP() [][]byte {
	var all [][]byte
	for _, tag := range signatureTags {
		if v, ok := s[tag]; ok && tag == tagOpenPGP {
			all = append(all, decodeList(v.data)...)
		} else if ok {
			all = append(all, v.data)
		}
	}
	return slices.CompactFunc(all, bytes.Equal)
}

// decodeList keeps an item that is not base64 as it is, so that the package still counts as signed.
func decodeList(data []byte) [][]byte {
	list := bytes.SplitN(bytes.TrimSuffix(data, []byte{0}), []byte{0}, maxListed)
	for i, text := range list {
		if signature, err := base64.StdEncoding.AppendDecode(nil, text); err == nil {
			list[i] = signature
		}
	}
	return list
}

func (s signatureHeader) signed(signature []byte) (signatureHeader, error) {
	parsed, err := openpgp.ParseSignature(signature)
	if err != nil {
		return nil, err
	}
	signed := maps.Clone(s)
	if parsed.IsRSA() {
		signed[tagRSA] = bytesValue(signature)
	} else {
		signed[tagDSA] = bytesValue(signature)
	}
	// Format 6 requires the list, and allows the older tag beside it for rpm 4.
	if s.reserveTag() == tagReserved6 {
		signed[tagOpenPGP] = value{typeStrings, 1, append(base64.StdEncoding.AppendEncode(nil, signature), 0)}
	}
	signed.exchangeReserve(signed.used() - s.used())
	if len(signed)+1 > maxSignatureEntries || len(signed.encode()) > maxSignatureData {
		return nil, errors.New("the rpm signature header has no room for a signature")
	}
	return signed, nil
}

func (s signatureHeader) unsigned() signatureHeader {
	unsigned := maps.Clone(s)
	for _, tag := range signatureTags {
		delete(unsigned, tag)
	}
	unsigned.exchangeReserve(s.used() - unsigned.used())
	return unsigned
}

func (s signatureHeader) reserveTag() uint32 {
	if _, ok := s[tagReserved6]; ok {
		return tagReserved6
	}
	return tagReserved4
}

// used returns the size of the header without its reserved space.
func (s signatureHeader) used() int {
	rest := maps.Clone(s)
	delete(rest, s.reserveTag())
	return len(rest.encode())
}

// exchangeReserve takes the space for a signature from the usual reserve, or gives it back. rpmsign
// does the same, so rpmsign --delsign restores the built file. Unlike rpmsign it leaves any other reserve
// alone: a reserve that was too small could not be told from one that was used. Calling it twice changes nothing.
func (s signatureHeader) exchangeReserve(space int) {
	tag := s.reserveTag()
	v := s[tag]
	if space >= usualReserve || v.kind != typeBytes || len(bytes.Trim(v.data, "\x00")) > 0 {
		return
	}
	switch len(v.data) {
	case usualReserve:
		s[tag] = bytesValue(make([]byte, usualReserve-space))
	case usualReserve - space:
		s[tag] = bytesValue(make([]byte, usualReserve))
	}
}
