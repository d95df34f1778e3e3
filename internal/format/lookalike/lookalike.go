// Package lookalike finds built files that a client would take for something else.
//
// An OpenPGP signature does not say what kind of file it is for. So the signature of a built file
// also serves as the signature of a pacman database, apt's Release file, repomd.xml, an rpm package
// or a Git tag, if the client can read the file in that format. docs/spec/what-is-built.md lists the rules.
//
// The rules follow the clients' parsers, which are far more lenient than their formats. Files
// are read as streams. The result depends on their bytes alone, so all agents come to the same.
package lookalike

import (
	"bufio"
	"context"
	"errors"
	"io"
)

// Error says why a file must not be signed.
type Error struct {
	Reason string // what a client would take the file for, and why
	Remedy string // what the publisher can change
}

// Error implements error.
func (e *Error) Error() string { return e.Reason + "; " + e.Remedy }

// Check returns an *[Error] if apt, pacman, dnf, zypper, rpm or Git would read the file as an index, a header or an object,
// or if that cannot be ruled out. size is in bytes. Any other error is one of ctx or of r.
func Check(ctx context.Context, r io.ReaderAt, size int64) error {
	return check(ctx, r, size, func([]byte) error { return nil })
}

// check also passes the beginning of the file and of each compressed stream in it to checkHead.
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
	// A parser cannot tell a broken file from a broken disk.
	if fault := errors.Join(file.err, ctx.Err()); fault != nil {
		return fault
	}
	return err
}

// errorTracker is a file that remembers why it could not be read.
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
