package main

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// archiveUser submits to a coordinator whose suite may build with an archive.
type archiveUser struct {
	archive     *apttest.Archive
	coordinator *fakeCoordinator
	dir         string
}

func newArchiveUser(t *testing.T) *archiveUser {
	t.Helper()
	p := &archiveUser{archive: apttest.New(t, "trixie"), dir: t.TempDir()}
	p.archive.Stock(t)
	p.archive.AddSource(t, apttest.Source{Name: "foo", Version: "1.0-1", Fields: "Build-Depends-Indep: gawk\n"})
	p.archive.Add(t, apttest.Package{Name: "libfoo", Version: "1.0-1", Source: "foo"})
	p.archive.Add(t, apttest.Package{Name: "foo-doc", Version: "1.0-1", Source: "foo", Architecture: "all"})
	p.archive.Publish(t, time.Now())
	w := newFixtureWith(t, evidencetest.Options{Change: func(rules *policy.Policy) {
		rules.Archives = []policy.Archive{p.archive.Policy}
		rules.Suites[0].Archives = []string{p.archive.Policy.Name}
	}})
	w.write(t, p.dir)
	p.coordinator = startCoordinator(t, w)
	return p
}

// submit runs the command and returns its exit status and what it prints.
func (p *archiveUser) submit(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	file := func(name string) string { return filepath.Join(p.dir, name) }
	args = append([]string{"submit", "--suite", evidencetest.Suite, "--archive-keyring", p.archive.Keyring, "--cache", file("cache")}, args...)
	status = run(t.Context(), args, strings.NewReader(""), &out, &errs, p.environ())
	return status, out.String(), errs.String()
}

// environ has the settings of the publisher.
func (p *archiveUser) environ() []string {
	file := func(name string) string { return filepath.Join(p.dir, name) }
	return []string{
		"REPROSIGN_NAME=publisher", "REPROSIGN_KEY=" + file("publisher.pem"), "REPROSIGN_TRUST=" + file("trust.json"),
		"REPROSIGN_NATS_URL=" + p.coordinator.url, "REPROSIGN_NATS_SEED=" + file("nats.seed"), "XDG_CONFIG_HOME=" + p.dir,
	}
}

// requested returns what the coordinator was asked for since the last call.
func (p *archiveUser) requested(t *testing.T) (all []attest.Request) {
	t.Helper()
	p.coordinator.mu.Lock()
	defer p.coordinator.mu.Unlock()
	for _, q := range p.coordinator.requests {
		r, err := attest.ParseRequest(q.Request.Payload)
		testkit.Check(t, err)
		all = append(all, r)
	}
	p.coordinator.requests = nil
	return all
}

func TestInputsOfAPublishedPackageAreRefused(t *testing.T) {
	t.Parallel()
	status, stdout, stderr := newArchiveUser(t).submit(t, "pkg:deb/debian/libfoo@1.0-1", "--inputs", "unread")
	if status != failure.Usage || !strings.Contains(stderr, "--inputs is for") {
		t.Errorf("status %d\n%s%s", status, stdout, stderr)
	}
}

func TestAPublishedPackageIsRequestedAsItWasBuilt(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	status, stdout, stderr := p.submit(t, "pkg:deb/debian/libfoo@1.0-1")
	if status != failure.OK || strings.Count(stdout, "\n") != 2 {
		t.Fatalf("status %d\n%s%s", status, stdout, stderr)
	}
	requests := p.requested(t)
	var got []string
	for _, r := range requests {
		got = append(got, fmt.Sprintf("%s %s %s %v, published files claimed: %v", r.Source, r.Version, r.Architecture, r.Recipe.Parameters, r.ClaimPublic))
		if r.Recipe.Sources[0].Name != buildenv.SourceName {
			t.Errorf("sources %v", r.Recipe.Sources)
		}
	}
	want := []string{
		"foo 1.0-1 amd64 map[build:any build_options:nocheck], published files claimed: true",
		"foo 1.0-1 amd64 map[build:all build_options:nocheck], published files claimed: true",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}

	for url, build := range map[string]string{"pkg:deb/debian/foo?arch=all": "all", "pkg:deb/debian/foo?arch=amd64": "any"} {
		status, _, stderr := p.submit(t, url)
		if requests := p.requested(t); status != failure.OK || len(requests) != 1 || requests[0].Recipe.Parameters["build"] != build {
			t.Errorf("%s: status %d, requests %v\n%s", url, status, requests, stderr)
		}
	}
}

func TestALocalSourceIsBuiltWithTheArchivesOfItsSuite(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	dsc := filepath.Join(p.archive.Dir, "pool/main/foo_1.0-1.dsc")
	status, _, stderr := p.submit(t, dsc)
	requests := p.requested(t)
	if status != failure.OK || len(requests) != 1 {
		t.Fatalf("status %d, requests %v\n%s", status, requests, stderr)
	}
	if got := len(requests[0].Recipe.Sources); got != 3 {
		t.Errorf("got %d sources, want the two files and the build environment", got)
	}
	status, _, stderr = p.submit(t, dsc, "--no-environment")
	requests = p.requested(t)
	if status != failure.OK || len(requests[0].Recipe.Sources) != 2 || strings.Contains(stderr, "only rebuilders that can read") {
		t.Errorf("status %d, requests %v\n%s", status, requests, stderr)
	}
}

