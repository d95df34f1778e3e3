// Package lookalike detects built files that a client could mistake for signed metadata.
//
// An OpenPGP signature does not state what kind of file it is for. So the signature of a
// built file also serves as the signature of a pacman database, apt's Release file,
// repomd.xml, an rpm package or a Git tag, if the client can parse the file in that format.
// docs/spec/what-is-built.md lists the rules.
//
// The rules follow the clients' parsers, which are far more lenient than their formats.
// Files are read as streams. The result depends only on their bytes, so all rebuilders get
// the same result.
package lookalike

import (
	"bufio"
	"context"
	"errors"
	"io"
)

// Error explains why a file must not be signed.
type Error struct {
	Reason string // how a client would misread the file, and why
	Remedy string // what the publisher can change
}

// Error implements error.
func (e *Error) Error() string { return e.Reason + "; " + e.Remedy }

// Check returns an *[Error] if apt, pacman, dnf, zypper, rpm or Git would read the size
// bytes in r as an index, an rpm header or a Git object, or if that cannot be ruled out.
// Any other error comes from ctx or r.
func Check(ctx context.Context, r io.ReaderAt, size int64) error {
	return check(ctx, r, size, func([]byte) error { return nil })
}

// check implements [Check]. It also passes the beginning of the file, and of each
// decompressed layer in it, to checkHead.
func check(ctx context.Context, r io.ReaderAt, size int64, checkHead func([]byte) error) error {
	file := &errorTracker{r: r}
	open := func() io.Reader { return io.NewSectionReader(file, 0, size) }
	err := checkGit(bufio.NewReader(open()))
	if err == nil {
		err = checkRPM(bufio.NewReader(open()))
	}
	if err == nil {
		err = checkApt(bufio.NewReader(open()))
	}
	if err == nil {
		err = checkPacman(&search{ctx: ctx, budget: maxUnpacked, checkHead: checkHead}, file, size)
	}
	// The parsers treat an I/O error like malformed content, so a read error or
	// cancellation overrides their result.
	if fault := errors.Join(file.err, ctx.Err()); fault != nil {
		return fault
	}
	return err
}

// errorTracker wraps a file and records the last read error other than io.EOF.
type errorTracker struct {
	r   io.ReaderAt
	err error
}

// ReadAt implements io.ReaderAt.
func (s *errorTracker) ReadAt(p []byte, at int64) (int, error) {
	n, err := s.r.ReadAt(p, at)
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

// begins reports whether the next bytes of r are prefix.
func begins(r *bufio.Reader, prefix string) bool {
	next, _ := r.Peek(len(prefix))
	return string(next) == prefix
}
