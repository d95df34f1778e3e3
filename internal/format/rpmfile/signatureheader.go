package rpmfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

const tagSignatureRegion = 62

// signatureHeader holds the values of the first header of a package, by tag. No signature covers it.
type signatureHeader map[uint32]value

type value struct {
	kind, count uint32
	data        []byte
}

func bytesValue(data []byte) value { return value{typeBytes, uint32(len(data)), data} }

// widths are the sizes, and so the alignments, of the types other than strings.
var widths = map[uint32]int{typeBytes: 1, typeInt32: 4, typeInt64: 8}

// readSignatureHeader also returns where the next header begins. It accepts only what encodes back to the
// same bytes, because writing the header again would hide any others.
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
	data := raw[introSize+(1+len(h.entries))*entrySize:][:h.data.Size()]
	s := signatureHeader{}
	used := uint32(0)
	for _, e := range h.entries {
		v, ok := cutValue(data, e)
		if !ok || e.Offset < used {
			return nil, 0, fmt.Errorf("the value of tag %d is malformed, or overlaps another", e.Tag)
		}
		s[e.Tag] = value{e.Type, e.Count, v}
		used = e.Offset + uint32(len(v))
	}
	if !bytes.Equal(pad(s.encode(), headerAlignment), raw) {
		return nil, 0, errors.New("it is not as rpm writes it: tags are repeated or not sorted, or bytes belong to no tag")
	}
	return s, end, nil
}

func cutValue(data []byte, e entry) (v []byte, ok bool) {
	if e.Count == 0 || int64(e.Offset) > int64(len(data)) {
		return nil, false
	}
	data = data[e.Offset:]
	if e.Type == typeString || e.Type == typeStrings {
		rest := data
		for range e.Count {
			if _, rest, ok = bytes.Cut(rest, []byte{0}); !ok {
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
