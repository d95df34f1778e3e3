package apt_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch/fetchtest"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

// release is an archive whose libfoo 1:1.0-1+b1 was built in unstable, which an earlier key signed.
type release struct {
	*apttest.Archive

	buildinfo string
	cache     string
	down      atomic.Bool  // the services fail
	requests  atomic.Int64 // to the services
	lists     atomic.Int64 // of those, for lists
}

const libfooRecord = "libf/libfoo/libfoo_1.0-1+b1_amd64.buildinfo"

var (
	libfoo       = apttest.Package{Name: "libfoo1", Version: "1:1.0-1+b1", Source: "libfoo (1:1.0-1)"}
	libfooSource = apttest.Source{Name: "libfoo", Version: "1:1.0-1"}
	libfooBuilt  = time.Date(2024, 3, 1, 12, 0, 0, 0, time.UTC)
)

// newRelease makes the archive. The builder had a compiler that was in unstable for eight hours,
// two days after the build. libfoo came there after ten days, and left it after twelve.
func newRelease(t *testing.T) *release {
	t.Helper()
	r := &release{Archive: apttest.Stocked(t, "trixie"), cache: t.TempDir()}
	r.AddSource(t, libfooSource)
	// A build without a .buildinfo requires the changelog.
	self, entry := libfoo, "libfoo (1:1.0-1+b1) sid; urgency=low\n\n -- Builder <b@example.org>  Fri, 01 Mar 2024 12:00:00 +0000\n"
	self.Files = map[string][]byte{"usr/share/doc/libfoo1/changelog.Debian.gz": r.Pack(t, []byte(entry))}
	name, deb := r.Add(t, self)
	r.Add(t, apttest.Package{Name: "fakeroot", Version: "1.38-1", Fields: "Depends: libc6 (>= 2.41)\n"})
	r.Suite = "testing"
	r.Publish(t, libfooBuilt.Add(-time.Hour))
	unstable := apttest.New(t, "unstable")
	unstable.Dir = r.Dir
	for _, then := range []struct {
		hours     time.Duration
		gcc, self string
	}{{-1, "4:13.1-1", ""}, {48, "4:13.1-2", ""}, {56, "4:13.1-3", ""}, {240, "4:13.1-3", "+b1"}, {288, "4:13.1-3", "+b2"}} {
		unstable.Clear()
		for _, p := range []apttest.Package{
			{Name: "gcc", Version: then.gcc},
			{Name: "libc6", Version: "2.37-1"},
			{Name: "fakeroot", Version: "1.33-1", Fields: "Depends: libfakeroot (>= 1.33-1)\n"},
			{Name: "libfakeroot", Version: "1.33-1", Fields: "Depends: libc6 (>= 2.34)\n"},
		} {
			unstable.Add(t, p)
		}
		self.Version = libfooSource.Version + then.self
		unstable.Add(t, self)
		unstable.AddSource(t, libfooSource)
		unstable.Publish(t, libfooBuilt.Add(then.hours*time.Hour))
		r.Snapshot(t, libfooBuilt.Add(then.hours*time.Hour))
	}
	r.Suite = "stable"
	r.Publish(t, libfooBuilt.AddDate(1, 0, 0))
	r.buildinfo = fmt.Sprintf(`-----BEGIN PGP SIGNED MESSAGE-----
Hash: SHA512

Format: 1.0
Source: libfoo (1:1.0-1)
Architecture: amd64
Version: 1:1.0-1+b1
Binary-Only-Changes:
 libfoo (1:1.0-1+b1) sid; urgency=low, binary-only=yes
 .
   * Binary-only non-maintainer upload for amd64; no source changes.
 .
  -- amd64 / i386 Build Daemon (x86-01) <buildd_amd64-x86-01@example.org>  Fri, 01 Mar 2024 12:00:00 +0000
Checksums-Sha256:
 %v %d %s
Build-Architecture: amd64
Build-Date: %s
Installed-Build-Depends:
 gcc (= 4:13.1-2),
 libc6 (= 2.37-1),
 make (= 4.4-1),
 mawk (= 1.3-1)
Environment:
 DEB_BUILD_OPTIONS="parallel=4"
 DEB_BUILD_PROFILES="noudeb"
 LC_ALL="C.UTF-8"

-----BEGIN PGP SIGNATURE-----

AAAA
-----END PGP SIGNATURE-----
`, attest.SHA256(deb), len(deb), name, libfooBuilt.Format(time.RFC1123Z))
	r.serve(t)
	r.Policy.BuiltIn, r.Policy.SnapshotKeys = []string{"trixie-proposed-updates", "unstable"}, unstable.Policy.Keys
	if err := os.WriteFile(r.Keyring, slices.Concat(read(t, r.Keyring), read(t, unstable.Keyring)), 0o644); err != nil {
		t.Fatal(err)
	}
	return r
}

