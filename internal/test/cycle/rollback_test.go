package cycle_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/rollback"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// twoIndexes is an installation whose suite has an index for apt and an index for rpm.
type twoIndexes struct {
	*harness.Installation

	www       string   // the directory that clients read
	adminKeys []string // as many as a permission needs
	releases  map[string]attest.Digest
	files     map[string][]string // by version
	printed   []string
}

func startTwoIndexes(t *testing.T, versions ...string) *twoIndexes {
	t.Helper()
	certificate, device := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{certificate}, Change: func(p *policy.Policy) {
		s := &p.Suites[0]
		for _, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexRPM} {
			x := policy.Index{Name: string(format), Format: format, Rule: attest.IndexAll, Relations: format == policy.IndexApt, Publishers: []string{"publisher"}}
			testkit.Check(t, policyedit.DeclareIndex(s, x))
			s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: certificate.Certificate.Fingerprint(), Use: policy.UseIndex, Index: x.Name, Shared: true})
		}
	}})
	keys := (&harness.Repository{Installation: h, IndexDevice: device, IndexCertificate: certificate.Certificate}).PrepareWorkspace(t).Dir
	v := &twoIndexes{
		Installation: h,
		www:          t.TempDir(),
		adminKeys:    []string{filepath.Join(keys, "alice.pem"), filepath.Join(keys, "bob.pem")},
		releases:     map[string]attest.Digest{},
		files:        map[string][]string{},
	}
	for _, version := range versions {
		dir := t.TempDir()
		r := harness.WriteCatalogue(t, dir, version, 1)[0]
		r.Files = append(r.Files, harness.WriteRPMCatalogue(t, dir, version, 1)[0].Files...)
		v.files[version] = r.Files
		v.releases[version] = h.RebuildPackages(t, r)
		h.AwaitState(t, v.releases[version], bus.StateSigned)
	}
	return v
}

// newPublisher returns a client as one command has it.
func (v *twoIndexes) newPublisher() *publisher.Client {
	c := &publisher.Client{Conn: v.PublisherConn, Name: v.Publisher.Name(), Key: v.Publisher, Trust: evidence.Trust{Policy: v.Pinned}, Policy: v.Version}
	c.SetTimeout(10 * testkit.Patience)
	return c
}

func ignoreResult(*signindex.Result) error { return nil }

func (v *twoIndexes) publish(t *testing.T, p publish.Change) {
	t.Helper()
	testkit.Check(t, publish.Run(t.Context(), v.newPublisher(), p, ignoreResult))
}

// rollBack calls RollBack, agrees to each question after it has called whenAsked, and returns the number of questions.
func (v *twoIndexes) rollBack(t *testing.T, q rollback.Options, whenAsked func()) (questions int) {
	t.Helper()
	record := func(format string, args ...any) { v.printed = append(v.printed, fmt.Sprintf(format, args...)) }
	c := statement.Client{Note: record, Warn: record, Done: record, Hint: record}
	c.Confirm = func(context.Context, string) (bool, error) {
		questions++
		whenAsked()
		return true, nil
	}
	q.Keys = v.adminKeys
	testkit.Check(t, rollback.Run(t.Context(), c, v.newPublisher(), q, ignoreResult))
	return questions
}

// wantListed checks the versions that both indexes list.
func (v *twoIndexes) wantListed(t *testing.T, want ...string) {
	t.Helper()
	for _, index := range []string{"dists/stable/Release", "repodata/repomd.xml"} {
		var got []string
		testkit.Check(t, testkit.Must(signindex.Read(filepath.Join(v.www, index))).Packages(func(e repoindex.Entry) error {
			got = append(got, strings.TrimSuffix(e.Version, "-1"))
			return nil
		}))
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("versions in %s (-want +got):\n%s", index, diff)
		}
	}
}

func (v *twoIndexes) wantWithdrawn(t *testing.T, want ...string) {
	t.Helper()
	for version, release := range v.releases {
		got := testkit.Must(v.Reader.View(t.Context(), release)).State == bus.StateWithdrawn
		if got != slices.Contains(want, version) {
			t.Errorf("release %s: withdrawn = %t, want %t", version, got, !got)
		}
	}
}

func TestARollbackAsksOnceAndTakesAptAndDnfToTheSameRelease(t *testing.T) {
	t.Parallel()
	v := startTwoIndexes(t, "1.0", "1.1", "1.2")
	v.publish(t, publish.Change{Dir: v.www, Keep: "all", Add: slices.Concat(v.files["1.0"], v.files["1.1"], v.files["1.2"])})

	toDeb := rollback.Options{Packages: v.files["1.0"][:1], Dir: v.www}
	if n := v.rollBack(t, toDeb, func() { v.wantWithdrawn(t) }); n != 1 {
		t.Errorf("%d questions, want 1", n)
	}
	v.wantListed(t, "1.0")
	v.wantWithdrawn(t, "1.2")
	harness.Expect(t, strings.Join(v.printed, "\n"), "hello 1.1 is skipped because", "hello 1.1-1 is skipped because")

	if n := v.rollBack(t, rollback.Options{Packages: []string{"hello"}, Dir: v.www}, func() {}); n != 0 {
		t.Errorf("a repeated rollback has %d questions, want 0", n)
	}
	v.wantListed(t, "1.0")
	v.wantWithdrawn(t, "1.2")
}
