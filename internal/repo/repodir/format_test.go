package repodir_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

func TestEveryKnownFormatCanBeWrittenAndNoOther(t *testing.T) {
	t.Parallel()
	for _, format := range policy.IndexFormats() {
		r, err := repodir.Open(t.TempDir(), format, "stable")
		if err == nil {
			err = r.Close()
		}
		if err != nil {
			t.Errorf("%s: %v", format, err)
		}
	}
	if _, err := repodir.Open(t.TempDir(), "apk", "stable"); !errors.Is(err, indexformat.ErrUnknown) {
		t.Errorf("got %v, want ErrUnknown", err)
	}
}