// serve gives the services a server of their own.
func (r *release) serve(t *testing.T) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		r.requests.Add(1)
		if strings.Contains(q.URL.Path, "/by-hash/") {
			r.lists.Add(1)
		}
		if r.down.Load() {
			fmt.Fprint(w, "<html>Are you a robot?</html>")
			return
		}
		r.ServeHTTP(w, q)
	}))
	t.Cleanup(server.Close)
	r.Policy.Snapshots, r.Policy.Buildinfo = server.URL+"/snapshots", server.URL+"/buildinfo-pool"
}

func (r *release) record(t *testing.T, file, text string) {
	t.Helper()
	service := r.Policy.Buildinfo
	r.Record(t, file, []byte(text))
	r.Policy.Buildinfo = service
}

func (r *release) open(t *testing.T) *apt.Catalog {
	t.Helper()
	catalog, err := apt.Open(t.Context(), archive.Config{Archives: []policy.Archive{r.Policy}, Architecture: "amd64", Cache: r.cache, Keyring: r.Keyring})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(catalog.Close)
	return catalog
}

func (r *release) plan(t *testing.T, target archive.Target) archive.Plan {
	t.Helper()
	plans, err := r.open(t).Plan(t.Context(), target)
	if err != nil || len(plans) != 1 {
		t.Fatalf("%d plans, %v", len(plans), err)
	}
	return plans[0]
}

// replace has the archive publish a later rebuild.
func (r *release) replace(t *testing.T) {
	t.Helper()
	r.Clear()
	r.Stock(t)
	r.Add(t, apttest.Package{Name: "fakeroot", Version: "1.38-1", Fields: "Depends: libc6 (>= 2.41)\n"})
	r.AddSource(t, libfooSource)
	r.Add(t, apttest.Package{Name: libfoo.Name, Version: "1:1.0-1+b2", Source: libfoo.Source})
	r.Publish(t, libfooBuilt.AddDate(2, 0, 0))
}

func (r *release) wantRecorded(t *testing.T, p archive.Plan) {
	t.Helper()
	if diff := cmp.Diff([]string{"fakeroot 1.33-1", "gcc 4:13.1-2", "libc6 2.37-1", "libfakeroot 1.33-1", "make 4.4-1", "mawk 1.3-1"}, versions(p.List)); diff != "" {
		t.Fatalf("%s: %s", p.Why, diff)
	}
	if err := p.List.Vouch([]policy.Archive{r.Policy}, openFrom(p.Files)); err != nil {
		t.Error(err)
	}
	if files, err := p.Download(t.Context(), t.TempDir()); err != nil || len(files) != 1 || filepath.Base(files[0]) != "libfoo1_1.0-1+b1_amd64.deb" {
		t.Errorf("claims %v, %v", files, err)
	}
	if got := p.Recipe.Parameters; got["build_profiles"] != "noudeb" || got["build_locale"] != "" {
		t.Errorf("parameters %q", got)
	}
}

func TestAPublishedPackageIsBuiltInItsRecordedEnvironment(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.record(t, libfooRecord, r.buildinfo)
	first := r.plan(t, archive.Target{Name: "libfoo1"})
	r.wantRecorded(t, first)
	if first.Why != "the environment that its .buildinfo records, from 2 snapshots" || first.Recipe.Parameters["build_options"] != "nocheck" {
		t.Errorf("uses %s, with %v", first.Why, first.Recipe.Parameters)
	}
	if n := r.lists.Load(); n > 2*3 {
		t.Errorf("%d requests for lists, expected three and their redirects", n)
	}

	r.lists.Store(0)
	second, err := r.open(t).Next(t.Context(), first.Try)
	if err != nil || second.Recipe.Parameters["build_options"] != "" || r.lists.Load() != 0 {
		t.Fatalf("second try: %+v, %v, %d lists downloaded again", second, err, r.lists.Load())
	}
	r.wantRecorded(t, *second)
	if _, err := r.open(t).Next(t.Context(), second.Try); !errors.Is(err, archive.ErrLastTry) {
		t.Errorf("third try: %v", err)
	}
}

