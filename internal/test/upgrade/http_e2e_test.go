//go:build e2e

package upgrade_test

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/internal/test/wiretest"
)

func TestE2ETheDashboardAnswersAsThatOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	eachReleased(t, wantAnswers)
	t.Run("suites", func(t *testing.T) {
		t.Parallel()
		eachWith(t, "suites", wantAnswers)
	})
	t.Run("queue", func(t *testing.T) {
		t.Parallel()
		eachWith(t, "queue", wantAnswers)
	})
}

// wantAnswers compares today's dashboard with http.txtar.
func wantAnswers(t *testing.T, then released) {
	dsn := harness.RestoreDatabase(t, then.dir, postgrestest.Postgres(t))
	testkit.Check(t, harness.Migrate(dsn))
	tellAnew(t, dsn)
	reader, err := store.OpenReader(t.Context(), dsn)
	testkit.Check(t, err)
	defer reader.Close()
	board, err := dashboard.New(dashboard.Config{Reader: reader})
	testkit.Check(t, err)
	for _, answer := range txtar.Parse(then.read(t, "http.txtar")).Files {
		before, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(answer.Data)), nil)
		if err != nil {
			t.Fatalf("%s: %v", answer.Name, err)
		}
		defer before.Body.Close()
		body, err := io.ReadAll(before.Body)
		testkit.Check(t, err)
		now := httptest.NewRecorder()
		board.Handler().ServeHTTP(now, httptest.NewRequest(http.MethodGet, answer.Name, http.NoBody))
		if now.Code != before.StatusCode {
			t.Errorf("%s: status %d, was %d", answer.Name, now.Code, before.StatusCode)
		}
		for name := range before.Header {
			if got, want := now.Header().Get(name), before.Header.Get(name); got != want {
				t.Errorf("%s: %s is %q, was %q", answer.Name, name, got, want)
			}
		}
		if len(bytes.TrimSpace(body)) > 0 {
			wiretest.WantMembers(t, answer.Name, body, now.Body.Bytes())
		}
	}
}
