package coverage_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// tagged is a log whose releases all are from Git tags.
type tagged struct{ *translog.Follower }

func (tagged) DecidedFromTag(_, _ string) bool { return true }

func TestAPackageOfATagIsCoveredOnlyAsWhatItsNameSays(t *testing.T) {
	t.Parallel()
	const (
		long        = "hello_1.2.0-rc1_linux_amd64.deb"
		withV       = "hello_v1.2.0-rc1_amd64.deb"
		versionless = "hello_linux_amd64.deb"
		server      = "hello-server_1.2.0~rc1-1_amd64.deb"
		foreign     = "openssh_1.2.0~rc1_amd64.deb"
		source      = "hello (1.2.0-rc1)"
	)
	r := newRepository(t, attest.IndexAll)
	var files []attest.Artifact
	for _, name := range []string{server, long, versionless, withV, foreign} {
		files = append(files, evidencetest.File(t, name, name))
	}
	r.OpenVersion(t, evidencetest.Suite, "hello", "1.2.0-rc1", 1).Decide(t, r.World, files...)
	r.follow(t)
	for p, covered := range map[evidencetest.Package]int{
		{File: long, Name: "hello", Version: "1.2.0~rc1"}:                      1,
		{File: withV, Name: "hello", Version: "1.2.0~rc1-1"}:                   1,
		{File: server, Name: "hello-server", Version: "1.2.0~rc1-1"}:           1,
		{File: long, Name: "hello", Version: "1.2.0"}:                          0,
		{File: long, Name: "hello", Version: "9", Source: source}:              0,
		{File: long, Name: "hello", Version: "1.2.0~rc1", Source: "openssh"}:   0,
		{File: long, Name: "hello", Version: "1.2.0~rc1", Architecture: "all"}: 0,
		{File: long, Name: "hello-server", Version: "1.2.0~rc1"}:               0,
		{File: withV, Name: "hello", Version: "v1.2.0-rc1", Source: source}:    0,
		{File: versionless, Name: "hello", Version: "linux", Source: source}:   0,
		{File: versionless, Name: "hello", Version: "linux"}:                   0,
		{File: foreign, Name: "openssh", Version: "1.2.0~rc1"}:                 0,
	} {
		p.Content = p.File
		_, l := buildListing(t, p)
		q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, At: r.now}
		if got := coverage.Judge(tagged{r.follower}, q, l, nil); got.Counts.Covered != covered {
			t.Errorf("%+v: got %+v", p, got)
		}
		if covered == 1 && coverage.Judge(r.follower, q, l, nil).Refused == 0 {
			t.Errorf("%+v is covered also without a tag", p)
		}
	}
}

// compareRelations logs a policy under which the index has a rule, compares relations, and counts the
// decisions of the suite testing too.
func (r *repository) compareRelations(t testing.TB, rule attest.IndexRule) {
	t.Helper()
	next := r.Policy
	next.Serial, next.Previous = next.Serial+1, r.Version.Digest
	other := next.Suites[0]
	other.Name, other.Indexes, other.Approvals = "testing", nil, nil
	other.Certificates = []policy.Certificate{{Fingerprint: strings.Repeat("A", 40), Use: policy.UseArtifacts}}
	next.Suites, next.Publishers = []policy.Suite{next.Suites[0], other}, slices.Clone(next.Publishers)
	next.Publishers[0].Suites = []string{evidencetest.Suite, other.Name}
	next.Suites[0].Indexes = slices.Clone(next.Suites[0].Indexes)
	r.rules = &next.Suites[0].Indexes[0]
	r.rules.Rule, r.rules.Relations, r.rules.Also = rule, true, []string{other.Name}
	r.Use(t, r.Seal(t, next))
	r.Log.Record(t, attest.RecordPolicy, r.Coordinator, r.Envelope)
	r.follow(t)
}

// vote logs a decision about a package and its relations, of which it has none.
func (r *repository) vote(t *testing.T, suite string, p evidencetest.Package) {
	t.Helper()
	r.OpenVersion(t, suite, p.Name, p.Version, 1).Decide(t, r.World, withRelations(t, p)...)
	r.follow(t)
}

func withRelations(t testing.TB, p evidencetest.Package) attest.Artifacts {
	t.Helper()
	file := evidencetest.File(t, p.FileName(), p.Content)
	text := fmt.Sprintf("deb: %v\npackage: %s\nversion: %s\narchitecture: amd64\n", file.SHA256, p.Name, p.Version)
	value, _, err := attest.DeriveRelations.Hash(strings.NewReader(text), file.Name)
	if err != nil {
		t.Fatal(err)
	}
	return attest.Artifacts{file, value}
}

