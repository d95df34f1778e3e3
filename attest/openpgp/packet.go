package openpgp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
)

// ErrMalformed reports data that is damaged, or not in a form that this package supports.
// Retrying with the same bytes cannot succeed.
var ErrMalformed = errors.New("malformed OpenPGP data")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrMalformed, fmt.Errorf(format, args...))
}

// ErrUnsuitable reports data that is intact but not usable here, such as a key with an
// unsupported algorithm, a secret key, or several certificates instead of one. An error
// that wraps it also wraps [ErrMalformed].
var ErrUnsuitable = errors.New("unsuitable OpenPGP data")

// unsuitableError wraps [ErrUnsuitable] and [ErrMalformed] without including their texts in
// its message.
type unsuitableError struct{ reason string }

func (e *unsuitableError) Error() string { return e.reason }

func (*unsuitableError) Unwrap() []error { return []error{ErrUnsuitable, ErrMalformed} }

func unsuitable(format string, args ...any) error {
	return &unsuitableError{fmt.Sprintf(format, args...)}
}

// Packet types (RFC 9580 §5).
const (
	tagSignature    = 2
	tagSecretKey    = 5
	tagPublicKey    = 6
	tagSecretSubkey = 7
	tagUserID       = 13
	tagPublicSubkey = 14

	tagUserAttribute = 17
)

// Length octets (RFC 9580 §4.2.1, §5.2.3.7). A first octet below 192 is the length itself.
// From 192 it begins a length of two octets, and 255 precedes a length of four octets.
// Packets and subpackets differ only for a first octet from 224 to 254, which this package
// neither writes nor accepts.
const (
	lengthTwoOctets  = 192
	lengthPartial    = 224
	lengthFourOctets = 255

	maxOneOctet  = lengthTwoOctets - 1
	maxTwoOctets = (lengthPartial-lengthTwoOctets)<<8 + maxOneOctet
)

// packet is one OpenPGP packet. raw holds its header and its body.
type packet struct {
	tag  byte
	body []byte
	raw  []byte
}

// appendPacket appends a packet in the new framing.
func appendPacket(b []byte, tag byte, body []byte) []byte {
	b = append(b, 0xC0|tag)
	return append(appendLength(b, len(body)), body...)
}

func appendLength(b []byte, n int) []byte {
	switch {
	case n <= maxOneOctet:
		return append(b, byte(n))
	case n <= maxTwoOctets:
		n -= lengthTwoOctets
		return append(b, byte(n>>8)+lengthTwoOctets, byte(n))
	default:
		return binary.BigEndian.AppendUint32(append(b, lengthFourOctets), uint32(n))
	}
}

// readPacket returns the first packet in data and the bytes after it. It accepts the new framing, and
// the old framing that gpg writes. It refuses partial and indeterminate lengths, which only data
// streams need.
func readPacket(data []byte) (packet, []byte, error) {
	if len(data) == 0 || data[0]&0x80 == 0 {
		return packet{}, nil, malformed("packet header missing")
	}
	// Bit 7 of the first octet is always set, and bit 6 selects the new framing, in which
	// the other six bits are the tag. The old framing has four bits for the tag and two for
	// the type of the length.
	header := data[0]
	var p packet
	var rest []byte
	var err error
	if header&0x40 != 0 {
		p.tag = header & 0x3F
		p.body, rest, err = readCounted(data[1:])
	} else {
		p.tag = header >> 2 & 0x0F
		p.body, rest, err = readOldLength(data[1:], header&3)
	}
	if err != nil {
		return packet{}, nil, fmt.Errorf("packet of type %d: %w", p.tag, err)
	}
	p.raw = data[:len(data)-len(rest)]
	return p, rest, nil
}

// readCounted reads a length in the new packet format from b, and returns that many bytes
// and the rest.
func readCounted(b []byte) (content, rest []byte, err error) {
	var n uint64
	switch {
	case len(b) >= 1 && b[0] < lengthTwoOctets:
		n, b = uint64(b[0]), b[1:]
	case len(b) >= 2 && b[0] < lengthPartial:
		n, b = uint64(b[0]-lengthTwoOctets)<<8+uint64(b[1])+lengthTwoOctets, b[2:]
	case len(b) >= 5 && b[0] == lengthFourOctets:
		n, b = uint64(binary.BigEndian.Uint32(b[1:])), b[5:]
	default:
		return nil, nil, malformed("length is truncated or partial")
	}
	return cutAfter(b, n)
}

// readOldLength is like [readCounted], but for the old framing. A lengthType of 0, 1 or 2
// means a length of 1, 2 or 4 octets.
func readOldLength(b []byte, lengthType byte) (content, rest []byte, err error) {
	const indeterminate = 3
	octets := 1 << lengthType
	if lengthType == indeterminate || len(b) < octets {
		return nil, nil, malformed("length is truncated or indeterminate")
	}
	var n uint64
	for _, c := range b[:octets] {
		n = n<<8 | uint64(c)
	}
	return cutAfter(b[octets:], n)
}

// cutAfter splits b after n bytes, and returns an error if b is shorter.
func cutAfter(b []byte, n uint64) (content, rest []byte, err error) {
	if n > uint64(len(b)) {
		return nil, nil, malformed("%d bytes announced, %d present", n, len(b))
	}
	return b[:n:n], b[n:], nil
}

// appendMPI writes a multiprecision integer (RFC 9580 §3.2). It drops leading zero octets, so
// about one in 128 Ed25519 signatures is shorter than the others.
func appendMPI(b, value []byte) []byte {
	value = bytes.TrimLeft(value, "\x00")
	return append(binary.BigEndian.AppendUint16(b, uint16(bitLength(value))), value...)
}

func bitLength(value []byte) int {
	if len(value) == 0 {
		return 0
	}
	return (len(value)-1)*8 + bits.Len8(value[0])
}

// readMPI reads one integer. It accepts only the encoding that appendMPI writes.
func readMPI(b []byte) (value, rest []byte, err error) {
	if len(b) < 2 {
		return nil, nil, malformed("truncated integer")
	}
	announced := int(binary.BigEndian.Uint16(b))
	value, rest, err = cutAfter(b[2:], uint64(announced+7)/8)
	if err != nil {
		return nil, nil, err
	}
	if bitLength(value) != announced {
		return nil, nil, malformed("integer of %d bits announced as %d", bitLength(value), announced)
	}
	return value, rest, nil
}
