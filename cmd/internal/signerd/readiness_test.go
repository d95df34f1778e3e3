package signerd

import (
	"context"
	"testing"

	"github.com/reprosign/reprosign/signer/key"
)

func TestADeviceWorksIfItAnswersOrSigns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer error
		signs  uint64
		works  bool
	}{
		"idle":            {nil, 0, true},
		"without a count": {key.ErrNoCount, 0, true},
		"slow":            {context.DeadlineExceeded, 1, true},
		"silent":          {context.DeadlineExceeded, 0, false},
		"locked":          {key.ErrLocked, 0, false},
	} {
		made := uint64(7)
		err := checkDeviceWorks(func() error {
			made += c.signs
			return c.answer
		}, func() uint64 { return made })
		if (err == nil) != c.works {
			t.Errorf("%s: got %v, want that it works: %v", name, err, c.works)
		}
	}
}
