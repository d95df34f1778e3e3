package repoindex

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

const (
	tarBlock = 512
	// maxTail bounds the zeros that end an archive, in bytes. tar fills up a record, which
	// has 10 KiB by default and at most 4 MiB with bsdtar.
	maxTail = 16 << 20
	// maxExtension bounds a pax header or a long name, in bytes.
	maxExtension = 64 << 10
)

// tarReader reads archives of files and directories in the formats ustar, pax and GNU.
// archive/tar is not used: it knows extensions that rename and resize members, and not the
// same ones as libarchive, with which pacman reads.
type tarReader struct {
	r       io.Reader
	offset  int64 // bytes read
	left    int64 // bytes of the current member's content
	headers int64 // bytes of all headers and extensions
}

// member is a file or a directory in an archive.
type member struct {
	name      string
	size      int64
	directory bool
}

// Read reads the content of the current member.
func (t *tarReader) Read(p []byte) (int, error) {
	if t.left == 0 {
		return 0, io.EOF
	}
	n, err := t.r.Read(p[:min(int64(len(p)), t.left)])
	t.offset, t.left = t.offset+int64(n), t.left-int64(n)
	if errors.Is(err, io.EOF) && t.left == 0 {
		err = nil
	}
	return n, t.incomplete(err)
}

// next goes to the next member. It returns nil after the last one.
func (t *tarReader) next() (*member, error) {
	var extended extension
	for {
		t.left += -(t.offset + t.left) & (tarBlock - 1) // the content is filled up to a block
		if _, err := io.Copy(io.Discard, t); err != nil {
			return nil, err
		}
		var block [tarBlock]byte
		at := t.offset
		n, err := io.ReadFull(t.r, block[:])
		t.offset += int64(n)
		if ended := err == io.EOF || err == nil && block == [tarBlock]byte{}; ended && extended.kind == 0 { //nolint:errorlint // ReadFull returns it as it is
			return nil, t.end()
		}
		if err != nil {
			return nil, t.incomplete(err)
		}
		h, err := parseHeader(&block)
		if err != nil {
			return nil, malformed("archive at byte %d: %w", at, err)
		}
		t.left, t.headers = h.size, t.headers+tarBlock
		if !h.isExtension() {
			m, err := extended.apply(h)
			if err != nil {
				return nil, malformed("archive at byte %d: %w", at, err)
			}
			return m, nil
		}
		content, err := io.ReadAll(io.LimitReader(t, maxExtension+1))
		if err != nil {
			return nil, err
		}
		t.headers += h.size
		if err := extended.add(h.kind, content); err != nil {
			return nil, malformed("archive at byte %d: %w", at, err)
		}
	}
}

// end reads what follows the first block of zeros. libarchive stops there; other readers go on.
func (t *tarReader) end() error {
	buffer := make([]byte, 32<<10)
	for tail := 0; tail <= maxTail; {
		n, err := t.r.Read(buffer)
		if bytes.Count(buffer[:n], []byte{0}) < n {
			return malformed("archive at byte %d: data after its end", t.offset)
		}
		if tail += n; err == io.EOF {
			return nil
		} else if err != nil {
			return t.incomplete(err)
		}
	}
	return malformed("archive has more than %d zero bytes after its end", maxTail)
}

// incomplete is for places where data must not end: io.EOF would say that all is well.
func (t *tarReader) incomplete(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return malformed("archive at byte %d: it is incomplete", t.offset)
	default:
		return fmt.Errorf("unpacking: %w", err)
	}
}
