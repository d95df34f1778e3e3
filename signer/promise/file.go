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

// file is the append-only file of a [Book]. Each line holds promises, which record the
// decision under which the signer signs given bytes. One process holds the file's lock.
// Each line's checksum includes that of the previous line.
type file struct {
	f    *durable.Locked
	last attest.Digest // the checksum of the last line
}

func openFile(path string) (*file, error) {
	f, err := durable.OpenAppend(path, fileMode)
	if err != nil {
		return nil, err
	}
	// The chain of checksums starts from the name of the format.
	return &file{f: f, last: attest.SHA256([]byte(form))}, nil
}

// load calls visit for each line, and truncates a torn line at the end. It returns how many
// bytes it removed.
func (c *file) load(visit func(line) error) (cut int64, err error) {
	info, err := c.f.Stat()
	if err != nil {
		return 0, err
	}
	var intact int64 // the length of the lines that were read
	lines := bufio.NewReaderSize(io.NewSectionReader(c.f, 0, info.Size()), 1<<16)
	for n := 1; ; n++ {
		data, err := durable.ReadLine(lines, maxLine)
		if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
			break
		}
		end := intact + int64(len(data))
		// A crash can also leave the last line with its full length, but not all of its
		// content.
		if end == info.Size() && hasHoles(data) {
			break
		}
		if err != nil {
			return 0, fmt.Errorf("line %d: %w", n, err)
		}
		l, err := parse(c.last, bytes.TrimSuffix(data, []byte{'\n'}))
		if err != nil {
			return 0, fmt.Errorf("line %d: %w", n, err)
		}
		if err := visit(l); err != nil {
			return 0, fmt.Errorf("line %d: %w", n, err)
		}
		intact = end
		c.last = l.Sum
	}
	if intact == info.Size() {
		return 0, nil
	}
	if err := c.f.Truncate(intact); err != nil {
		return 0, err
	}
	return info.Size() - intact, c.f.Sync()
}

// hasHoles reports whether a line contains a zero byte, which an intact line never does.
// Pages that a crash kept from the disk read as zeros.
func hasHoles(data []byte) bool { return bytes.IndexByte(data, 0) >= 0 }

// append adds a line and returns when it is on disk.
func (c *file) append(promises []entry) error {
	data, checksum, err := encode(c.last, promises)
	if err != nil {
		return err
	}
	if _, err := c.f.Write(data); err != nil {
		return err
	}
	if err := c.f.Sync(); err != nil {
		return err
	}
	c.last = checksum
	return nil
}
