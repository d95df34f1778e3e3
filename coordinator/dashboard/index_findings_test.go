package dashboard_test

import (
	"crypto/sha512"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// signIndex stores a signed index with so many packages, of which one is covered. It returns the digest of its decision.
func (h *fixture) signIndex(previous attest.Digest, packages int) attest.Digest {
	h.t.Helper()
	ctx := h.t.Context()
	file := attest.IndexFile{SHA256: attest.SHA256(previous[:]), SHA512: sha512.Sum512(previous[:]), Size: 1}
	q := attest.IndexRequest{Publisher: h.world.Publisher.Name(), Suite: evidencetest.Suite, Index: evidencetest.IndexName, File: file}
	request := testkit.Must(q.Seal(h.world.Publisher))
	_, err := h.writer.RequestIndex(ctx, coordinator.NewIndex{Digest: request.Digest(), Envelope: request, Request: q})
	testkit.Check(h.t, err)

	d := attest.IndexDecision{
		Signer: h.world.Signer.Name(), Request: request.Digest(), Policy: h.world.Version.Digest, PolicySerial: h.world.Policy.Serial, Suite: q.Suite, Index: q.Index, File: file,
		Rule: attest.IndexReport, Decided: attest.At(time.Now()), Previous: previous, Counts: attest.Counts{Packages: packages, Covered: 1},
	}
	decision := testkit.Must(d.Seal(h.world.Signer))
	job := testkit.Must(h.writer.ClaimIndexes(ctx, 1, time.Minute))[0]
	testkit.Check(h.t, h.writer.DecideIndex(ctx, job, coordinator.IndexDecision{
		Envelope: decision, Decision: d, Entry: h.entry(decision, h.world.Signer),
		Verdict: bus.IndexVerdict{Rule: d.Rule, Packages: packages, Covered: 1},
	}))
	h.publish()

	job = testkit.Must(h.writer.ClaimIndexes(ctx, 1, time.Minute))[0]
	fingerprint := h.world.Certificate.Fingerprint()
	made := testkit.Must(attest.IndexSigned{
		Signer: h.world.Signer.Name(), Decision: decision.Digest(), LogIndex: job.LogIndex, Certificate: fingerprint,
		Signatures: []attest.IndexSignature{{Kind: attest.DetachedBinary, Signature: file.SHA256}},
	}.Seal(h.world.Signer))
	testkit.Check(h.t, h.writer.FinishIndex(ctx, job, coordinator.SignedIndex{
		Fingerprint: fingerprint, Certificate: h.world.Certificate.Binary(), Kinds: []attest.SignatureKind{attest.DetachedBinary},
		Signatures: [][]byte{previous[:]}, Envelope: made, Entry: h.entry(made, h.world.Signer), Evidence: []byte("{}"),
	}))
	h.publish()
	return decision.Digest()
}

func TestTheLastSignedIndexIsNotGreenWhileSomethingIsWrongWithIt(t *testing.T) {
	t.Parallel()
	repository := indexhealth.Repository{Suite: evidencetest.Suite, Index: evidencetest.IndexName}
	now := time.Now()
	withdrawn := []indexhealth.ListedPackage{{Name: "hello", Version: "1.3", File: "pool/hello_1.3_all.deb"}}
	for state, c := range map[string]struct {
		finding health.Finding
		command string
	}{
		"lists a withdrawn package":        {indexhealth.OfWithdrawnPackages(repository, withdrawn, false), "reprosign rollback hello"},
		"lists a package of a revoked key": {indexhealth.OfRevokedPackages(repository, withdrawn), "reprosign publish DIR"},
		"signed only by a removed key":     {indexhealth.OfRemovedKey(repository), "reprosign publish DIR"},
		"expires soon":                     {indexhealth.OfExpiry(repository, attest.At(now)-9000, attest.At(now)+1000, now), "reprosign publish DIR"},
		"expired":                          {indexhealth.OfExpiry(repository, attest.At(now)-9000, attest.At(now)-1000, now), "reprosign publish DIR"},
	} {
		h := newFixture(t)
		h.signIndex(h.signIndex(attest.Digest{}, 1), 1)
		testkit.Check(t, h.writer.PublishFindings(t.Context(), []health.Finding{c.finding}))

		wantText(t, h.page("/"), `<b>Index</b> <a href="/indexes">`, "<code>"+c.command+"</code>")
		wantText(t, h.page("/api/v1/indexes"), `"attention"`, c.command)
		page := h.page("/indexes")
		wantText(t, page, "<code>"+c.command+"</code>")
		rows := strings.Split(page, `<td data-label="State">`)
		wantText(t, rows[1], "</svg>"+state+"</span>")
		wantNoText(t, rows[1], "status good")
		wantText(t, rows[2], "status good")
	}
}
