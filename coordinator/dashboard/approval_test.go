package dashboard_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	twoOfThree = "approved by 2 of 3, not rebuilt"
	// markup is text that would run a script, or leave its element, if a page did not escape it.
	markup = `</code></pre></q><script>alert(1)</script><img src=x onerror="alert(2)"> &amp; {{.}}`
)

// newApprovingFixture is a fixture whose policy lets 2 of 3 approvers approve files and
// tags.
func newApprovingFixture(t testing.TB, changes ...func(*policy.Policy)) *fixture {
	return fixtureOf(t, storetest.Borrow(t), evidencetest.Options{Approvals: true}, changes...)
}

// approval is a file or tag on its way through the store.
type approval struct {
	*evidencetest.Approved

	id  attest.Digest
	job coordinator.ApprovedJob // leased, once the decision is published
}

func (a approval) path() string { return "/approvals/" + a.id.String() }

// approvedFile returns the approval of a file whose content is its name.
func (h *fixture) approvedFile(name, reason string) *evidencetest.Approved {
	x := h.world.NewApprovedFile()
	x.SetFile([]byte(name))
	x.Approval.Name, x.Approval.Reason = name, reason
	return x
}

func (h *fixture) approvedTag(name, message string) *evidencetest.Approved {
	h.t.Helper()
	text, err := attest.Tag{
		Commit: strings.Repeat("a1", 20), Name: name, Tagger: "Release team", Email: "release@example.org", At: evidencetest.Opened, Zone: "+0000", Message: message + "\n",
	}.Text()
	testkit.Check(h.t, err)
	x := h.world.NewApprovedTag()
	testkit.Check(h.t, x.Approval.SetTag("hello", text))
	x.Content = []byte(text)
	return x
}

// logApproval stores the decision about an approval, and publishes no checkpoint.
func (h *fixture) logApproval(x *evidencetest.Approved) approval {
	h.t.Helper()
	x.Sign(h.t)
	var state attest.State
	if x.Approval.Kind == attest.ApprovedFile {
		var err error
		_, state, err = attest.HashArtifact(bytes.NewReader(x.Content), x.Approval.Name, "file")
		testkit.Check(h.t, err)
	}
	testkit.Check(h.t, h.writer.RequestApproved(h.t.Context(), x.SealedApproval, x.Approval, state))
	testkit.Check(h.t, h.writer.DecideApproved(h.t.Context(), h.claimApproval(), coordinator.ApprovedDecision{
		Envelope: x.SealedDecision, Decision: x.Decision, Entry: h.entry(x.SealedDecision, x.Signer),
	}))
	return approval{Approved: x, id: x.SealedApproval.Digest()}
}

func (h *fixture) claimApproval() coordinator.ApprovedJob {
	h.t.Helper()
	jobs, err := h.writer.ClaimApproved(h.t.Context(), 2, time.Hour)
	if err != nil || len(jobs) != 1 {
		h.t.Fatalf("%d approvals are due, expected one: %v", len(jobs), err)
	}
	return jobs[0]
}

// decideApproval publishes the decision about an approval.
func (h *fixture) decideApproval(x *evidencetest.Approved) approval {
	h.t.Helper()
	a := h.logApproval(x)
	h.publish()
	a.job = h.claimApproval()
	return a
}

// signApproval brings an approval all the way.
func (h *fixture) signApproval(x *evidencetest.Approved) approval {
	h.t.Helper()
	a := h.decideApproval(x)
	_, index, err := h.writer.ApprovedDecision(h.t.Context(), x.SealedDecision.Digest())
	testkit.Check(h.t, err)
	made, err := attest.ApprovedSigned{
		Signer: x.Signer.Name(), Decision: x.SealedDecision.Digest(), LogIndex: index, Certificate: x.Decision.Certificate, Signature: attest.SHA256(x.Signature),
	}.Seal(x.Signer)
	testkit.Check(h.t, err)
	bundle := x.Bundle(h.t)
	encoded, err := bundle.Encode()
	testkit.Check(h.t, err)
	testkit.Check(h.t, h.writer.FinishApproved(h.t.Context(), a.id, coordinator.SignedApproved{
		Decision: x.SealedDecision.Digest(), Certificate: bundle.Certificate, Signature: x.Signature, Entry: h.entry(made, x.Signer), Evidence: encoded,
	}))
	h.publish()
	return a
}