func TestTheRecordOfThePublishedBuildIsFoundAmongOthers(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	digest := strings.Fields(strings.SplitAfter(r.buildinfo, "Checksums-Sha256:")[1])[0]
	r.record(t, libfooRecord, strings.Replace(r.buildinfo, digest, attest.SHA256(nil).String(), 1))
	if p := r.plan(t, archive.Target{Name: "libfoo"}); !strings.Contains(p.Why, "its libfoo1_1.0-1+b1_amd64.deb is not the published one") || len(p.Published) != 1 {
		t.Errorf("uses %s, and claims %v", p.Why, p.Published)
	}
	together := strings.Replace(libfooRecord, "amd64", "all-amd64-source", 1)
	r.record(t, together, "no .buildinfo")
	r.record(t, together+".0", strings.Replace(r.buildinfo, "\nArchitecture: amd64", "\nArchitecture: all amd64 source", 1))
	p := r.plan(t, archive.Target{Name: "libfoo"})
	r.wantRecorded(t, p)
	if p.Recipe.Parameters["build"] != "any" {
		t.Errorf("parameters %v", p.Recipe.Parameters)
	}
}

func TestAReplacedVersionClaimsItsPublishedFilesOrIsRefused(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.record(t, libfooRecord, r.buildinfo)
	r.replace(t)
	if err := os.RemoveAll(filepath.Join(r.Dir, "snapshots")); err != nil {
		t.Fatal(err)
	}
	info := []byte(strings.NewReplacer(" gcc (= 4:13.1-2),\n", "", " libc6 (= 2.37-1),\n", "").Replace(r.buildinfo))
	if _, err := r.open(t).Plan(t.Context(), archive.Target{BuildInfo: info}); err == nil || !strings.Contains(err.Error(), "required for the comparison") {
		t.Errorf("without snapshots: %v", err)
	}

	r = newRelease(t)
	r.record(t, libfooRecord, r.buildinfo)
	r.replace(t)
	inTesting, err := filepath.Glob(filepath.Join(r.Dir, "snapshots/*/dists/trixie"))
	for _, dir := range inTesting {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	if err != nil {
		t.Fatal(err)
	}
	p := r.plan(t, archive.Target{Name: "libfoo1", Version: libfoo.Version})
	r.wantRecorded(t, p)
	dsc := p.Recipe.Sources[slices.IndexFunc(p.Recipe.Sources, func(s attest.Source) bool { return strings.HasSuffix(s.Name, ".dsc") })]
	if dir, _, _ := strings.Cut(p.Published[0].URLs[0], "/pool/"); !strings.HasPrefix(dsc.URLs[len(dsc.URLs)-1], dir) {
		t.Errorf("rebuilders cannot tell from %v where %v is", dsc.URLs, p.Published[0].URLs)
	}
}

func TestASnapshotOfAnUnknownKeyDoesNotEndTheSearch(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.record(t, libfooRecord, r.buildinfo)
	other := apttest.New(t, "other")
	other.Dir, other.Policy.Release = filepath.Join(r.Dir, "snapshots/20240301T110000Z"), "unstable"
	other.Publish(t, libfooBuilt.Add(-time.Hour))
	r.wantRecorded(t, r.plan(t, archive.Target{Name: "libfoo"}))

	r.Policy.SnapshotKeys = nil
	if p := r.plan(t, archive.Target{Name: "libfoo"}); !strings.Contains(p.Why, "must be in its snapshot_keys") || p.Try.Way != archive.Usual {
		t.Errorf("without the earlier key: uses %s", p.Why)
	}
}

func TestNoTryIsTheLastWhileAServiceIsUnavailable(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	guess := r.plan(t, archive.Target{Name: "libfoo"})
	if !strings.HasPrefix(guess.Why, "the newest packages, because libfoo_1.0-1+b1_amd64.buildinfo was not found at") {
		t.Errorf("without a record: uses %s", guess.Why)
	}
	r.record(t, libfooRecord, r.buildinfo)
	r.down.Store(true)
	r.requests.Store(0)
	catalog := r.open(t)
	plans, err := catalog.Plan(t.Context(), archive.Target{Name: "libfoo"})
	if err != nil || !strings.Contains(plans[0].Why, "is unavailable") || len(plans[0].Published) != 1 {
		t.Fatalf("%+v, %v", plans, err)
	}
	last, err := catalog.Next(t.Context(), plans[0].Try)
	if err != nil || last.Try.Way != archive.WithTests {
		t.Fatalf("%+v, %v", last, err)
	}
	if _, err := catalog.Next(t.Context(), last.Try); !errors.Is(err, apt.ErrUnavailable) || errors.Is(err, archive.ErrLastTry) || r.requests.Load() != 1 {
		t.Errorf("after the guesses and %d requests: %v", r.requests.Load(), err)
	}
	r.down.Store(false)
	recorded, err := r.open(t).Next(t.Context(), last.Try)
	if err != nil {
		t.Fatal(err)
	}
	r.wantRecorded(t, *recorded)
}

func TestAServiceThatAsksForAPauseIsRetried(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.record(t, libfooRecord, r.buildinfo)
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(libfooBuilt.AddDate(2, 0, 0))) // simulated time begins in 2000
		var mutex sync.Mutex
		var next time.Time
		var waits []string
		client := fetchtest.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			mutex.Lock()
			defer mutex.Unlock()
			if strings.HasSuffix(q.URL.Path, ".buildinfo") && next.IsZero() {
				next = time.Now().Add(45 * time.Second)
			}
			if time.Now().Before(next) {
				w.Header().Set("Retry-After", "45")
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			r.ServeHTTP(w, q)
		}))
		catalog, err := apt.Open(t.Context(), archive.Config{
			Archives: []policy.Archive{r.Policy}, Architecture: "amd64", Cache: r.cache, Keyring: r.Keyring, HTTP: client,
			Waiting: func(reason string) { waits = append(waits, reason) },
		})
		if err != nil {
			t.Fatal(err)
		}
		plans, err := catalog.Plan(t.Context(), archive.Target{Name: "libfoo"})
		if err != nil {
			t.Fatal(err)
		}
		r.wantRecorded(t, plans[0])
		if len(waits) != 2 || !strings.Contains(waits[0], "429") || !strings.Contains(waits[1], "searching the snapshots") {
			t.Errorf("the user was told %q", waits)
		}
	})
}

