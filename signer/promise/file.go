package promise

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
)

const (
	fileName = "promises.jsonl"
	fileMode = 0o600
)

// file is the book's file, held by one process.
type file struct {
	f    *durable.Locked
	last attest.Digest // the sum of the last line
}

func openFile(path string) (*file, error) {
	f, err := durable.OpenAppend(path, fileMode)
	if err != nil {
		return nil, err
	}
	return &file{f: f, last: attest.SHA256([]byte(form))}, nil
}

// load hands over all lines and cuts off a torn one at the end. It returns how
// many bytes that was.
func (c *file) load(take func(line) error) (cut int64, err error) {
	info, err := c.f.Stat()
	if err != nil {
		return 0, err
	}
	var whole int64
	lines := bufio.NewReaderSize(io.NewSectionReader(c.f, 0, info.Size()), 1<<16)
	for n := 1; ; n++ {
		data, err := durable.ReadLine(lines, maxLine)
		end := whole + int64(len(data))
		if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) || end == info.Size() && holey(data) {
			break
		}
		var l line
		if err == nil {
			l, err = parse(c.last, bytes.TrimSuffix(data, []byte{'\n'}))
		}
		if err == nil {
			err = take(l)
		}
		if err != nil {
			return 0, fmt.Errorf("line %d: %w", n, err)
		}
		whole, c.last = end, l.Sum
	}
	if whole == info.Size() {
		return 0, nil
	}
	if err := c.f.Truncate(whole); err != nil {
		return 0, err
	}
	return info.Size() - whole, c.f.Sync()
}

// holey reports whether pages of a line never reached the disk: they are zero, and no
// whole line holds a zero.
func holey(data []byte) bool { return bytes.IndexByte(data, 0) >= 0 }

// append adds a line and returns when it is on disk.
func (c *file) append(promises []entry) error {
	data, own, err := encode(c.last, promises)
	if err != nil {
		return err
	}
	if _, err := c.f.Write(data); err != nil {
		return err
	}
	if err := c.f.Sync(); err != nil {
		return err
	}
	c.last = own
	return nil
}
