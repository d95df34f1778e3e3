//go:build e2e

package repositories_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

// publisherFixture is a publisher client that publishes the repository in dir. It collects
// the client's warnings, and calls onWait whenever the client reports that it is waiting.
type publisherFixture struct {
	*harness.Repository

	client   *publisher.Client
	dir      string
	warnings []string
	onWait   func(reason string)
}

func newPublisherFixture(t *testing.T, a *harness.Repository) *publisherFixture {
	t.Helper()
	p := &publisherFixture{Repository: a, dir: t.TempDir(), onWait: func(string) {}}
	id, waiting := bus.Identity{Role: bus.RolePublisher, Name: a.Publisher.Name()}, func(reason string) { p.onWait(reason) }
	conn, err := bus.Connect(t.Context(), bus.Config{URL: a.URL, SeedFile: a.Seeds[id], Identity: id, Patience: testkit.Patience, Waiting: waiting})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	p.client = &publisher.Client{
		Conn: conn, Name: id.Name, Key: a.Publisher, Trust: evidence.Trust{Policy: a.Pinned}, Policy: a.Version,
		Deadline: time.Now().Add(10 * testkit.Patience),
		Progress: func(e publisher.Event) {
			if e.Kind == publisher.Waiting {
				waiting(e.Text)
			} else if e.Kind == publisher.Warning {
				p.warnings = append(p.warnings, e.Text)
			}
		},
	}
	return p
}

// publish publishes the repository with the package files in add, and fails the test unless
// the error matches want. A nil want requires success.
func (p *publisherFixture) publish(t *testing.T, want error, add ...string) *signindex.Result {
	t.Helper()
	result, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Add: add})
	if !errors.Is(err, want) {
		t.Fatalf("publishing %q: %v, want %v", add, err, want)
	}
	return result
}

// publishOne is like [publish.Run], but returns the last result, or nil if there is none.
func publishOne(ctx context.Context, c *publisher.Client, change publish.Change) (last *signindex.Result, _ error) {
	err := publish.Run(ctx, c, change, func(result *signindex.Result) error {
		last = result
		return nil
	})
	return last, err
}

// interruptAt returns a context that is canceled when the client reports that it is
// waiting, with a text that contains reason.
func (p *publisherFixture) interruptAt(t *testing.T, reason string) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	p.onWait = func(said string) {
		if strings.Contains(said, reason) {
			cancel()
		}
	}
	return ctx
}

// changePolicy brings the next policy into force, and does not wait for the restart of the bus.
func (p *publisherFixture) changePolicy(t *testing.T, change func(*policy.Suite)) {
	t.Helper()
	e := p.Successor(t, func(next *policy.Policy) { change(&next.Suites[0]) })
	p.SubmitPolicy(t, e)
	p.WantLogged(t, e.Digest())
	p.Use(t, e)
	p.client.Policy = p.Version
}

// wantListed checks that the index file at the path index lists exactly want, a sorted list
// of "name version" strings.
func wantListed(t *testing.T, index string, want ...string) {
	t.Helper()
	x, err := signindex.Read(index)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	err = x.Packages(func(e repoindex.Entry) error {
		got = append(got, e.Name+" "+e.Version)
		return nil
	})
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("%s lists %q, %v; want %q", index, got, err, want)
	}
}