func (h *fixture) expectStatus(status int, paths ...string) {
	h.t.Helper()
	for _, path := range paths {
		if a := h.get(path); a.status != status {
			h.t.Errorf("%q: status %d, expected %d: %.300s", path, a.status, status, a.body)
		}
	}
}

func TestASignedApprovalSaysWhoApprovedWhatAndItsDownloadsVerify(t *testing.T) {
	t.Parallel()
	h := newApprovingFixture(t)
	a := h.signApproval(h.approvedFile("image.iso", "monthly image"))
	wantText(t, h.page(a.path()), "Signed: "+twoOfThree, "approver-1, approver-2", "requires 2 of 3", "monthly image", a.Approval.Until.String(),
		a.Approval.SHA256.String(), "unwitnessed", "reprosign verify image.iso --accept-approved", "gpg --verify image.iso.asc image.iso")
	for _, path := range []string{"/approvals", "/suites/stable", "/log"} {
		wantText(t, h.page(path), a.path(), twoOfThree)
	}
	for _, path := range []string{a.path(), "/approvals"} {
		wantNoText(t, h.page(path), "status good", "verdict good", `href="#i-check"`)
	}
	wantText(t, h.page("/log"), "decided to sign file image.iso", "signed the file or tag of entry 1: approved, not rebuilt")
	for _, path := range []string{"/suites/stable", "/policies/1"} {
		wantText(t, h.page(path), "approver-3")
	}

	shown := decode[dashboard.ApprovalPage](h, "/api/v1"+a.path())
	bundle, err := evidence.ParseApproved([]byte(h.page(shown.Evidence)))
	testkit.Check(t, err)
	certificate, err := openpgp.ParseCertificate([]byte(h.page("/certificates/" + shown.Certificate + ".asc")))
	testkit.Check(t, err)
	armored, err := openpgp.Dearmor([]byte(h.page(shown.Armored)))
	testkit.Check(t, err)
	for _, signature := range [][]byte{bundle.Signature, armored, []byte(h.page(shown.Binary))} {
		_, err = openpgp.Verify(certificate, signature, bytes.NewReader(a.Content))
		testkit.Check(t, err)
	}
	for path, name := range map[string]string{shown.Evidence: "image.iso.evidence.json", shown.Armored: "image.iso.asc"} {
		wantText(t, h.get(path).header.Get("Content-Disposition"), "filename="+name)
	}
	if got := decode[dashboard.Suite](h, "/api/v1/suites/stable").ApprovalCertificates; len(got) != 1 || got[0] != shown.Certificate {
		t.Errorf("the suite names the certificates %v for approvals", got)
	}
	h.expectStatus(http.StatusNotFound, a.path()+"/signature", a.path()+"/image.iso.asc", "/approvals/x", "/approvals/"+a.Approval.SHA256.String())
}

func TestAnApprovalIsShownFromItsPublishedDecisionOnWithItsReason(t *testing.T) {
	t.Parallel()
	h := newApprovingFixture(t, func(p *policy.Policy) { p.Insecure = true })
	a := h.logApproval(h.approvedFile("image.iso", "monthly image"))
	downloads := []string{"/api/v1" + a.path() + "/evidence", a.path() + "/signature.asc"}
	h.expectStatus(http.StatusNotFound, append(downloads, a.path())...)
	wantText(t, h.page("/approvals"), "Nothing was signed by approval yet.")

	h.publish()
	testkit.Check(t, h.writer.RetryApproved(t.Context(), h.claimApproval(), "the HSM is locked", time.Unix(1, 0), false))
	wantText(t, h.page(a.path()), "Not signed yet:</b> the HSM is locked", "It can be signed until", "The policy has the mark <i>insecure</i>")
	wantText(t, h.page("/approvals"), "the HSM is locked", "insecure")

	testkit.Check(t, h.writer.RefuseApproved(t.Context(), h.claimApproval(), "the approval has ended"))
	wantText(t, h.page(a.path()), "Not signed:</b> the approval has ended")
	wantNoText(t, h.page(a.path()), "Check it yourself", "Downloads")
	h.expectStatus(http.StatusNotFound, downloads...)
}

