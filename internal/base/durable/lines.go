package durable

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

var (
	// ErrTorn reports that the last line of a file has no line feed, because its writer was
	// interrupted.
	ErrTorn = errors.New("incomplete last line")
	// ErrTooLong reports a line that exceeds the limit of [ReadLine].
	ErrTooLong = errors.New("line too long")
)

// ReadLine returns the next line, including its line feed. After the last line, the error
// is [io.EOF], or [ErrTorn] if bytes without a line feed follow. The line is valid until
// the next read.
//
// To bound memory, ReadLine returns [ErrTooLong] if it has read more than limit bytes
// without finding a line feed. It checks this only when r's buffer is full, so a returned
// line can exceed limit by up to the buffer's size.
func ReadLine(r *bufio.Reader, limit int) ([]byte, error) {
	line, err := r.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		line = bytes.Clone(line) // the next read overwrites the reader's buffer
		for errors.Is(err, bufio.ErrBufferFull) {
			if len(line) > limit {
				return nil, fmt.Errorf("%w: more than %d bytes", ErrTooLong, limit)
			}
			var more []byte
			more, err = r.ReadSlice('\n')
			line = append(line, more...)
		}
	}
	if errors.Is(err, io.EOF) && len(line) > 0 {
		return nil, ErrTorn
	}
	return line, err
}
