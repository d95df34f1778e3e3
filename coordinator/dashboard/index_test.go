package dashboard_test

import (
	"crypto/sha512"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/service/health"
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

const (
	allReproduced = "each built at least twice, with the same result"
	maybeOnce     = "may include packages that were built once, not compared"
)

// vendorAlone returns a fixture whose insecure policy has an index, and is content with one
// operator.
func vendorAlone(t *testing.T, confirmed bool) *fixture {
	return fixtureOf(t, storetest.Borrow(t), evidencetest.Options{Index: policy.IndexApt}, func(p *policy.Policy) {
		p.Insecure = true
		p.Suites[0].Threshold = 1
		p.Suites[0].MaxDissent = 0
		p.Suites[0].ConfirmedBuilds = confirmed
	})
}

// requireQuorum puts a second policy in force, which has the usual threshold and is not insecure.
func (h *fixture) requireQuorum() {
	next := h.world.Policy
	next.Serial = 2
	next.Previous = h.world.Version.Digest
	next.Insecure = false
	next.Suites = slices.Clone(next.Suites)
	next.Suites[0].Threshold = threshold
	sealed := h.world.Seal(h.t, next)
	testkit.Check(h.t, h.writer.AddPolicy(h.t.Context(), 2, sealed.Digest(), sealed, h.record(sealed)))
	h.world.Use(h.t, sealed)
}

func TestAnIndexOfConfirmedBuildsIsReproducedAlthoughItsPolicyIsInsecure(t *testing.T) {
	t.Parallel()
	h := vendorAlone(t, true)
	h.signIndex(attest.Digest{}, 1)
	wantText(t, h.page("/indexes"), allReproduced)
	wantNoText(t, h.page("/indexes"), maybeOnce)
}

func TestAnIndexMayListSingleBuildsOfAnEarlierPolicy(t *testing.T) {
	t.Parallel()
	h := vendorAlone(t, false)
	h.requireQuorum()
	h.signIndex(attest.Digest{}, 1)
	wantText(t, h.page("/indexes"), maybeOnce)
	wantNoText(t, h.page("/indexes"), allReproduced)
}

// reproduces has a version of a package signed.
func (h *fixture) reproduces(name, version string) {
	h.t.Helper()
	n := h.open(name, version)
	for i := range threshold {
		h.vote(n.ID, i, build(h.t, name+version, name+"_"+version+"_amd64.deb"))
	}
	h.decide()
	h.publish()
	h.sign()
	h.publish()
}

// differs ends a version of a package with different builds, and returns the file of the first rebuilder.
func (h *fixture) differs(name, version string) attest.Digest {
	h.t.Helper()
	n := h.open(name, version)
	buildOf := func(i int) built { return build(h.t, fmt.Sprint(name, version, i), name+"_"+version+"_amd64.deb") }
	for i := range rebuilders {
		h.vote(n.ID, i, buildOf(i))
	}
	h.evaluate()
	return buildOf(0).artifacts[0].SHA256
}

func wantChanged(t *testing.T, got coordinator.ChangedPackages, want ...string) {
	t.Helper()
	all := map[string]bool{}
	for _, p := range got.Packages {
		all[p.Name+" "+p.LastReproduced+">"+p.Version] = true
	}
	wanted := map[string]bool{}
	for _, p := range want {
		wanted[p] = true
	}
	if diff := cmp.Diff(wanted, all); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got.Count != len(want) {
		t.Errorf("the list counts %d packages, want %d", got.Count, len(want))
	}
}

func TestPackagesThatNoLongerReproduceAreListed(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.reproduces("broken", "1.0")
	h.differs("broken", "2.0")
	h.differs("never", "1.0")
	h.differs("never", "2.0")
	h.reproduces("mended", "1.0")
	h.differs("mended", "2.0")
	h.reproduces("mended", "3.0")
	h.catalogue()
	wantChanged(t, decode[dashboard.Indexes](h, "/api/v1/indexes").NoLongerReproduced, "broken 1.0>2.0")
	wantText(t, h.page("/indexes"), "No longer reproduced", `<a href="/packages/broken">broken</a>`)
}

func TestExemptPackagesThatReproduceAreListed(t *testing.T) {
	t.Parallel()
	h := fixtureOf(t, storetest.Borrow(t), evidencetest.Options{Index: policy.IndexApt})
	now := attest.At(time.Now())
	for _, e := range []*attest.Envelope{
		h.world.ExemptNames(t, now-100, now.Add(time.Hour), "named", "linux", "ended"),
		h.world.ExemptNames(t, now-50, now-40, "ended"),
	} {
		testkit.Check(t, h.writer.ExemptNames(t.Context(), e.Digest(), testkit.Must(attest.ParseNameExemption(e.Payload)), 1, h.record(e)))
	}
	e := evidencetest.Exempt(t, h.world.Admins, now, now.Add(time.Hour), h.differs("driver", "1.0"))
	testkit.Check(t, h.writer.Exempt(t.Context(), e.Digest(), testkit.Must(attest.ParseApproval(e.Payload)), 1, h.record(e)))
	h.reproduces("linux", "1.0")
	h.differs("linux", "2.0")
	for _, name := range []string{"named", "driver", "ended", "other"} {
		h.reproduces(name, "2.0")
	}
	h.catalogue()
	wantChanged(t, decode[dashboard.Indexes](h, "/api/v1/indexes").ExemptButReproduced, "named >2.0", "driver >2.0")
	wantText(t, h.page("/indexes"), "Exempt, but reproduced", `<a href="/packages/driver">driver</a>`)
}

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
		"lists a withdrawn package":        {indexhealth.OfWithdrawnPackages(repository, withdrawn, nil, ""), "reprosign rollback hello=1.3"},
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