func TestEveryPublishedFileOfARecordedBuildIsClaimed(t *testing.T) {
	t.Parallel()
	at := time.Date(2024, 3, 1, 12, 0, 0, 0, time.UTC)
	a := apttest.New(t, "sid")
	publish := func(after time.Duration, rebuild string) (deb []byte) {
		a.Clear()
		a.Stock(t)
		a.AddSource(t, apttest.Source{Name: "foo", Version: "1.0-1"})
		a.Add(t, apttest.Package{Name: "libfoo1", Version: "1.0-1+b1", Source: "foo (1.0-1)", Built: []byte("built")})
		_, deb = a.Add(t, apttest.Package{Name: "foo", Version: "1.0-1" + rebuild, Source: "foo (1.0-1)", Built: []byte("built")})
		a.Publish(t, at.Add(after))
		return deb
	}
	partial := string(built(at, "", publish(time.Hour, "+b1"), "make (= 4.4-1)"))
	whole := strings.Replace(partial, "foo-dbgsym", "libfoo1", 1)
	a.Snapshot(t, at.Add(time.Hour))
	plan := func(buildinfo string) ([]archive.Plan, error) {
		return mustOpen(t, a).Plan(t.Context(), archive.Target{BuildInfo: []byte(buildinfo)})
	}
	if _, err := plan(partial); err == nil || !strings.Contains(err.Error(), "has also published libfoo1_1.0-1+b1_amd64.deb") {
		t.Errorf("a .buildinfo that leaves out a published file: %v", err)
	}

	publish(24*time.Hour, "+b2") // the archive keeps the library for those who still use it
	if plans, err := plan(whole); err != nil || len(plans[0].Published) != 2 {
		t.Errorf("a build that is partly replaced: %+v, %v", plans, err)
	}
	a.Policy.Snapshots = ""
	if _, err := plan(whole); err == nil || !strings.Contains(err.Error(), "no foo_1.0-1+b1_amd64.deb") {
		t.Errorf("the same without snapshots: %v", err)
	}
}

