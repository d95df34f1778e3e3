package compression

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

// concatReader concatenates the readers that next returns, like a lazy [io.MultiReader]. It
// stops when next returns an error; [io.EOF] marks the regular end.
type concatReader struct {
	next func() (io.Reader, error)

	current io.Reader
	err     error
}

func (p *concatReader) Read(buffer []byte) (int, error) {
	for p.err == nil && len(buffer) > 0 {
		if p.current == nil {
			p.current, p.err = p.next()
			continue
		}
		n, err := p.current.Read(buffer)
		if err == io.EOF {
			p.current = nil
		} else {
			p.err = err
		}
		if n > 0 {
			return n, nil
		}
	}
	return 0, p.err
}

// maxPadding bounds the zeros after a compressed file, in bytes. bsdtar fills up a record of
// 10 KiB when it writes to a pipe.
const maxPadding = 1 << 20

// detectEnd returns [io.EOF] if r is empty or holds only zero padding of at most maxPadding
// bytes. It returns nil if a nonzero byte comes next, which may begin another stream.
// Anything else is an error.
func detectEnd(r *bufio.Reader) error {
	next, err := r.Peek(1)
	if err != nil {
		return err
	}
	if next[0] != 0 {
		return nil
	}
	rest, err := io.ReadAll(io.LimitReader(r, maxPadding+1))
	if err != nil {
		return err
	}
	if len(rest) > maxPadding || len(bytes.Trim(rest, "\x00")) > 0 {
		return errors.New("data after the compressed stream")
	}
	return io.EOF
}

// readExactly reads n bytes. It never returns [io.EOF], because the caller would take that for the regular end.
func readExactly(r io.Reader, n int) ([]byte, error) {
	data := make([]byte, n)
	_, err := io.ReadFull(r, data)
	if errors.Is(err, io.EOF) {
		return nil, io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	return data, nil
}

// damaged returns an error about a corrupt stream of the compression format method.
func damaged(method, what string) error { return fmt.Errorf("%s: %s", method, what) }
