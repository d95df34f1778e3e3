package rpmfile

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// Tags of the signature header, which precedes the main header of an rpm and holds its
// signatures and digests.
const (
	tagDSA       = 267 // a signature over the header; also by Ed25519
	tagRSA       = 268
	tagOpenPGP   = 278 // rpm 6: a list of signatures over the header, in base64
	tagReserved6 = 999 // reserved space; only format 6 has this tag
	tagPGP       = 1002
	tagGPG       = 1005
	tagPGP5      = 1006
)

// signatureTags are the tags that rpmsign --delsign removes. The signatures in the last
// three cover both header and payload.
var signatureTags = []uint32{tagDSA, tagRSA, tagOpenPGP, tagPGP, tagGPG, tagPGP5}

// maxListedSignatures limits the signatures that are split from the list in tagOpenPGP. Any
// remainder counts as one signature.
const maxListedSignatures = 64

// openPGP returns the signatures in s in the order of signatureTags, without consecutive
// duplicates.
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

// decodeList splits and decodes the base64 signatures of tagOpenPGP. It keeps an invalid
// item unchanged, so that the package still counts as signed.
func decodeList(data []byte) [][]byte {
	list := bytes.SplitN(bytes.TrimSuffix(data, []byte{0}), []byte{0}, maxListedSignatures)
	for i, text := range list {
		if signature, err := base64.StdEncoding.AppendDecode(nil, text); err == nil {
			list[i] = signature
		}
	}
	return list
}

// withSignature returns a copy of s with signature added. It does not use the space that
// rpmbuild reserves for signatures, because withoutSignatures could then not restore the
// reserve's original size.
func (s signatureHeader) withSignature(signature []byte) (signatureHeader, error) {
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
	// The encoded header has one more entry, for its region.
	if len(signed)+1 > maxSignatureEntries || len(signed.encode()) > maxSignatureData {
		return nil, errors.New("the rpm signature header has no room for a signature")
	}
	return signed, nil
}

func (s signatureHeader) withoutSignatures() signatureHeader {
	unsigned := maps.Clone(s)
	for _, tag := range signatureTags {
		delete(unsigned, tag)
	}
	return unsigned
}

// tagSignatureRegion is the tag of the first entry, which marks the whole signature header
// as one region.
const tagSignatureRegion = 62

// signatureHeader holds the values of the first header of a package, by tag. No signature covers it.
type signatureHeader map[uint32]value

// value is the value of one tag: its rpm type, such as typeBytes, its number of items, and
// their bytes.
type value struct {
	kind, count uint32
	data        []byte
}

func bytesValue(data []byte) value { return value{typeBytes, uint32(len(data)), data} }

// widths are the sizes in bytes, and so the alignments, of the types other than strings
// that a signature header may use.
var widths = map[uint32]int{typeBytes: 1, typeInt32: 4, typeInt64: 8}

// readSignatureHeader returns the signature header and the offset of the main header. It
// accepts only a header that encodes back to the same bytes, because rewriting it would
// otherwise hide any extra bytes.
func readSignatureHeader(file *io.SectionReader) (signatureHeader, int64, error) {
	h, err := readHeader(file, leadSize, tagSignatureRegion, maxSignatureEntries, maxSignatureData)
	if err != nil {
		return nil, 0, err
	}
	end := (h.end + headerAlignment - 1) / headerAlignment * headerAlignment
	raw, err := readAt(file, h.start, end-h.start)
	if err != nil {
		return nil, 0, err
	}
	// The data follows the intro and the entries. h.entries omits the entry for the region.
	data := raw[introSize+(1+len(h.entries))*entrySize:][:h.data.Size()]
	s := signatureHeader{}
	previousEnd := uint32(0)
	for _, e := range h.entries {
		v, ok := cutValue(data, e)
		if !ok || e.Offset < previousEnd {
			return nil, 0, fmt.Errorf("the value of tag %d is malformed, or overlaps another", e.Tag)
		}
		s[e.Tag] = value{e.Type, e.Count, v}
		previousEnd = e.Offset + uint32(len(v))
	}
	if !bytes.Equal(pad(s.encode(), headerAlignment), raw) {
		return nil, 0, errors.New("it is not as rpm writes it: tags are repeated or not sorted, or bytes belong to no tag")
	}
	return s, end, nil
}

// cutValue returns the bytes of e's value in data. It returns false if the value is empty,
// out of range or of an unsupported type.
func cutValue(data []byte, e entry) (v []byte, ok bool) {
	if e.Count == 0 || int64(e.Offset) > int64(len(data)) {
		return nil, false
	}
	data = data[e.Offset:]
	if e.Type == typeString || e.Type == typeStrings {
		rest := data
		for range e.Count {
			_, rest, ok = bytes.Cut(rest, []byte{0})
			if !ok {
				return nil, false
			}
		}
		return data[:len(data)-len(rest)], true
	}
	size := int64(widths[e.Type]) * int64(e.Count)
	if size == 0 || size > int64(len(data)) {
		return nil, false
	}
	return data[:size], true
}

// encode writes the header as rpm does, without the padding that follows it.
func (s signatureHeader) encode() []byte {
	var index, data []byte
	for _, tag := range slices.Sorted(maps.Keys(s)) {
		v := s[tag]
		data = pad(data, max(1, widths[v.kind]))
		index = entry{tag, v.kind, uint32(len(data)), v.count}.appendTo(index)
		data = append(data, v.data...)
	}
	count := uint32(len(s) + 1)
	dataSize := uint32(len(data) + entrySize)
	first, trailer := region(tagSignatureRegion, count, dataSize)
	intro := appendNumbers([]byte(HeaderMagic), count, dataSize)
	return slices.Concat(first.appendTo(intro), index, data, trailer.appendTo(nil))
}

func pad(b []byte, alignment int) []byte {
	for len(b)%alignment != 0 {
		b = append(b, 0)
	}
	return b
}
