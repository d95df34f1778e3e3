package ahead

import (
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReadingAheadGivesAllBytesAndThenTheError(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 1, blockSize, 3*ringSize*blockSize + 1} {
		want := strings.Repeat("blocks differ", size/13+1)[:size]
		err := Read(iotest.DataErrReader(io.MultiReader(strings.NewReader(want), iotest.ErrReader(io.ErrUnexpectedEOF))), math.MaxInt64, func(r io.Reader) error {
			got, err := io.ReadAll(r)
			if string(got) != want {
				t.Errorf("got %d bytes, want %d", len(got), size)
			}
			return err
		})
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%d bytes end with %v", size, err)
		}
	}
}

func TestReadingAheadEndsWithItsConsumer(t *testing.T) {
	t.Parallel()
	endless := rand.NewChaCha8([32]byte{})
	if err := Read(endless, math.MaxInt64, func(io.Reader) error { return io.ErrUnexpectedEOF }); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
}

type panicking struct{}

func (panicking) Read([]byte) (int, error) { panic("out of range") }

func TestAPanicWhileReadingAheadIsAnError(t *testing.T) {
	t.Parallel()
	if err := Read(panicking{}, math.MaxInt64, func(r io.Reader) error { return iotest.TestReader(r, []byte("any")) }); err == nil || !strings.Contains(err.Error(), "out of range") {
		t.Errorf("got %v", err)
	}
}
