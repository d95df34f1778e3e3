package coverage_test

import (
	"context"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/attest/translog"
)

// repository is a test installation whose suite has one apt index, together with a follower
// of its log.
type repository struct {
	*evidencetest.World

	follower    *translog.Follower
	rules       *policy.Index
	now         attest.Time
	lastDecided *coverage.Listing // listing of the last decided index
	lastSigned  *coverage.Listing // listing of the last signed index; nil if it is lastDecided
}

// nothingStopped wraps a follower and reports no release as stopped, so that the tests need
// not sign their releases.
type nothingStopped struct{ *translog.Follower }

func (nothingStopped) Stopped(_, _ string) error { return nil }

func newRepository(t testing.TB, rule attest.IndexRule) *repository {
	t.Helper()
	certificate := evidencetest.Certify(t, "archive").Fingerprint()
	// With a third admin, two honest admins remain if a key is stolen.
	third := evidencetest.Ed25519Key(t, "third admin", "admin-3")
	w := evidencetest.New(t, evidencetest.Options{Approvals: true, Change: func(p *policy.Policy) {
		p.Admins.Keys = append(p.Admins.Keys, third.VerifierKey)
		p.Suites[0].Indexes = []policy.Index{{Name: "main", Format: policy.IndexApt, Rule: rule, Publishers: []string{"publisher"}}}
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: certificate, Use: policy.UseIndex, Index: "main"})
	}})
	w.Admins = append(w.Admins, third)
	chain, err := policy.Pin(w.Envelope)
	if err != nil {
		t.Fatal(err)
	}
	r := &repository{World: w, follower: translog.NewFollower(chain), now: evidencetest.Opened + 1000}
	r.follower.Trust(func(attest.Digest) bool { return true }) // the tests created every entry
	r.rules, err = w.Version.Suites[0].Index("main")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// follow passes the new log entries to the follower, and fails the test if the follower
// finds a problem with any of them.
func (r *repository) follow(t testing.TB) {
	t.Helper()
	facts, err := r.follower.Append(r.Log.Entries[r.follower.Size():])
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range facts {
		if f.Problem != "" {
			t.Fatalf("%s: %s", f.Kind, f.Problem)
		}
	}
}

// decide logs a decision for each package, as if it were built from a source with the same
// name and version. It returns the release of the last package.
func (r *repository) decide(t *testing.T, packages ...evidencetest.Package) (last *evidencetest.Other) {
	t.Helper()
	for _, p := range packages {
		last = r.OpenVersion(t, evidencetest.Suite, p.Name, p.Version, 1)
		last.Decide(t, r.World, evidencetest.File(t, p.FileName(), p.Content))
	}
	r.follow(t)
	return last
}

// wantSigned publishes an index that must be accepted.
func (r *repository) wantSigned(t *testing.T, packages ...evidencetest.Package) {
	t.Helper()
	if got := r.publish(t, packages...); got.Refused > 0 {
		t.Fatalf("%v is refused: %v", packages, got.Problems)
	}
}

// wantRefused publishes an index of packages, and fails the test unless exactly one package
// is refused, with a reason that contains why.
func (r *repository) wantRefused(t *testing.T, why string, packages ...evidencetest.Package) {
	t.Helper()
	if got := r.publish(t, packages...); got.Refused != 1 || !strings.Contains(got.Problems[0].Why, why) {
		t.Fatalf("%v: got %v, want %q", packages, got.Problems, why)
	}
}

func hello(version string) evidencetest.Package {
	return evidencetest.Package{Name: "hello", Version: version, Content: "hello " + version}
}

// buildListing returns the text of a Release file for an apt repository with packages, and
// the listing parsed from it.
func buildListing(t testing.TB, packages ...evidencetest.Package) (release string, l *coverage.Listing) {
	t.Helper()
	text, list := evidencetest.Repository(evidencetest.Opened, packages...)
	parsed, err := repoindex.ParseRelease([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	l, err = coverage.ReadApt(parsed, func(repoindex.File) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(list)), nil }, nil)
	if err != nil {
		t.Fatal(err)
	}
	return text, l
}