func TestNoLocalPathEntersARequest(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	pool := filepath.Join(p.archive.Dir, "pool/main")
	dsc := filepath.Join(pool, "foo_1.0-1.dsc")
	// Debian's tools link to source files in other directories.
	links := t.TempDir()
	for _, f := range testkit.Must(os.ReadDir(pool)) {
		testkit.Check(t, os.Symlink(filepath.Join(pool, f.Name()), filepath.Join(links, f.Name())))
	}
	var recipe bytes.Buffer
	run(t.Context(), []string{"recipe", "debian", dsc, "--url-base", "file://" + pool}, nil, &recipe, t.Output(), p.environ())
	recipeFile := filepath.Join(p.archive.Dir, "recipe.json")
	testkit.Check(t, os.WriteFile(recipeFile, recipe.Bytes(), 0o600))

	for _, args := range [][]string{{dsc}, {dsc, "--no-environment"}, {filepath.Join(links, "foo_1.0-1.dsc"), "--build", "all"}, {recipeFile}} {
		status, _, stderr := p.submit(t, args...)
		if status != failure.OK {
			t.Fatalf("%q: status %d\n%s", args, status, stderr)
		}
		for _, s := range p.requested(t)[0].Recipe.Sources {
			if len(s.URLs) > 0 {
				t.Errorf("%q: source %s has the URLs %q", args, s.Name, s.URLs)
			}
			p.wantUploaded(t, s)
		}
	}
}

func TestNoQueryEntersARequest(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	const content = "private"
	var hasExpired atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/mirror" && (r.URL.RawQuery != "t=hush" || hasExpired.Load()) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		fmt.Fprint(w, content)
	}))
	defer server.Close()
	recipe := filepath.Join(p.dir, "recipe.yaml")
	testkit.Check(t, os.WriteFile(recipe, fmt.Appendf(nil, `backend: command
sources:
  - {name: a, sha256: "%[1]v", size: 7, urls: ["%[2]s/a?t=hush"]}
  - {name: b, sha256: "%[1]v", size: 7, urls: ["%[2]s/b?t=hush", "%[2]s/mirror"]}
`, attest.SHA256([]byte(content)), server.URL), 0o600))
	args := []string{recipe, "--source", "foo", "--version", "1", "--arch", "amd64"}
	status, _, stderr := p.submit(t, args...)
	if status != failure.OK {
		t.Fatalf("status %d\n%s", status, stderr)
	}
	if strings.Contains(stderr, "hush") {
		t.Errorf("the command prints the token:\n%s", stderr)
	}
	sources := p.requested(t)[0].Recipe.Sources
	if got, want := fmt.Sprint(sources[0].URLs, sources[1].URLs), "[] ["+server.URL+"/mirror]"; got != want {
		t.Errorf("got the URLs %s, want %s", got, want)
	}
	p.wantUploaded(t, sources[0])

	hasExpired.Store(true)
	if status, _, stderr := p.submit(t, args...); status != failure.OK {
		t.Errorf("repeating the command after the token has expired: status %d\n%s", status, stderr)
	}
}

// wantUploaded checks that the coordinator has the content of s.
func (p *archiveUser) wantUploaded(t *testing.T, s attest.Source) {
	t.Helper()
	var uploaded []byte
	p.coordinator.signing.with(func(x *indexSigner) { uploaded = bytes.Join(x.pieces[s.SHA256], nil) })
	if attest.SHA256(uploaded) != s.SHA256 {
		t.Errorf("source %s: the coordinator has %d bytes of %d", s.Name, len(uploaded), s.Size)
	}
}

func TestWhatTheArchivesCannotAnswerIsExplained(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	info := filepath.Join(p.dir, "foo.buildinfo")
	testkit.Check(t, os.WriteFile(info, []byte("Source: foo\n"), 0o600))
	for _, c := range []struct {
		args   []string
		status int
		why    string
	}{
		{[]string{"pkg:deb/debian/foo@2"}, failure.Failed, "foo 2 is not in archive trixie, the newest version is 1.0-1"},
		{[]string{"pkg:deb/debian/foo", "--source", "bar"}, failure.Usage, "--source and --version are for recipes"},
		{[]string{"pkg:deb/debian/foo", "--claim", "x.deb"}, failure.Usage, "the published files are claimed"},
		{[]string{"pkg:deb/debian/foo", "--no-environment"}, failure.Usage, "are for a .dsc"},
		{[]string{"pkg:deb/debian/foo?arch=arm64", "--arch", "amd64"}, failure.Usage, "--arch is amd64, but"},
		{[]string{"pkg:npm/x/foo"}, failure.Usage, `packages of type "npm"`},
		{[]string{info}, failure.Usage, "it has no field Version"},
		{[]string{info, "--build", "all"}, failure.Usage, "it has no field Version"},
	} {
		if status, stdout, stderr := p.submit(t, c.args...); status != c.status || !strings.Contains(stderr, c.why) || stdout != "" {
			t.Errorf("%q: status %d\n%s%s", c.args, status, stdout, stderr)
		}
	}
	if requests := p.requested(t); requests != nil {
		t.Errorf("requested all the same: %v", requests)
	}
}
