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

// tarReader reads tar archives in the formats ustar, pax and GNU that contain only regular
// files and directories.
//
// It replaces archive/tar, which is unsafe for this purpose. Some tar extensions rename and
// resize members, and archive/tar supports different extensions than libarchive, which
// pacman uses. The signer and pacman could therefore see different members in the same
// archive.
type tarReader struct {
	r       io.Reader
	offset  int64 // bytes read
	left    int64 // unread bytes of the current member's content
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
	t.offset += int64(n)
	t.left -= int64(n)
	if errors.Is(err, io.EOF) && t.left == 0 {
		err = nil
	}
	return n, t.readError(err)
}

// nextMember goes to the next member. It returns nil after the last member.
func (t *tarReader) nextMember() (*member, error) {
	var extended extension
	for {
		// Skip the rest of the current content, and the padding that fills its last block.
		// The padding is the distance from the end of the content to the next multiple of
		// tarBlock.
		padding := -(t.offset + t.left) & (tarBlock - 1)
		t.left += padding
		if _, err := io.Copy(io.Discard, t); err != nil {
			return nil, err
		}
		var block [tarBlock]byte
		at := t.offset
		n, err := io.ReadFull(t.r, block[:])
		t.offset += int64(n)
		atEOF := err == io.EOF //nolint:errorlint // ReadFull does not wrap io.EOF
		isZeroBlock := err == nil && block == [tarBlock]byte{}
		// After an extended header, the archive must not end before the member that the header describes.
		if extended.kind == 0 && (atEOF || isZeroBlock) {
			return nil, t.checkTail()
		}
		if err != nil {
			return nil, t.readError(err)
		}
		h, err := parseHeader(&block)
		if err != nil {
			return nil, malformed("archive at byte %d: %w", at, err)
		}
		t.left = h.size
		t.headers += tarBlock
		if !h.isExtension() {
			m, err := extended.applyTo(h)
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
		if err := extended.addHeader(h.kind, content); err != nil {
			return nil, malformed("archive at byte %d: %w", at, err)
		}
	}
}

// checkTail returns an error unless only zeros follow the first block of zeros. libarchive stops at
// that block, but other readers go on, and could find further members.
func (t *tarReader) checkTail() error {
	buffer := make([]byte, 32<<10)
	for tail := 0; tail <= maxTail; {
		n, err := t.r.Read(buffer)
		if bytes.Count(buffer[:n], []byte{0}) < n {
			return malformed("archive at byte %d: data after its end", t.offset)
		}
		tail += n
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return t.readError(err)
		}
	}
	return malformed("archive has more than %d zero bytes after its end", maxTail)
}

// readError converts an error from a read at a position where the archive must not end. It
// never returns [io.EOF], because the caller would mistake that for the regular end.
func (t *tarReader) readError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return malformed("archive at byte %d: it is incomplete", t.offset)
	default:
		return fmt.Errorf("unpacking: %w", err)
	}
}
