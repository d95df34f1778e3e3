package repoindex

import (
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReadingAheadGivesAllBytesAndThenTheError(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 1, aheadSize, 3*aheadBlocks*aheadSize + 1} {
		want := strings.Repeat("blocks differ", size/13+1)[:size]
		err := readAhead(iotest.DataErrReader(io.MultiReader(strings.NewReader(want), iotest.ErrReader(ErrMalformed))), MaxList, func(r io.Reader) error {
			got, err := io.ReadAll(r)
			if string(got) != want {
				t.Errorf("got %d bytes, want %d", len(got), size)
			}
			return err
		})
		if !errors.Is(err, ErrMalformed) {
			t.Errorf("%d bytes end with %v", size, err)
		}
	}
}

func TestReadingAheadEndsWithItsConsumer(t *testing.T) {
	t.Parallel()
	endless := rand.NewChaCha8([32]byte{})
	if err := readAhead(endless, MaxList, func(io.Reader) error { return ErrMalformed }); !errors.Is(err, ErrMalformed) {
		t.Errorf("got %v", err)
	}
}

type panicking struct{}

func (panicking) Read([]byte) (int, error) { panic("out of range") }

func TestAPanicWhileReadingAheadIsAnError(t *testing.T) {
	t.Parallel()
	if err := readAhead(panicking{}, MaxList, discard); err == nil || !strings.Contains(err.Error(), "out of range") {
		t.Errorf("got %v", err)
	}
}