// publish judges an index of packages and, unless a package is refused, logs the decision
// to sign it.
func (r *repository) publish(t *testing.T, packages ...evidencetest.Package) coverage.Result {
	t.Helper()
	text, now := buildListing(t, packages...)
	return r.publishListing(t, text, now)
}

// publishListing is like publish for the index file text, whose parsed listing is now.
func (r *repository) publishListing(t *testing.T, text string, now *coverage.Listing) coverage.Result {
	t.Helper()
	r.now++
	newest, _ := r.follower.Newest(evidencetest.Suite, "main")
	q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, Publisher: "publisher", At: r.now, Previous: newest.Statement, MayStay: r.lastSigned}
	log := nothingStopped{r.follower}
	result := coverage.Judge(log, q, now, r.lastDecided)
	if result.Refused > 0 {
		return result
	}
	e, err := attest.IndexDecision{
		Signer: r.Signer.Name(), Request: attest.Digest{1}, Policy: r.Version.Digest, PolicySerial: r.Version.Serial,
		Suite: evidencetest.Suite, Index: "main", Rule: r.rules.Rule, Decided: r.now, Date: r.now, Previous: newest.Statement,
		File:   attest.IndexFile{SHA256: attest.SHA256([]byte(text)), SHA512: sha512.Sum512([]byte(text)), Size: int64(len(text))},
		Counts: result.Counts, Removed: result.Removed, Barred: result.Barred,
	}.Seal(r.Signer)
	if err != nil {
		t.Fatal(err)
	}
	r.Log.Append(t, e, r.Signer.VerifierKey)
	r.follow(t)
	// The signer judges again when the decision is in the log.
	if again := coverage.Judge(log, q, now, r.lastDecided); !reflect.DeepEqual(again, result) || result.Omitted(r.follower, e.Digest()) {
		t.Errorf("before its decision: %+v, after it: %+v", result, again)
	}
	r.lastDecided = now
	return result
}

func TestTwoEntriesThatCallOneFileByDifferentNamesCoverNothing(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	o := r.OpenVersion(t, evidencetest.Suite, "hello", "1", 1)
	o.Decide(t, r.World, evidencetest.File(t, "hello_1_amd64.deb", "hello"))
	r.follow(t)
	hello := evidencetest.Package{Name: "hello", Version: "1", Content: "hello"}
	liar := evidencetest.Package{Name: "bash", Version: "99", Content: "hello", File: "hello_1_amd64.deb"}
	for _, order := range [][]evidencetest.Package{{hello, liar}, {liar, hello}} {
		if got := r.publish(t, order...); got.Refused != 1 || !strings.Contains(got.Problems[0].Why, "another name, version or architecture") {
			t.Errorf("got %+v", got)
		}
	}
	if got := r.publish(t, hello); got.Counts != (attest.Counts{Packages: 1, Covered: 1}) {
		t.Errorf("the honest entry alone: %+v", got)
	}
}

func TestOtherSuitesCoverOnlyIfThePolicyNamesThem(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.OpenVersion(t, evidencetest.Suite, "hello", "1", 1).Decide(t, r.World, evidencetest.File(t, "hello_1_amd64.deb", "hello"))
	r.follow(t)
	_, now := buildListing(t, evidencetest.Package{Name: "hello", Version: "1", Content: "hello"})
	for _, also := range [][]string{nil, {evidencetest.Suite}} {
		rules := *r.rules
		rules.Also = also
		got := coverage.Judge(r.follower, coverage.Question{Suite: "other", Index: &rules, Publisher: "publisher", At: r.now}, now, nil)
		if covered := got.Refused == 0; covered != (also != nil) {
			t.Errorf("decisions of %v count: %+v", also, got)
		}
	}
}

