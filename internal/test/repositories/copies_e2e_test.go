//go:build e2e

package repositories_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/hook"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

// Scripts that copy the repository $0 to $1, as different ways through an object store do.
const (
	followLinks = `cp -RLp "$0"/. "$1"`
	servedOnly  = followLinks + `; find "$1" -mindepth 1 -type d -name '.*' -prune -exec rm -r {} +`
	skipLinks   = `cp -a "$0"/. "$1"; find "$1" -type l -delete`
)

func copyOf(t *testing.T, dir, script string) string {
	t.Helper()
	w := &harness.Workspace{Dir: t.TempDir()}
	w.Run(t, 0, "sh", "-ec", script, dir, w.Dir)
	return w.Dir
}

func (p *publisherFixture) releaseFile() string { return filepath.Join(p.dir, "dists/stable/Release") }

// wantStale publishes, and wants the refusal of a copy that lacks the last signed index.
func (p *publisherFixture) wantStale(t *testing.T, add ...string) {
	t.Helper()
	p.wantStaleWith(t, "--supersede", add...)
}

// wantStaleWith is [publisherFixture.wantStale] for a refusal whose hints contain advice.
func (p *publisherFixture) wantStaleWith(t *testing.T, advice string, add ...string) {
	t.Helper()
	made := p.IndexDevice.Made.Load()
	_, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Add: add})
	if !errors.Is(err, publisher.ErrRefused) {
		t.Fatalf("a stale copy: %v, want a refusal", err)
	}
	harness.Expect(t, fmt.Sprint(err, failure.Advice(err)), "does not have the last signed index", advice)
	if n := p.IndexDevice.Made.Load() - made; n != 0 {
		t.Errorf("%d signatures were made, want 0", n)
	}
}

func TestE2EPublishContinuesACopyWithoutLinks(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	p.publish(t, nil, buildDeb(t, "p0", "1"))
	want := []string{"p0 1"}
	damagedList := servedOnly + `; echo >"$1"/dists/stable/main/binary-amd64/Packages`
	movedAway := followLinks + `; rm -r "$1"/dists/stable`
	for i, script := range []string{followLinks, servedOnly, skipLinks, damagedList, movedAway} {
		p.dir = copyOf(t, p.dir, script)
		name := fmt.Sprint("p", i+1)
		p.publish(t, nil, buildDeb(t, name, "1"))
		want = append(want, name+" 1")
		wantListed(t, p.releaseFile(), want...)
	}
	wantApt(t, 0, p.dir, p.IndexCertificate)

	// The copy has an interrupted run, whose index is signed before the next run begins.
	p.IndexDevice.Fail(key.ErrUnavailable)
	interrupted := publish.Change{Dir: p.dir, Add: []string{buildDeb(t, "q", "1")}}
	if _, err := publishOne(p.interruptAt(t, key.Fault(key.ErrUnavailable)), p.client, interrupted); err == nil {
		t.Fatal("signed without the device")
	}
	p.IndexDevice.Recover()
	p.dir = copyOf(t, p.dir, followLinks)
	p.publish(t, nil, buildDeb(t, "r", "1"))
	wantListed(t, p.releaseFile(), append(want, "q 1", "r 1")...)
}

func TestE2EPublishRefusesACopyThatLacksTheLastSignedIndex(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	first, second := buildDeb(t, "first", "1"), buildDeb(t, "second", "1")
	p.publish(t, nil, buildDeb(t, "hello", "1"))
	stale := copyOf(t, p.dir, `cp -a "$0"/. "$1"`)
	withoutEvidence := copyOf(t, p.dir, `cp -a "$0"/. "$1"; rm "$1"/dists/stable/InRelease.evidence.json`)
	withDamagedEvidence := copyOf(t, p.dir, servedOnly+`; echo >"$1"/dists/stable/InRelease.evidence.json`)
	p.publish(t, nil, first)
	p.dir = copyOf(t, p.dir, servedOnly+`; echo >"$1"/dists/stable/InRelease.evidence.json`)
	p.publish(t, nil) // the last signed index needs no evidence

	for _, p.dir = range []string{withoutEvidence, withDamagedEvidence} {
		p.wantStale(t, second)
	}
	p.dir = stale
	p.wantStale(t, second)
	p.wantStale(t) // an upload would take clients back
	wantListed(t, p.releaseFile(), "hello 1")

	result := testkit.Must(publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Supersede: true}))
	if want := []string{"pool/stable/first_1_amd64.deb"}; !slices.Equal(result.Left, want) {
		t.Errorf("%q left the index with --supersede, want %q", result.Left, want)
	}
	result = p.publish(t, nil, first, second, buildDeb(t, "hello", "2"))
	wantListed(t, p.releaseFile(), "first 1", "hello 2", "second 1")
	if want := []string{"pool/stable/hello_1_amd64.deb"}; !slices.Equal(result.Left, want) {
		t.Errorf("%q left the index, want %q", result.Left, want)
	}
}

