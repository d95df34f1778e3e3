package main

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMirrorsAreTheWebServersThatAptUsesForTheRelease(t *testing.T) {
	t.Parallel()
	const known = `trixie http://one.example/debian
trixie http://one.example/debian
trixie-updates http://updates.example/debian
trixie https://two.example/debian
trixie-security mirror+file:/etc/apt/mirrors/debian-security.list
`
	for release, want := range map[string][]string{
		"trixie":          {"http://one.example/debian", "https://two.example/debian"},
		"trixie-security": nil,
		"forky":           nil,
	} {
		if got := mirrorsOf(release, known); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", release, got, want)
		}
	}
}

func TestADownloadEndsWhenTheMirrorHangs(t *testing.T) {
	t.Parallel()
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/body" {
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
	}))
	defer mirror.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	for _, before := range []string{"/header", "/body"} {
		request := testkit.Must(http.NewRequestWithContext(ctx, http.MethodGet, mirror.URL+before, nil))
		response, err := deadlineClient(100 * time.Millisecond).Do(request)
		if err == nil {
			_, err = io.ReadAll(response.Body)
			response.Body.Close()
		}
		if err == nil || ctx.Err() != nil {
			t.Errorf("%s: the client did not give up by itself: %v", before, err)
		}
	}
}
