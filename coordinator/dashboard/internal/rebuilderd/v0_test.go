package rebuilderd

import (
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/reprosign/reprosign/coordinator"
)

func TestQuestionsAboutNothingTakeNoMemory(t *testing.T) {
	t.Parallel()
	in := newInventory([]coordinator.Rebuild{{ID: 1, Build: 1, Suite: "stable", Kind: "deb", Name: "hello"}}, nil, nil, time.Unix(1, 0))
	r := httptest.NewRequestWithContext(t.Context(), "GET", "/api/v0/pkgs/list", nil)
	for _, suite := range []string{"stable", "stable", "other-1", "other-2"} {
		if _, err := in.list(r, url.Values{"release": {suite}}); err != nil {
			t.Fatal(err)
		}
	}
	if len(in.lists) != 1 {
		t.Errorf("%d answers are kept, want the one about a suite that exists", len(in.lists))
	}
}