func TestAnExemptionEnds(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	file := evidencetest.Package{Name: "firmware", Version: "1", Content: "nobody can build this"}
	if got := r.publish(t, file); got.Refused != 1 {
		t.Errorf("before the exemption: %+v", got)
	}
	r.exempt(t, file)
	if got := r.publish(t, file); got.Counts != (attest.Counts{Packages: 1, Exempt: 1}) {
		t.Errorf("while it lasts: %+v", got)
	}
	r.now += 10
	r.wantRefused(t, "its exemption has ended", file)
}

// Whoever requests an index seldom requested the packages in it.
func TestWhatItsPublisherWithdrewIsInNobodysIndex(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	o := r.OpenVersion(t, evidencetest.Suite, "hello", "1", 1)
	o.Decide(t, r.World, evidencetest.File(t, "hello_1_amd64.deb", "hello"))
	r.LogWithdrawal(t, r.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: o.ID})
	r.follow(t)
	_, now := buildListing(t, evidencetest.Package{Name: "hello", Version: "1", Content: "hello"})
	for _, publisher := range []string{r.Publisher.Name(), "archive"} {
		q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, Publisher: publisher, At: r.now}
		if got := coverage.Judge(r.follower, q, now, nil); got.Refused != 1 || !strings.Contains(got.Problems[0].Why, "withdrawn") {
			t.Errorf("requested by %s: %+v", publisher, got)
		}
	}
	// Nobody can withdraw what others have had built too.
	r.OpenVersion(t, evidencetest.Suite, "copy", "1", 1).Decide(t, r.World, evidencetest.File(t, "copy_1_amd64.deb", "hello"))
	r.follow(t)
	q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, Publisher: "archive", At: r.now}
	if got := coverage.Judge(r.follower, q, now, nil); got.Refused != 0 {
		t.Errorf("decided in another release too: %+v", got)
	}
}

func TestAnOldVersionCannotReturnBesideAnArchitectureThatChanged(t *testing.T) {
	t.Parallel()
	of := func(architecture, version string) evidencetest.Package {
		return evidencetest.Package{Name: "hello", Version: version, Architecture: architecture, Content: architecture + version}
	}
	other := evidencetest.Package{Name: "other", Version: "1", Content: "other"}
	for _, tt := range []struct {
		old, next string
		returns   bool
	}{{"amd64", "all", false}, {"all", "amd64", false}, {"amd64", "amd64", false}, {"all", "all", false}, {"amd64", "arm64", true}} {
		for _, between := range [][]evidencetest.Package{nil, {other}} { // replaced at once, or removed first
			r := newRepository(t, attest.IndexReport)
			r.publish(t, of(tt.old, "1"))
			if between != nil {
				r.publish(t, between...)
			}
			r.publish(t, of(tt.next, "2"))
			r.publish(t, other)
			if got := r.publish(t, of(tt.old, "1")); (got.Refused == 0) != tt.returns {
				t.Errorf("version 1 for %s after version 2 for %s, %d packages between: %+v", tt.old, tt.next, len(between), got)
			}
		}
	}
}

func TestAnOldVersionGoesWhenItsExemptionEnds(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexReport)
	first := evidencetest.Package{Name: "hello", Version: "1", Content: "first"}
	second := evidencetest.Package{Name: "hello", Version: "2", Content: "second"}
	r.publish(t, first)
	r.publish(t, second)
	r.exempt(t, first)
	if got := r.publish(t, first); got.Refused != 0 {
		t.Errorf("while it lasts: %+v", got)
	}
	r.now += 10
	if got := r.publish(t, first); got.Refused != 1 || !strings.Contains(got.Problems[0].Why, "cannot return") {
		t.Errorf("after its end: %+v", got)
	}
}

// What came in by an exemption is not what a repository had before its rule.
func TestAnEndedExemptionIsNoReasonToKeepAFile(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexNew)
	file := evidencetest.Package{Name: "firmware", Version: "1", Content: "nobody can build this"}
	r.exempt(t, file)
	if got := r.publish(t, file); got.Counts != (attest.Counts{Packages: 1, Exempt: 1}) {
		t.Errorf("while it lasts: %+v", got)
	}
	r.now += 10
	if got := r.publish(t, file); got.Refused != 1 {
		t.Errorf("after its end: %+v", got)
	}
}

