package dashboard_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// exempt has the admins exempt a file from the rules of indexes.
func (h *fixture) exempt(content string, lasts time.Duration) {
	h.t.Helper()
	now := attest.At(time.Now())
	a := attest.Approval{
		Kind: attest.ApprovalListing, Digests: []attest.Digest{attest.SHA256([]byte(content))}, Reason: "cannot be built again", At: now, Until: now.Add(lasts),
	}
	e, err := a.Seal(h.world.Admins[0])
	testkit.Check(h.t, err)
	testkit.Check(h.t, h.writer.Exempt(h.t.Context(), e.Digest(), a, 1, h.record(e)))
}

func TestEveryPageSaysWhatIsExemptAndWhatSoonEnds(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	release := h.open("hello", "1.0")
	h.publish()
	pages := []string{"/", "/releases/" + release.ID.String(), "/indexes", "/log", "/log/0"}
	for _, path := range pages {
		wantNoText(t, h.page(path), "The admins have exempted")
	}
	h.exempt("firmware", 60*24*time.Hour)
	h.publish()
	for _, path := range pages {
		wantText(t, h.page(path), `The admins have exempted <a href="/indexes#exempt">1 file</a> from the rules of repositories.`)
		wantNoText(t, h.page(path), "The exemption ends soon")
	}
	h.exempt("driver", 10*24*time.Hour)
	h.publish()
	for _, path := range pages {
		wantText(t, h.page(path), `<a href="/indexes#exempt">2 files</a> from the rules of repositories. <b>The exemption ends soon for 1 of them.</b>`)
	}
}

func TestEveryPageSaysWhatIsExemptByName(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	now := attest.At(time.Now())
	for _, e := range []*attest.Envelope{
		h.world.ExemptNames(t, now-100, now.Add(time.Hour), "firefox", "linux", "linux-lts"),
		h.world.ExemptNames(t, now-50, now-40, "firefox"),
	} {
		testkit.Check(t, h.writer.ExemptNames(t.Context(), e.Digest(), testkit.Must(attest.ParseNameExemption(e.Payload)), 1, h.record(e)))
	}
	h.publish()
	wantText(t, h.page("/"), `all versions of <a href="/indexes#exempt-names">2 packages</a>`)
	wantText(t, h.page("/indexes"), ">linux, linux-lts<", "<b>ends soon</b>")
}

func TestThePageOfRepositoriesHasTheLinesForUsersAsText(t *testing.T) {
	t.Parallel()
	h := fixtureOf(t, storetest.Borrow(t), evidencetest.Options{Index: policy.IndexApt}, func(p *policy.Policy) {
		p.Suites[0].Indexes[0].PublishedAs = "<i>$(id)"
	})
	page := h.page("/indexes")
	wantText(t, page,
		`"${repository:?}" '<i>$(id)' >/etc/apt/sources.list.d/`,
		`reprosign-verify enable log-example-org-stable-main --apt "${repository:?}" --trust trust.json`,
		"the trust file has policy 1 with the checksum "+h.world.Version.Digest.String(),
		"over a channel other than the repository's server",
		"packages that were not rebuilt")
	wantNoText(t, page, "<i>")
}

func TestThePageOfRepositoriesHasNoLinesForAPolicyWithoutIndexes(t *testing.T) {
	t.Parallel()
	wantNoText(t, newFixture(t).page("/indexes"), "reprosign-verify", "#enable")
}
