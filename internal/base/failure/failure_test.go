package failure_test

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestTheOutermostStatusCounts(t *testing.T) {
	forged := fmt.Errorf("vote: %w", evidence.ErrNotVerified)
	for name, c := range map[string]struct {
		err  error
		want int
	}{
		"no error":         {failure.Advise(failure.New(failure.Usage, nil), "retry"), failure.OK},
		"plain":            {errors.New("disk full"), failure.Failed},
		"derived":          {forged, failure.Unverified},
		"with advice":      {failure.Advise(forged, "download it again"), failure.Unverified},
		"given":            {failure.New(failure.Usage, forged), failure.Usage},
		"wrapped":          {fmt.Errorf("hello: %w", failure.Newf(failure.Timeout, "pending")), failure.Timeout},
		"given once again": {failure.New(failure.Denied, failure.Usagef("no key")), failure.Denied},
	} {
		if got := failure.StatusOf(c.err); got != c.want {
			t.Errorf("%s: status %d, want %d", name, got, c.want)
		}
	}
}

func TestAdviceLeavesTextAndCauseAsTheyAre(t *testing.T) {
	inner := failure.Advise(failure.New(failure.Usage, fs.ErrExist), "give --%s", "force")
	err := failure.Advise(failure.Advise(fmt.Errorf("writing: %w", inner), ""), "nothing was changed")
	if err.Error() != "writing: file already exists" || !errors.Is(err, fs.ErrExist) {
		t.Errorf("error %q", err)
	}
	if got := failure.Advice(err); !slices.Equal(got, []string{"nothing was changed", "give --force"}) {
		t.Errorf("advice %q", got)
	}
}
