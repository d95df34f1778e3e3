package fetch

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// Store atomically writes the content of r to path, with mode 0644. Several processes may
// store the same path concurrently.
func Store(path string, r io.Reader) error {
	return StoreChecked(path, r, func(*os.File) error { return nil })
}

// StoreChecked is like [Store], but puts the file in place only if check returns nil. check
// gets the temporary file, positioned at its start.
func StoreChecked(path string, r io.Reader, check func(*os.File) error) error {
	fill := func(f *os.File) error {
		if _, err := io.Copy(f, r); err != nil {
			return err
		}
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return err
		}
		return check(f)
	}
	return durable.File{Path: path, Fill: fill, Mode: 0o644, IgnoreUmask: true}.Write()
}

// Verified returns a reader of r that ends with [ErrMismatch] in place of [io.EOF] unless r
// has the size and digest of want. It reads at most one byte more than that size. The data
// must not be trusted until Read has returned io.EOF.
func Verified(r io.Reader, want buildenv.File) io.Reader {
	return &verifyingReader{r: io.LimitReader(r, want.Size+1), want: want, hash: sha256.New()}
}

type verifyingReader struct {
	r    io.Reader
	want buildenv.File
	hash hash.Hash
	size int64
}

// Read implements [io.Reader].
func (v *verifyingReader) Read(p []byte) (int, error) {
	n, err := v.r.Read(p)
	v.hash.Write(p[:n])
	v.size += int64(n)
	if !errors.Is(err, io.EOF) {
		return n, err
	}
	switch got := attest.Digest(v.hash.Sum(nil)); {
	case v.size > v.want.Size:
		err = fmt.Errorf("%w: more than %d bytes", ErrMismatch, v.want.Size)
	case v.size < v.want.Size:
		err = fmt.Errorf("%w: size is %d bytes, expected %d", ErrMismatch, v.size, v.want.Size)
	case got != v.want.SHA256:
		err = fmt.Errorf("%w: SHA-256 is %v, expected %v", ErrMismatch, got, v.want.SHA256)
	}
	return n, err
}