func TestE2EACopySupersedesAnIndexWhoseDateIsSecondsAhead(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	var packages []string
	for i := range 7 {
		packages = append(packages, buildDeb(t, fmt.Sprint("p", i), "1"))
	}
	p.publish(t, nil, packages[0])
	stale := copyOf(t, p.dir, `cp -a "$0"/. "$1"`)
	for _, file := range packages[1:] { // Each index takes the next second, however fast they follow each other.
		p.publish(t, nil, file)
	}

	p.dir = stale
	_, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Supersede: true})
	testkit.Check(t, err)
	wantListed(t, p.releaseFile(), "p0 1")
}

func TestE2EOnlyOneOfTwoSimultaneousJobsIsSigned(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	first, second := newPublisherFixture(t, a), newPublisherFixture(t, a)
	first.publish(t, nil, buildDeb(t, "hello", "1"))
	second.dir = copyOf(t, first.dir, servedOnly)

	// The request of the first job waits for the device while the second job begins.
	a.IndexDevice.Fail(key.ErrUnavailable)
	waiting := publish.Change{Dir: first.dir, Add: []string{buildDeb(t, "first", "1")}}
	if _, err := publishOne(first.interruptAt(t, key.Fault(key.ErrUnavailable)), first.client, waiting); err == nil {
		t.Fatal("signed without the device")
	}
	second.onWait = func(reason string) {
		if strings.Contains(reason, key.Fault(key.ErrUnavailable)) {
			a.IndexDevice.Recover()
		}
	}
	_, err := publishOne(t.Context(), second.client, publish.Change{Dir: second.dir, Add: []string{buildDeb(t, "second", "1")}})
	harness.Expect(t, fmt.Sprint(err), "does not have the last signed index")
	wantListed(t, second.releaseFile(), "hello 1")
	first.publish(t, nil)
	wantListed(t, first.releaseFile(), "first 1", "hello 1")

	// The coordinator also refuses a request that was checked before the other index was signed.
	late := harness.WriteIndex(0, harness.PackageNamed("late"))
	a.Upload(t, late.Release, late.List)
	q := a.Submission(t, late)
	q.Continues = &bus.IndexBase{Request: attest.SHA256([]byte("an earlier request"))}
	if a.SubmitIndex(t, q).Ahead.IsZero() {
		t.Error("the coordinator has stored a request that continues an old index")
	}
}

// invalidContinuation refuses as invalid every request that names the index that it continues.
type invalidContinuation struct{ coordinator.Store }

func (invalidContinuation) ContinueIndex(context.Context, coordinator.NewIndex, attest.Digest) ([]attest.Digest, attest.Digest, error) {
	return nil, attest.Digest{}, bus.Errorf(bus.KindInvalid, "unknown member")
}

func TestE2EPublishFailsIfTheCoordinatorDoesNotCheckTheCopy(t *testing.T) {
	t.Parallel()
	refusing := func(s coordinator.Store) coordinator.Store { return invalidContinuation{s} }
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{Store: refusing}))
	_, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Add: []string{buildDeb(t, "hello", "1")}})
	if bus.KindOf(err) != bus.KindInvalid || osfile.Exists(p.releaseFile()) {
		t.Errorf("got %v, want the refusal and no index", err)
	}
}