// exempt logs an exemption of file that lasts ten seconds.
func (r *repository) exempt(t *testing.T, file evidencetest.Package) {
	t.Helper()
	r.exemptUntil(t, file, r.now+10, r.Admins[0], r.Admins[1])
}

// exemptUntil logs an exemption of file that ends at until, signed by the admins first and
// second.
func (r *repository) exemptUntil(t *testing.T, file evidencetest.Package, until attest.Time, first, second attest.SigningKey) {
	t.Helper()
	e := evidencetest.Exempt(t, []attest.SigningKey{first, second}, r.now, until, attest.SHA256([]byte(file.Content)))
	r.Log.Record(t, attest.RecordApproval, r.Coordinator, e)
	r.follow(t)
}

// Clients that look at nothing but the SHA-512 would install another file.
func TestBothDigestsOfAPackageAreCompared(t *testing.T) {
	t.Parallel()
	for _, rule := range attest.IndexRules() {
		r := newRepository(t, rule)
		r.OpenVersion(t, evidencetest.Suite, "hello", "1", 1).Decide(t, r.World, evidencetest.File(t, "hello_1_amd64.deb", "hello"))
		r.follow(t)
		hello := evidencetest.Package{Name: "hello", Version: "1", Content: "hello", SHA512: fmt.Sprintf("%x", sha512.Sum512([]byte("hello")))}
		if got := r.publish(t, hello); got.Refused != 0 {
			t.Errorf("%s, its own: %+v", rule, got)
		}
		hello.SHA512 = fmt.Sprintf("%x", sha512.Sum512([]byte("evil")))
		if got := r.publish(t, hello); got.Refused != 1 || !strings.Contains(got.Problems[0].Why, "SHA512") {
			t.Errorf("%s, another file's: %+v", rule, got)
		}
		hello.Name, hello.File = "Hello", "hello_1_amd64.deb" // no decision can cover a name with a capital
		if got := r.publish(t, hello); got.Refused != 1 || !strings.Contains(got.Problems[0].Why, "SHA512") {
			t.Errorf("%s, another file's in an irregular entry: %+v", rule, got)
		}
	}
}

func TestAKeptFileThatLeftCountsAsNew(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexNew)
	_, r.lastDecided = buildListing(t, hello("1"))
	r.wantSigned(t, hello("1"))
	r.wantSigned(t)
	r.wantRefused(t, "because it left the index", hello("1"))
}

func TestAnExemptionDoesNotOverrideAWithdrawal(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexReport)
	r.Withdraw(t, r.decide(t, hello("1")).ID)
	r.exempt(t, hello("1"))
	r.wantRefused(t, "withdrawn", hello("1"))
}

func TestAnEntryMustSayWhatTheLogSaysOfItsFile(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"))
	for why, change := range map[string]func(*evidencetest.Package){
		"architecture than in its file name": func(p *evidencetest.Package) { p.Architecture = "arm64" },
		"source bash 1, but":                 func(p *evidencetest.Package) { p.Source = "bash" },
		"source hello 2, but":                func(p *evidencetest.Package) { p.Source = "hello (2)" },
	} {
		p := hello("1")
		p.File = p.FileName()
		change(&p)
		r.wantRefused(t, why, p)
	}
	withEpoch := hello("1")
	withEpoch.Version, withEpoch.Source = "1:1", "hello (1)"
	r.wantRefused(t, "another entry", hello("1"), withEpoch)
	r.wantSigned(t, hello("1"))
}

func TestTheSHA512OfAnotherDecidedFileDoesNotPass(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"), hello("2"))
	p := hello("2")
	p.SHA512 = fmt.Sprintf("%x", sha512.Sum512([]byte(hello("1").Content)))
	r.wantRefused(t, "SHA512", p)
}