func TestAWithdrawnApprovalKeepsItsEvidenceAndGivesNoSignature(t *testing.T) {
	t.Parallel()
	h := newApprovingFixture(t)
	a := h.signApproval(h.approvedFile("image.iso", "monthly image"))
	if cache := h.get(a.path() + "/signature.sig").header.Get("Cache-Control"); cache != "no-cache" {
		t.Errorf("a cache may serve the signature after a withdrawal: %s", cache)
	}
	w := h.withdrawFile(a.Approval.SHA256)
	page := h.page(a.path())
	wantText(t, page, "Do not use this file:</b> withdrawn by admin admin-1: "+w.Reason, "It was signed before the withdrawal.")
	wantNoText(t, page, "signature.asc", "Check it yourself", w.Reason)
	h.expectStatus(http.StatusGone, a.path()+"/signature.asc", a.path()+"/signature.sig")
	h.expectStatus(http.StatusOK, "/api/v1"+a.path()+"/evidence")
	wantText(t, h.get("/api/v1/artifacts/"+a.Approval.SHA256.String()).body, `"Withdrawn"`)
}

func TestTheTextOfATagAndAReasonStayText(t *testing.T) {
	t.Parallel()
	h := newApprovingFixture(t)
	x := h.approvedTag("release/v1.2;rm", markup)
	x.Approval.Reason = markup
	a := h.signApproval(x)
	wantText(t, h.page(a.path()), x.Approval.Text, "reprosign verify --tag 'release/v1.2;rm' --accept-approved", "release_v1.2;rm.evidence.json")
	for _, path := range []string{a.path(), "/approvals", "/suites/stable"} {
		wantText(t, h.page(path), markup)
		wantNoText(t, h.page(path), "<script>alert", "<img src=x")
	}
}

func TestApprovalsAreFoundByDigestAndNameAndListedInParts(t *testing.T) {
	t.Parallel()
	h := newApprovingFixture(t)
	// The second approval was decided before the first one was signed.
	second := h.decideApproval(h.approvedFile("image.iso", "once more"))
	first, tag := h.signApproval(h.approvedFile("image.iso", "monthly image")), h.signApproval(h.approvedTag("v1.2", "release"))
	testkit.Check(t, h.writer.ShareApproved(t.Context(), second.id, first.SealedDecision.Digest()))
	wantText(t, h.page(second.path()), `signed for <a href="`+first.path()+`">another approval</a>`)

	for _, query := range []string{tag.id.String(), tag.id.Short(), tag.Approval.SHA256.String(), tag.Approval.SHA256.Short(), "v1.2"} {
		if to := h.get("/search?q=" + query).header.Get("Location"); to != tag.path() {
			t.Errorf("%s leads to %q, expected the tag", query, to)
		}
	}
	sum := first.Approval.SHA256.String()
	for _, path := range []string{h.get("/artifacts/" + sum).header.Get("Location"), "/search?q=image.iso"} {
		wantText(t, h.page(path), first.path(), second.path())
	}

	for query, expected := range map[string][]approval{
		"?limit=1": {tag, first, second}, "?kind=file&limit=1": {first, second}, "?sha256=" + strings.ToUpper(sum): {first, second},
		"?name=v1.2&suite=Stable": {tag}, "?suite=testing": nil,
	} {
		var got, ids []attest.Digest
		for next := query; next != ""; {
			part := decode[dashboard.Approvals](h, "/api/v1/approvals"+next)
			for _, a := range part.Approvals {
				got = append(got, a.ID)
			}
			next = part.Next
		}
		for _, a := range expected {
			ids = append(ids, a.id)
		}
		if fmt.Sprint(got) != fmt.Sprint(ids) {
			t.Errorf("%s lists %v, expected %v", query, got, ids)
		}
	}
	for _, query := range []string{"kind=image", "sha256=abc", "before=0", "before=x", "name=%ff", "state=signed"} {
		h.expectStatus(http.StatusBadRequest, "/api/v1/approvals?"+query)
	}
	h.expectStatus(http.StatusNotFound, "/suites/%ff", "/suites/%00")
}
