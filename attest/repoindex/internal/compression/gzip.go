package compression

import (
	"bufio"
	"io"

	"github.com/klauspost/compress/gzip"
)

// newGzip decompresses one or more gzip members, optionally followed by zero padding.
func newGzip(r *bufio.Reader) (io.Reader, error) {
	member, err := gzip.NewReader(r)
	if err != nil {
		return nil, err
	}
	member.Multistream(false)
	return &concatReader{current: member, next: func() (io.Reader, error) {
		if err := detectEnd(r); err != nil {
			return nil, err
		}
		err := member.Reset(r)
		member.Multistream(false)
		return member, err
	}}, nil
}