func buildDeb(t *testing.T, name, version string) string {
	t.Helper()
	w := &harness.Workspace{Dir: t.TempDir()}
	w.Write(t, "p/DEBIAN/control", fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: amd64\nMaintainer: A Person <person@example.org>\nDescription: %[1]s\n", name, version))
	file := filepath.Join(w.Dir, name+"_"+version+"_amd64.deb")
	w.Run(t, 0, "dpkg-deb", "--root-owner-group", "--build", "p", file)
	return file
}

// filesBelow maps each path below dir to the SHA-256 of its content, or to "" if it is not
// a regular file.
func filesBelow(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		files[path] = ""
		if err == nil && e.Type().IsRegular() {
			var data []byte
			data, err = fs.ReadFile(os.DirFS(dir), path)
			files[path] = fmt.Sprintf("%x", sha256.Sum256(data))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestE2ETheNextPublishFinishesOneThatWasKilledOrTimedOut(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	w := a.NewWorkspace(t)
	w.Write(t, "settings.toml", fmt.Sprintf("key = %q\n", filepath.Join(w.Dir, "publisher.pem")))
	w.Environ = append(w.Environ, "REPROSIGN_CONFIG="+filepath.Join(w.Dir, "settings.toml"))
	release, old := filepath.Join(w.Dir, "apt/dists/stable/Release"), buildDeb(t, "hello", "1")
	w.Run(t, 0, "reprosign", "publish", "apt", old)

	a.IndexDevice.Fail(key.ErrLocked)
	w.KillAt(t, "device is locked", "publish", "apt", buildDeb(t, "hello", "2"), "--remove", old)
	if out := w.Run(t, 124, "reprosign", "publish", "apt", buildDeb(t, "never", "1"), "--timeout=0"); !strings.Contains(out, "device is locked") {
		t.Errorf("the time-out does not say why:\n%s", out)
	}
	wantListed(t, release, "hello 1")
	a.IndexDevice.Recover()
	w.Run(t, 0, "reprosign", "publish", "apt", buildDeb(t, "world", "1"), "--remove", old)
	wantListed(t, release, "hello 2", "world 1")
	if pool, err := os.ReadDir(filepath.Join(w.Dir, "apt/pool/stable")); err != nil || len(pool) != 2 {
		t.Errorf("the pool has %v, %v", pool, err)
	}

	// The same reason reaches whoever waits for a release.
	a.Installation.Device.Fail(key.ErrUnavailable)
	built := a.Submit(t, a.Request(t, "1.0", nil))
	a.VoteAll(t, built, harness.Build(t, "1.0", ""))
	w.KillAt(t, "not signed yet: the signing device is unavailable", "wait", built.String())
}

func TestE2EARefusedPublishChangesNothingAndBlocksNothing(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	release, lower, world := filepath.Join(p.dir, "dists/stable/Release"), buildDeb(t, "hello", "1.9"), buildDeb(t, "world", "1")
	p.publish(t, nil, buildDeb(t, "hello", "1.10"))
	before := filesBelow(t, p.dir)
	result := p.publish(t, publisher.ErrRefused, lower)
	if said := fmt.Sprint(result.Verdict.Problems); !strings.Contains(said, "exempt") || !strings.Contains(fmt.Sprint(p.warnings), "lower version than hello_1.10_amd64.deb") {
		t.Errorf("the signer says %s, the client %q", said, p.warnings)
	}
	if diff := cmp.Diff(before, filesBelow(t, p.dir)); diff != "" {
		t.Errorf("after the refusal (-before +after):\n%s", diff)
	}

	p.StopSigner()
	if _, err := publishOne(p.interruptAt(t, "signer"), p.client, publish.Change{Dir: p.dir, Add: []string{lower}}); err == nil || errors.Is(err, publisher.ErrRefused) {
		t.Fatalf("without a signer: %v", err)
	}
	p.StartSigner(t)
	for range 2 {
		p.publish(t, nil, world)
		wantListed(t, release, "hello 1.10", "world 1")
		if _, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Remove: []string{world}}); err != nil {
			t.Fatal(err)
		}
		wantListed(t, release, "hello 1.10")
	}
}

func TestE2EADecisionThatIsNeverSignedDoesNotTakeTheNextDate(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	hello, world := buildDeb(t, "hello", "1"), buildDeb(t, "world", "1")
	r, err := repodir.Open(p.dir, policy.IndexApt, "stable")
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.Write(time.Now().Add(2*time.Second), 0) // as after a fast loop
	if err := errors.Join(err, r.Publish(), r.Close()); err != nil {
		t.Fatal(err)
	}
	p.IndexDevice.Fail(bus.Errorf(bus.KindDenied, "not this one"))
	p.publish(t, publisher.ErrRefused, hello)
	p.IndexDevice.Recover()
	p.publish(t, nil, world)
	wantListed(t, filepath.Join(p.dir, "dists/stable/Release"), "world 1")
}

func TestE2EPublishKnowsTheSignersRefusalOfADate(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	other, err := repodir.Open(t.TempDir(), policy.IndexApt, "stable")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	ahead, err := other.Write(time.Now().Add(4*time.Minute), 0)
	if err != nil {
		t.Fatal(err)
	}
	x, err := signindex.Read(ahead)
	if err != nil {
		t.Fatal(err)
	}
	suite := &p.Version.Suites[0]
	if _, err := signindex.Sign(t.Context(), p.client, x, signindex.Target{Suite: suite, Index: &suite.Indexes[0]}); err != nil {
		t.Fatal(err)
	}
	_, err = publishOne(t.Context(), p.client, publish.Change{Dir: p.dir})
	if !errors.Is(err, publisher.ErrRefused) || strings.Contains(err.Error(), "asking") || strings.Count(fmt.Sprint(p.warnings), "retrying") != 1 {
		t.Errorf("%v, after the notices %q", err, p.warnings)
	}
}

func TestE2EPublishWaitsForAnotherOne(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	other, err := repodir.Open(p.dir, policy.IndexApt, "stable")
	if err != nil {
		t.Fatal(err)
	}
	deadline := p.client.Deadline
	p.client.Deadline = time.Now()
	p.publish(t, publisher.ErrPending)
	p.client.Deadline = deadline
	p.onWait = func(reason string) {
		if strings.Contains(reason, "another process is publishing stable") {
			other.Close()
		}
	}
	p.publish(t, nil)
}

// Each policy restarts the bus, while the next index is on its way.
func TestE2EPublishFollowsThePolicy(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	p := newPublisherFixture(t, a)
	release := filepath.Join(p.dir, "dists/stable/Release")
	p.publish(t, nil, buildDeb(t, "hello", "1"))
	if p.publish(t, nil) != nil {
		t.Error("an index was signed although nothing has changed")
	}
	p.changePolicy(t, func(s *policy.Suite) { s.Indexes[0].Validity = 3600 })
	p.publish(t, nil)
	if text, err := os.ReadFile(release); err != nil || !strings.Contains(string(text), "Valid-Until") {
		t.Errorf("with a validity: %v\n%s", err, text)
	}

	// This decision is never signed, because the next policy names another certificate.
	a.IndexDevice.Fail(key.ErrUnavailable)
	if _, err := publishOne(p.interruptAt(t, key.Fault(key.ErrUnavailable)), p.client, publish.Change{Dir: p.dir, Add: []string{buildDeb(t, "hello", "2")}}); err == nil {
		t.Fatal("signed without the device")
	}
	swap := func(s *policy.Suite) {
		s.Certificates[0].Fingerprint, s.Certificates[1].Fingerprint = s.Certificates[1].Fingerprint, s.Certificates[0].Fingerprint
		slices.Reverse(s.Certificates)
	}
	p.changePolicy(t, swap)
	if p.publish(t, nil) == nil || a.Installation.Device.Made.Load() != 2 {
		t.Errorf("the new certificate made %d signatures, want 2", a.Installation.Device.Made.Load())
	}
	wantListed(t, release, "hello 1")

	p.changePolicy(t, func(s *policy.Suite) { s.Indexes[0].PublishedAs = "trixie" })
	p.publish(t, nil)
	wantListed(t, filepath.Join(p.dir, "dists/trixie/Release"), "hello 1")
}

func TestE2EPublishKeepsTwoIndexesWithOneNameApart(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	p.publish(t, nil)
	two := *p.Version
	two.Suites = slices.Clone(two.Suites)
	second := two.Suites[0].Indexes[0]
	second.Name = "second"
	two.Suites[0].Indexes = []policy.Index{two.Suites[0].Indexes[0], second}
	p.client.Policy = &two
	if _, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Name: signindex.Name{Index: "second"}}); failure.StatusOf(err) != failure.Usage {
		t.Errorf("another index in the same place: %v", err)
	}
}
