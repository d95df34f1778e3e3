package dashboard_test

import (
	"net/http/httptest"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestThePagesLeadToTheInstallationPageIfThereIsOne(t *testing.T) {
	t.Parallel()
	h := fixtureOf(t, storetest.Borrow(t), evidencetest.Options{Index: policy.IndexApt})
	wantNoText(t, h.get("/indexes").body, ">Install</a>", "installation page", "details>")

	board, err := dashboard.New(dashboard.Config{Reader: h.reader})
	testkit.Check(t, err)
	board.SetInstallPage(func() string { return "https://example.org/install/" })
	h.server = httptest.NewServer(board.Handler())
	t.Cleanup(h.server.Close)
	for _, path := range []string{"/", "/indexes"} {
		wantText(t, h.get(path).body, `href="https://example.org/install/">Install</a>`)
	}
	wantText(t, h.get("/indexes").body, `follow the <a href="https://example.org/install/">installation page</a>`, "<details>", "</details>")
}
