package coordinator

import (
	"strings"
	"testing"
)

func TestAllStuckReleasesAreNamedOrCounted(t *testing.T) {
	t.Parallel()
	s := Stuck{Count: 5, Releases: []StuckRelease{{Listed{Source: "a"}, "why"}, {Listed{Source: "b", Version: "2"}, "other"}}}
	if text := ofStuck(s).Text; !strings.HasSuffix(text, ": why; also b 2 (release 000000000000) and 3 more") {
		t.Error(text)
	}
}
