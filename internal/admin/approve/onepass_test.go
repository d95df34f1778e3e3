package approve

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/lookalike"
)

type countingReader struct {
	io.ReaderAt

	read int
}

func (c *countingReader) ReadAt(b []byte, at int64) (int, error) {
	n, err := c.ReaderAt.ReadAt(b, at)
	c.read += n
	return n, err
}

func TestAnImageIsCheckedAndHashedInOnePass(t *testing.T) {
	t.Parallel()
	// lookalike searches an ISO image to its end.
	image := make([]byte, 8*chunkSize+1)
	copy(image[32<<10:], "\x01CD001: a field\n\n")
	file := &countingReader{ReaderAt: bytes.NewReader(image)}
	var reports int
	a, _, err := hashOnce(t.Context(), file, int64(len(image)), "a", lookalike.CheckStrictly, func(int64) { reports++ })
	if err != nil || a.SHA256 != attest.SHA256(image) || file.read > len(image)+2*chunkSize || reports != 9 {
		t.Errorf("read %d of %d bytes with %d reports: %v, %v", file.read, len(image), reports, a.SHA256, err)
	}
	copy(image[7*chunkSize-3:], "%FILENAME%")
	_, _, err = hashOnce(t.Context(), file, int64(len(image)), "a", lookalike.CheckStrictly, func(int64) {})
	if _, refused := errors.AsType[*lookalike.Error](err); !refused {
		t.Errorf("an image with a database: %v", err)
	}
}

func TestTheHashDoesNotDependOnHowAFileIsInspected(t *testing.T) {
	t.Parallel()
	data := make([]byte, 3*chunkSize+7)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	a, _, err := hashOnce(t.Context(), bytes.NewReader(data), int64(len(data)), "a", func(_ context.Context, r io.ReaderAt, _ int64) error {
		for _, at := range []int{2*chunkSize + 5, 0, chunkSize - 5, chunkSize - 5, 3, len(data) - 10} {
			if err := iotest.TestReader(io.NewSectionReader(r, int64(at), 10), data[at:at+10]); err != nil {
				return err
			}
		}
		return nil
	}, func(int64) {})
	if err != nil || a.SHA256 != attest.SHA256(data) {
		t.Errorf("SHA-256 %v, %v", a.SHA256, err)
	}
}

func TestReadingEndsWhenItIsInterruptedOrTheFileShrinks(t *testing.T) {
	t.Parallel()
	file := bytes.NewReader(make([]byte, 2*chunkSize))
	ctx, cancel := context.WithCancel(t.Context())
	if _, _, err := hashOnce(ctx, file, file.Size(), "a", nil, func(int64) { cancel() }); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %v", err)
	}
	if _, _, err := hashOnce(t.Context(), file, file.Size()+1, "a", nil, func(int64) {}); err == nil {
		t.Error("a part of a file was hashed")
	}
}