func TestAServiceChoosesNeitherTheVersionNorTheChangelog(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	for _, change := range [][2]string{
		{"Source: libfoo (1:1.0-1)", "Source: libfoo (1:0.9-1)"},
		{"Source: libfoo (1:1.0-1)", "Source: libfoo"},
		{" libfoo (1:1.0-1+b1) sid", " libfoo (1:2.0-1) sid"},
		{" sid;", " $(id);"},
		{"Build Daemon", "`id`"},
		{"   * Binary-only", " libfoo (1:1.0-1) sid"},
	} {
		r.record(t, libfooRecord, strings.Replace(r.buildinfo, change[0], change[1], 1))
		if p := r.plan(t, archive.Target{Name: "libfoo"}); p.Try.Way != archive.Usual || !strings.Contains(p.Why, "cannot be used") {
			t.Errorf("with %s: uses %s", change[1], p.Why)
		}
	}
}

func TestACachedRecordIsUsedOnlyWhileTheServiceIsUnavailable(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.record(t, libfooRecord, strings.Replace(r.buildinfo, "4:13.1-2", "4:13.1-1", 1))
	r.plan(t, archive.Target{Name: "libfoo"})
	r.record(t, libfooRecord, r.buildinfo)
	r.wantRecorded(t, r.plan(t, archive.Target{Name: "libfoo"}))
	r.down.Store(true)
	r.wantRecorded(t, r.plan(t, archive.Target{Name: "libfoo"}))
}

func TestAPartlyReplacedVersionIsNotBuiltWithASmallerClaim(t *testing.T) {
	t.Parallel()
	at := time.Date(2024, 3, 1, 12, 0, 0, 0, time.UTC)
	a := apttest.New(t, "sid")
	deb := []byte("built")
	publish := func(after time.Duration, more ...apttest.Package) {
		a.Clear()
		a.Stock(t)
		a.AddSource(t, apttest.Source{Name: "foo", Version: "1.0-1", Fields: "Binary: libfoo1, foo\n"})
		for _, p := range append(more, apttest.Package{Name: "libfoo1", Version: "1.0-1"}) {
			p.Source, p.Built = "foo", deb
			a.Add(t, p)
		}
		a.Publish(t, at.Add(after))
	}
	record := func(names ...string) {
		text := []byte("Source: foo\nVersion: 1.0-1\nArchitecture: amd64\nBuild-Architecture: amd64\nBuild-Date: " + at.Format(time.RFC1123Z) +
			"\nInstalled-Build-Depends: make (= 4.4-1)\nChecksums-Sha256:\n")
		for _, name := range names {
			text = fmt.Appendf(text, " %v %d %s_1.0-1_amd64.deb\n", attest.SHA256(deb), len(deb), name)
		}
		a.Record(t, "f/foo/foo_1.0-1_amd64.buildinfo", text)
	}
	want := func(files int, why string) {
		t.Helper()
		plans, err := mustOpen(t, a).Plan(t.Context(), archive.Target{Name: "libfoo1", Version: "1.0-1"})
		if err == nil && len(plans[0].Published) != files || err != nil && (files > 0 || !strings.Contains(err.Error(), why)) {
			t.Errorf("got %+v, %v; want %d files, or …%s…", plans, err, files, why)
		}
	}
	publish(time.Hour, apttest.Package{Name: "foo", Version: "1.0-1"}, apttest.Package{Name: "libfoo2", Version: "2.0-1"})
	want(2, "")
	a.Snapshot(t, at.Add(time.Hour))
	publish(24*time.Hour, apttest.Package{Name: "foo", Version: "2.0-1"})
	want(0, "archive sid has only foo 2.0-1")
	record("libfoo1")
	want(0, "has also published foo_1.0-1_amd64.deb")
	record("libfoo1", "foo")
	want(2, "")
	a.Policy.Snapshots = ""
	want(0, "no foo_1.0-1_amd64.deb")
	last := archive.Try{Build: archive.Build{Packages: archive.Dependent}, Name: "foo", Version: "1.0-1"}
	if _, err := mustOpen(t, a).Next(t.Context(), last); !errors.Is(err, archive.ErrLastTry) {
		t.Errorf("after a try from before it was replaced: %v", err)
	}
	publish(48*time.Hour, apttest.Package{Name: "foo", Version: "1.0-1"})
	record("libfoo1")
	plans, err := mustOpen(t, a).Plan(t.Context(), archive.Target{Name: "foo"})
	if err != nil || len(plans[0].Published) != 2 || !strings.Contains(plans[0].Why, "does not list the published foo_1.0-1_amd64.deb") {
		t.Errorf("the current version, whose record leaves out a file: %+v, %v", plans, err)
	}
}