func TestE2ERepoSignTellsWhatLeavesTheDatabase(t *testing.T) {
	t.Parallel()
	p, _, sesame, doc := newPacmanPublishing(t)
	var unlisted, warnings []string
	hook := hook.Hook{
		Timeout: testkit.Patience, Stdout: t.Output(), Stderr: t.Output(),
		Warn:     func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) },
		Unlisted: func(file string) { unlisted = append(unlisted, file) },
		Signer: &hook.PublisherSigner{
			Connect: func(context.Context) (*publisher.Client, error) { return p.client, nil },
			Report:  func(*signindex.Result) error { return nil },
		},
	}
	testkit.Check(t, hook.Pacman(t.Context(), []string{"repo-add", filepath.Join(p.dir, "core.db.tar.gz"), sesame}))
	stale := copyOf(t, p.dir, followLinks)
	testkit.Check(t, hook.Pacman(t.Context(), []string{"repo-add", filepath.Join(p.dir, "core.db.tar.gz"), doc}))
	testkit.Check(t, hook.Pacman(t.Context(), []string{"repo-remove", filepath.Join(stale, "core.db.tar.gz"), "sesame"}))
	if want := []string{filepath.Base(sesame)}; !slices.Equal(unlisted, want) {
		t.Errorf("%q left the database, want %q", unlisted, want)
	}
	harness.Expect(t, fmt.Sprint(warnings), "lacks at least 1 package that another run had added")
}

func TestE2EPublishRefusesAStaleCopyForPacman(t *testing.T) {
	t.Parallel()
	p, _, sesame, doc := newPacmanPublishing(t)
	p.publish(t, nil, sesame)
	stale := copyOf(t, p.dir, servedOnly)
	judgedBySigner := copyOf(t, p.dir, servedOnly+`; rm "$1"/core.files*`)
	p.publish(t, nil, doc)
	for _, p.dir = range []string{stale, judgedBySigner} {
		p.wantStale(t)
	}
}

func TestE2EPublishKeepsTheFieldsOfTheReleaseFile(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{}))
	set := func(fields ...string) error {
		_, err := publishOne(t.Context(), p.client, publish.Change{Dir: p.dir, Fields: fields, AcceptsLosses: true})
		return err
	}
	wantStart := func(want string) {
		t.Helper()
		if text := string(testkit.Must(os.ReadFile(p.releaseFile()))); !strings.HasPrefix(text, want) {
			t.Errorf("the Release file does not begin with %q:\n%s", want, text)
		}
	}
	testkit.Check(t, set("label=Tools", "Origin=Example Ltd"))
	p.publish(t, nil, buildDeb(t, "hello", "1"))
	wantStart("Origin: Example Ltd\nLabel: Tools\nSuite: stable\n")
	wantApt(t, 0, p.dir, p.IndexCertificate)

	testkit.Check(t, set("Label="))
	wantStart("Origin: Example Ltd\nSuite: stable\n")
	harness.Expect(t, fmt.Sprint(p.warnings), "changed its 'Label' value from 'Tools' to ''")
	for _, bad := range []string{"Origin", "Date=today", "Origin=a\nSuite: other", "Components=main contrib", "Components=../x", "Components=InRelease"} {
		if err := set(bad); failure.StatusOf(err) != failure.Usage {
			t.Errorf("--field %q: %v, want a usage error", bad, err)
		}
	}

	// The suite of another tool is refused. Only a hook can keep its two components.
	p.dir = copyOf(t, p.dir, servedOnly+`; sed -i 's/^Components: main/& contrib/' "$1"/dists/stable/Release`)
	err := set()
	harness.Expect(t, fmt.Sprint(err, failure.Advice(err)), "was not created by this program", "let its hook sign")
}

func TestE2EPacmanToolsContinueACopyWithoutLinks(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"publish", "hook"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newKeyChange(t, policy.IndexPacman)
			w := &harness.Workspace{Dir: t.TempDir(), Environ: append(os.Environ(), "LC_ALL=C")}
			pacmanTools[name](t, k, w, k.signedPackage(t, w, "a", "1-1"))
			k.dir = copyOf(t, k.dir, followLinks)
			pacmanTools[name](t, k, w, k.signedPackage(t, w, "b", "2-1"))
			k.dir = copyOf(t, k.dir, servedOnly)
			pacmanTools[name](t, k, w)
			wantListed(t, filepath.Join(k.dir, "main.db"), "a 1-1", "b 2-1")
			wantPacman(t, k.dir, "a", k.IndexCertificate, k.Certificate)
		})
	}
}
