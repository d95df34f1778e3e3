//go:build long

package dashboard_test

import (
	"bufio"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongReadersOfAWholeDistributionHoldNoConnection(t *testing.T) {
	t.Parallel()
	h := newLargeFixture(t)
	const packages = 65_000
	n := h.signed("1.0", build(t, "x", "hello_1.0_amd64.deb"), nil)
	_, err := h.owner.Exec(t.Context(), `
		INSERT INTO reprosign.packages (release, suite, source, file, kind, package, version, architecture, result, sha256, opened_at, newest)
		SELECT $1, 'stable', 'p' || i, 'p' || i || '_1.0-1_amd64.deb', 'deb', 'p' || i, '1.0-1', 'amd64', 'equal', sha256(i::text::bytea), now(), true
		  FROM generate_series(1, $2::int) i`, n.ID[:], packages)
	testkit.Check(t, err)
	// More than there are connections to the database.
	for range 10 {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, h.server.URL+"/api/v1/export", nil)
		testkit.Check(t, err)
		response, err := (&http.Client{Transport: &http.Transport{DisableCompression: true}}).Do(request)
		testkit.Check(t, err)
		defer response.Body.Close() // all stay open until the end
		if _, err := bufio.NewReaderSize(response.Body, 16).ReadByte(); err != nil {
			t.Fatal(err)
		}
	}
	all := lines(t, h.page("/api/v1/export?suite=stable"))
	var verdicts []dashboard.Verdict
	testkit.Check(t, json.Unmarshal([]byte(h.page("/reproducible.json")), &verdicts))
	if len(all) != packages || len(verdicts) != packages || !slices.IsSortedFunc(all, func(a, b dashboard.Package) int { return strings.Compare(a.Name, b.Name) }) {
		t.Errorf("%d packages, %d verdicts, want %d in order", len(all), len(verdicts), packages)
	}
}