func TestTheSHA512OfAnotherFileOfTheSameReleaseDoesNotPass(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	p := hello("1")
	other := evidencetest.File(t, "hello-debug_1_amd64.deb", "another file")
	own := evidencetest.File(t, p.FileName(), p.Content)
	r.OpenVersion(t, evidencetest.Suite, p.Name, p.Version, 1).Decide(t, r.World, other, own)
	r.follow(t)
	p.SHA512 = other.SHA512.String()
	r.wantRefused(t, "SHA512", p)
	p.SHA512 = own.SHA512.String()
	r.wantSigned(t, p)
}

// A release whose decision the witnesses saw too late is opened again.
func TestADecisionThatWasSeenTooLateCoversNothing(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"))
	next := r.OpenVersion(t, evidencetest.Suite, "hello", "1", 2)
	r.follow(t)
	r.wantRefused(t, "no decision", hello("1"))
	next.Decide(t, r.World, evidencetest.File(t, hello("1").FileName(), hello("1").Content))
	r.follow(t)
	r.wantSigned(t, hello("1"))
}

func TestAnEntryThatCanNeverBeCoveredIsUncovered(t *testing.T) {
	t.Parallel()
	for _, p := range []evidencetest.Package{
		{Name: "Hello", Version: "1", Content: "capital"},
		{Name: "hello_2", Version: "1", Content: "underscore"},
		{Name: "hello", Version: "1:1", Content: "escape", File: "hello_1%3a1_amd64.deb"},
	} {
		if got := newRepository(t, attest.IndexReport).publish(t, p); got.Refused != 0 || len(got.Uncovered) != 1 {
			t.Errorf("%s under rule report: %+v", p.Content, got)
		}
		r := newRepository(t, attest.IndexAll)
		r.wantRefused(t, "; correct that in the package or in its entry, or ask the admins to exempt", p)
		r.exempt(t, p)
		r.wantSigned(t, p)
	}
}

func TestAnUnderscoreIsCoveredOnlyInAPackageOfATag(t *testing.T) {
	t.Parallel()
	p := evidencetest.Package{Name: "tiny_exporter", Version: "1.0", Content: "underscore"}
	r := newRepository(t, attest.IndexAll)
	r.decide(t, p)
	r.wantRefused(t, "only the packages of a Git tag may have; correct that", p)

	_, l := buildListing(t, p)
	q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, At: r.now}
	if got := coverage.Judge(tagged{r.follower}, q, l, nil); got.Counts.Covered != 1 {
		t.Errorf("from a tag: got %+v, want it covered", got)
	}
}

// A monitor must find the removals that an older signer has logged, for which these files were only exempt.
func TestARollbackOfANameWithAnUnderscoreRecordsWhatOlderSignersRecord(t *testing.T) {
	t.Parallel()
	lower := evidencetest.Package{Name: "tiny_exporter", Version: "1", Content: "lower"}
	higher := evidencetest.Package{Name: "tiny_exporter", Version: "2", Content: "higher"}
	r := newRepository(t, attest.IndexAll)
	r.decide(t, lower, higher)
	r.exempt(t, lower)
	_, before := buildListing(t, higher)
	_, now := buildListing(t, lower)
	q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, At: r.now}
	covered := coverage.Judge(tagged{r.follower}, q, now, before)
	exempt := coverage.Judge(r.follower, q, now, before)
	if len(exempt.Removed) == 0 {
		t.Fatalf("the rollback removes nothing: %+v", exempt)
	}
	if !reflect.DeepEqual(covered.Removed, exempt.Removed) {
		t.Errorf("got the removals %v, want %v", covered.Removed, exempt.Removed)
	}
}

func TestReadingStopsAtTheNextEntryWhenItsTimeIsOver(t *testing.T) {
	t.Parallel()
	text, list := evidencetest.Repository(evidencetest.Opened, hello("1"))
	release, err := repoindex.ParseRelease([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	l, err := coverage.ReadAptContext(ctx, release, func(repoindex.File) (io.ReadCloser, error) {
		cancel()
		return io.NopCloser(strings.NewReader(list)), nil
	}, nil)
	if !errors.Is(err, context.Canceled) || l.Len() != 0 {
		t.Errorf("%d packages were read: %v", l.Len(), err)
	}
}
