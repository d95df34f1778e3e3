package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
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

func TestInputsOfAPublishedPackageAreIgnoredWithAWarning(t *testing.T) {
	t.Parallel()
	status, stdout, stderr := newArchiveUser(t).submit(t, "pkg:deb/debian/libfoo@1.0-1", "--inputs", "unread")
	if status != failure.OK || !strings.Contains(stderr, "warning: --inputs is ignored") {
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
	for _, s := range requests[0].Recipe.Sources { // all are uploaded with the request
		var uploaded []byte
		p.coordinator.signing.with(func(x *indexSigner) { uploaded = bytes.Join(x.pieces[s.SHA256], nil) })
		if attest.SHA256(uploaded) != s.SHA256 || len(s.URLs) > 0 {
			t.Errorf("source %s: the coordinator has %d bytes of %d; URLs %q", s.Name, len(uploaded), s.Size, s.URLs)
		}
	}
	status, _, stderr = p.submit(t, dsc, "--no-environment")
	requests = p.requested(t)
	if status != failure.OK || len(requests[0].Recipe.Sources) != 2 || strings.Contains(stderr, "only rebuilders that can read") {
		t.Errorf("status %d, requests %v\n%s", status, requests, stderr)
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
