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

// own replaces the dashboard by one that has an owner.
func (h *fixture) own(name, address string) {
	h.t.Helper()
	board, err := dashboard.New(dashboard.Config{Reader: h.reader})
	testkit.Check(h.t, err)
	testkit.Check(h.t, board.SetOwner(name, address))
	h.server = httptest.NewServer(board.Handler())
	h.t.Cleanup(h.server.Close)
}

func TestEveryPageAndTheExportNameTheOwner(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	release := "/releases/" + h.signed("1.0", build(t, "x", "hello_1.0_amd64.deb"), nil).ID.String()
	wantText(t, h.page(release), "Get it from the admins, not from this site.")

	h.own("Müller <b>", "https://example.org/keys")
	const link = `<a href="https://example.org/keys" rel="author">Müller <b></a>`
	for _, path := range []string{"/", "/releases", release, "/rebuilders", "/log", "/no-such-page"} {
		page := h.get(path).body
		wantText(t, page, " · Müller <b></title>", "This site belongs to "+link)
		wantNoText(t, page, "Müller <b>")
	}
	wantText(t, h.page(release), "Get it from "+link)
	const want = `<https://example.org/keys>; rel="author"; title*=UTF-8''M%C3%BCller%20%3Cb%3E`
	if got := h.get("/api/v1/export").header.Get("Link"); got != want {
		t.Errorf("the export has the link %s, want %s", got, want)
	}
}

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
