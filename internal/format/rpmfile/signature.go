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
	tagReserved6 = 999 // reserved space; only format 6 has this tag
	tagPGP       = 1002
	tagGPG       = 1005
	tagPGP5      = 1006
)

// signatureTags are those that rpmsign --delsign removes. The last three are over header and payload.
var signatureTags = []uint32{tagDSA, tagRSA, tagOpenPGP, tagPGP, tagGPG, tagPGP5}

// maxListed bounds the signatures that are read from the list of rpm 6. The rest counts as one.
const maxListed = 64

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

// signed does not use the space that rpmbuild reserves for signatures. Otherwise unsigned could not
// tell a reserve that was used from one that was too small.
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
	if _, format6 := s[tagReserved6]; format6 {
		signed[tagOpenPGP] = value{typeStrings, 1, append(base64.StdEncoding.AppendEncode(nil, signature), 0)}
	}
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
	return unsigned
}