func (r *repository) wantCounts(t *testing.T, want attest.Counts, packages ...evidencetest.Package) {
	t.Helper()
	if got := r.publish(t, packages...); got.Refused > 0 || got.Counts != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func essential(p evidencetest.Package) evidencetest.Package {
	p.Fields = "Essential: yes\n"
	return p
}

var (
	oneCompared   = attest.Counts{Packages: 1, Covered: 1}
	oneUncompared = attest.Counts{Packages: 1, Covered: 1, Uncompared: 1}
)

func TestAnEntryWithOtherRelationsThanItsPackageIsNotCovered(t *testing.T) {
	t.Parallel()
	r, p := newRepository(t, attest.IndexReport), hello("1")
	r.compareRelations(t, attest.IndexReport)
	r.vote(t, evidencetest.Suite, p)
	r.wantCounts(t, attest.Counts{Packages: 1}, essential(p))
	for _, rule := range []attest.IndexRule{attest.IndexNew, attest.IndexAll} {
		r.compareRelations(t, rule)
		r.wantRefused(t, coverage.OtherRelations, essential(p)) // even though it was listed so
		r.wantRefused(t, coverage.OtherRelations, p, essential(p))
		r.wantRefused(t, coverage.OtherRelations, essential(p), p)
	}
	r.wantCounts(t, oneCompared, p, p)
	r.exempt(t, p)
	r.wantCounts(t, attest.Counts{Packages: 1, Exempt: 1}, essential(p))
}

func TestAPublisherCannotLeaveOutTheVoteOnRelations(t *testing.T) {
	t.Parallel()
	r, p := newRepository(t, attest.IndexAll), hello("1")
	r.compareRelations(t, attest.IndexAll)
	r.decide(t, p)
	r.wantRefused(t, "which the policy required; submit or import its source again", p)
	r.vote(t, evidencetest.Suite, p)
	r.wantCounts(t, oneCompared, p)
}

func TestAnEarlierPackageStaysCoveredWhileItsRelationsStay(t *testing.T) {
	t.Parallel()
	r, p := newRepository(t, attest.IndexAll), hello("1")
	r.decide(t, p)
	r.wantSigned(t, essential(p))
	r.wantCounts(t, attest.Counts{Packages: 1, Covered: 1}, p) // nothing is compared yet
	r.compareRelations(t, attest.IndexAll)
	r.wantRefused(t, "differ from those in the last signed index", essential(p))
	r.wantCounts(t, oneUncompared, p)
	r.exempt(t, p)
	r.wantCounts(t, attest.Counts{Packages: 1, Exempt: 1}, essential(p))
}

func TestAnEarlierPackageCannotLeaveAndReturnWithOtherRelations(t *testing.T) {
	t.Parallel()
	for _, stays := range [][]evidencetest.Package{nil, {hello("1")}} { // it is removed, or replaced
		r, p := newRepository(t, attest.IndexAll), hello("2")
		r.decide(t, hello("1"), p)
		r.compareRelations(t, attest.IndexAll)
		r.wantCounts(t, oneUncompared, p)
		r.exempt(t, hello("1"))
		r.wantSigned(t, stays...)
		r.wantRefused(t, "no longer has them", essential(p))
		r.vote(t, evidencetest.Suite, p)
		r.wantCounts(t, oneCompared, p)
	}
}

func TestALaterVoteInAnyCountedSuiteBindsAnEarlierPackage(t *testing.T) {
	t.Parallel()
	for _, suite := range []string{evidencetest.Suite, "testing"} {
		r, p := newRepository(t, attest.IndexAll), hello("1")
		r.decide(t, p)
		r.compareRelations(t, attest.IndexAll)
		r.wantCounts(t, oneUncompared, essential(p))
		r.vote(t, suite, p)
		r.wantRefused(t, coverage.OtherRelations, essential(p))
		r.wantCounts(t, oneCompared, p)
	}
}

func TestRelationsOfOtherBytesOrOfALateDecisionDoNotCount(t *testing.T) {
	t.Parallel()
	r, p, other := newRepository(t, attest.IndexAll), hello("1"), hello("2")
	r.decide(t, p, other)
	r.compareRelations(t, attest.IndexAll)
	r.vote(t, "testing", p)
	r.OpenVersion(t, "testing", p.Name, p.Version, 2) // the witnesses saw the first attempt too late
	other.Content = "another build"
	r.vote(t, "testing", other)
	r.wantCounts(t, attest.Counts{Packages: 2, Covered: 2, Uncompared: 2}, p, hello("2"))
}

func TestAPackageIsKeptOnlyWithItsRelations(t *testing.T) {
	t.Parallel()
	r, p := newRepository(t, attest.IndexReport), hello("1")
	r.wantSigned(t, p)
	r.compareRelations(t, attest.IndexNew)
	r.wantRefused(t, "differ from those in the last signed index", essential(p))
	r.wantCounts(t, attest.Counts{Packages: 1, Kept: 1}, p)
	r.decide(t, p) // without the vote on its relations
	r.wantRefused(t, "no vote on its relations", essential(p))
	r.wantCounts(t, attest.Counts{Packages: 1, Kept: 1}, p)
}
