package store_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// tagged is a request of hello 1.2 from a commit whose id is one digit 40 times.
func (w *fixture) tagged(digit int, change func(*attest.Request)) coordinator.Submission {
	w.t.Helper()
	r := attest.Request{
		Publisher: "publisher-1", Suite: suite, Source: "hello-world", Version: "1.2", Architecture: "amd64",
		Recipe: evidencetest.GitRecipe(attest.GitSource{Tag: "v1.2", Commit: commitOf(digit)}),
	}
	if change != nil {
		change(&r)
	}
	e, err := r.Seal(ed(w.t, r.Publisher))
	testkit.Check(w.t, err)
	return coordinator.Submission{Digest: e.Digest(), Envelope: e, Request: r}
}

func commitOf(digit int) string { return strings.Repeat(fmt.Sprint(digit), 40) }

func (w *fixture) openTagged(s coordinator.Submission) attest.Digest {
	w.t.Helper()
	_, _, err := w.writer.Enqueue(w.t.Context(), s, 100, false)
	testkit.Check(w.t, err)
	n := w.newRelease(s, pair)
	testkit.Check(w.t, w.writer.Open(w.t.Context(), n))
	return n.ID
}

func (w *fixture) withdrawAsAdmin(release attest.Digest) {
	w.t.Helper()
	_, err := w.withdraw(attest.Withdrawal{Release: release, Role: attest.RoleAdmin, By: "admin"})
	testkit.Check(w.t, err)
}

func (w *fixture) wantMoved(s coordinator.Submission, texts ...string) {
	w.t.Helper()
	_, _, err := w.writer.Enqueue(w.t.Context(), s, 100, false)
	for _, text := range append(texts, "the tag was moved") {
		if bus.KindOf(err) != bus.KindConflict || !strings.Contains(err.Error(), text) {
			w.t.Errorf("got %v, want a conflict with %q", err, text)
		}
	}
}

func TestAVersionIsReleasedFromOneCommit(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	first := w.openTagged(w.tagged(1, nil))
	w.wantMoved(w.tagged(2, nil), commitOf(1), commitOf(2), first.String(), "reprosign withdraw for that release")

	b := build(t, "first", "hello_world-1.2.tar.gz")
	w.ingest(w.vote(first, "alpha", b), w.vote(first, "beta", b))
	w.decide(first)
	w.withdrawAsAdmin(first)
	for _, change := range []func(*attest.Request){
		nil,
		func(r *attest.Request) { r.Source = "Hello.World" },
		func(r *attest.Request) { r.Version = "1.2.0" },
		func(r *attest.Request) { r.Publisher, r.Architecture = "publisher-2", "arm64" },
	} {
		w.wantMoved(w.tagged(2, change), first.String()+" has decided commit "+commitOf(1)+"; tag a new version")
	}
	w.openTagged(w.tagged(1, func(r *attest.Request) { r.Architecture = "arm64" }))
	w.openTagged(w.tagged(2, func(r *attest.Request) { r.Version = "1.3" }))
	w.openTagged(w.tagged(2, func(r *attest.Request) { r.Source = "other" }))
}

func TestATagMayBeMovedAfterItsReleaseEndedUndecided(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	abandoned := w.tagged(1, nil)
	_, _, err := w.writer.Enqueue(t.Context(), abandoned, 100, false)
	testkit.Check(t, err)
	w.wantMoved(w.tagged(2, nil), "is being opened")
	testkit.Check(t, w.writer.Abandon(t.Context(), abandoned.Digest, "not admitted"))

	failed := w.openTagged(w.tagged(2, nil))
	w.wantMoved(abandoned, failed.String())
	w.ingest(w.report(failed, "alpha", attest.BuildFailed), w.report(failed, "beta", attest.BuildFailed))
	_, err = w.writer.EvaluateDue(t.Context(), 10, func(coordinator.Case, attest.Time) coordinator.Transition {
		return coordinator.Transition{State: bus.StateConflict, Reason: "failed to build"}
	})
	testkit.Check(t, err)
	w.withdrawAsAdmin(w.openTagged(w.tagged(3, nil)))
	w.openTagged(w.tagged(4, nil))
}

func TestOfCommitsThatComeAtOnceOneIsTaken(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	const versions = 10
	var all sync.WaitGroup
	for version := range versions {
		for digit := range 4 {
			s := w.tagged(digit, func(r *attest.Request) { r.Publisher, r.Version = fmt.Sprint("publisher-", digit), fmt.Sprint(version) })
			all.Go(func() {
				if _, _, err := w.writer.Enqueue(t.Context(), s, 100, false); err != nil && bus.KindOf(err) != bus.KindConflict {
					t.Error(err)
				}
			})
		}
		all.Wait()
	}
	if n := w.count("SELECT count(*) FROM requests"); n != versions {
		t.Errorf("%d requests for %d versions", n, versions)
	}
}

func TestAClaimIsFoundForItsPublisherAndReleaseAlone(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	claim := attest.Claim{Salt: attest.SHA256([]byte("salt")), Set: attest.SHA256([]byte("set"))}
	s := w.submission("hello", "1.0", &claim)
	_, _, err := w.writer.Enqueue(t.Context(), s, 10, false)
	testkit.Check(t, err)
	again := s.Request
	again.Inputs = attest.SHA256([]byte("another request"))
	if found, err := w.writer.EarlierClaim(t.Context(), again); err != nil || *found != claim {
		t.Fatalf("claim of the earlier request: %v, %v", found, err)
	}
	for name, change := range map[string]func(*attest.Request){
		"another publisher":    func(r *attest.Request) { r.Publisher = "publisher-2" },
		"another suite":        func(r *attest.Request) { r.Suite = "other" },
		"another source":       func(r *attest.Request) { r.Source = "goodbye" },
		"another version":      func(r *attest.Request) { r.Version = "1.1" },
		"another architecture": func(r *attest.Request) { r.Architecture = "arm64" },
		"another claim":        func(r *attest.Request) { r.Claim = attest.SHA256([]byte("other")) },
	} {
		r := again
		change(&r)
		if found, err := w.writer.EarlierClaim(t.Context(), r); !errors.Is(err, coordinator.ErrNotFound) {
			t.Errorf("%s: %v, %v, want ErrNotFound", name, found, err)
		}
	}
}

func TestAClaimAboutSomeFilesIsKeptWithTheListsThatItIsComparedWith(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b, late := build(t, "content", "a.deb", "b.deb"), build(t, "other", "a.deb", "b.deb")
	claim := evidencetest.PartialClaim(t, b.artifacts[:1])
	s := w.submission("hello", "1.0", claim)
	_, _, err := w.writer.Enqueue(t.Context(), s, 10, false)
	testkit.Check(t, err)
	same := func(where string, got *attest.Claim) {
		t.Helper()
		if diff := cmp.Diff(claim, got); diff != "" {
			t.Errorf("%s (-stored +read):\n%s", where, diff)
		}
	}
	unopened, _, err := w.writer.Unopened(t.Context(), 10, 0)
	testkit.Check(t, err)
	same("before it is opened", unopened[0].Claim)
	found, err := w.writer.EarlierClaim(t.Context(), s.Request)
	testkit.Check(t, err)
	same("requested again", found)

	r := w.newRelease(s, rules{invited: operators("alpha", "beta", "gamma"), threshold: 2})
	testkit.Check(t, w.writer.Open(t.Context(), r))
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	if n := w.evaluate(); n != 1 {
		t.Fatalf("%d releases judged, want 1", n)
	}
	closed := w.claim(time.Minute)
	same("on the way to the signer", closed[0].Claim)
	w.ingest(w.vote(r.ID, "gamma", late))
	_, err = w.owner.Exec(t.Context(), `UPDATE releases SET reword_at = now()`) // as if time had passed
	testkit.Check(t, err)
	_, err = w.writer.Reword(t.Context(), 10, func(c coordinator.Case, _ attest.Time) coordinator.Transition {
		same("when late votes are told", c.Claim)
		if diff := cmp.Diff(evidencetest.Lists(t, b.artifacts, late.artifacts), c.Lists); diff != "" {
			t.Errorf("lists (-voted for +read):\n%s", diff)
		}
		return coordinator.Transition{}
	})
	testkit.Check(t, err)
}

func TestOnlyTasksOlderThanTheirStreamArePublishedAgain(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	testkit.Check(t, w.writer.TasksPublished(t.Context(), []attest.Digest{r.ID}))
	for want, age := range []time.Duration{time.Hour, 0} {
		testkit.Check(t, w.writer.TasksLost(t.Context(), age))
		if tasks, err := w.writer.UnpublishedTasks(t.Context(), 10); err != nil || len(tasks) != want {
			t.Errorf("with a stream of age %v: %d tasks, %v", age, len(tasks), err)
		}
	}
}

// submissionWith is a request whose recipe has files as sources without URL.
func (w *fixture) submissionWith(version string, files ...file) coordinator.Submission {
	w.t.Helper()
	s := w.submission("hello", version, nil)
	s.Request.Recipe.Sources = nil
	for i, f := range files {
		s.Request.Recipe.Sources = append(s.Request.Recipe.Sources, attest.Source{
			Name: string(rune('a' + i)), SHA256: f.named().SHA256, Size: f.named().Size,
		})
	}
	e, err := s.Request.Seal(ed(w.t, s.Request.Publisher))
	testkit.Check(w.t, err)
	s.Digest, s.Envelope, s.Files = e.Digest(), e, namedFiles(files)
	return s
}

// openWith submits a request and opens its first release, which ends at once.
func (w *fixture) openWith(s coordinator.Submission, filesUntil time.Time) {
	w.t.Helper()
	_, _, err := w.writer.Enqueue(w.t.Context(), s, 1<<20, false)
	testkit.Check(w.t, err)
	n := w.newRelease(s, rules{invited: operators("alpha", "beta"), threshold: 2, deadline: -time.Hour})
	n.FilesUntil = attest.At(filesUntil)
	testkit.Check(w.t, w.writer.Open(w.t.Context(), n))
}

// endOverdue ends all releases whose deadline is over.
func (w *fixture) endOverdue() {
	w.t.Helper()
	_, err := w.owner.Exec(w.t.Context(), `UPDATE releases SET due_at = now() WHERE due_at IS NOT NULL`)
	testkit.Check(w.t, err)
	w.evaluate()
}

func TestARequestIsStoredOnlyWithAllItsFiles(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	there, missing := randomFile(10), randomFile(20)
	w.bring(there)
	s := w.submissionWith("1.0", there, missing)
	_, _, err := w.writer.Enqueue(t.Context(), s, 10, false)
	lacks, ok := errors.AsType[coordinator.MissingFiles](err)
	if !ok || !slices.Equal(lacks, coordinator.MissingFiles{missing.named().SHA256}) {
		t.Errorf("without one of its files: %v, want that one missing", err)
	}
	if n := w.count(`SELECT count(*) FROM requests`); n != 0 {
		t.Errorf("%d requests are stored without their files", n)
	}
	w.bring(missing)
	if _, _, err := w.writer.Enqueue(t.Context(), s, 10, false); err != nil || w.count(`SELECT count(*) FROM requests`) != 1 {
		t.Errorf("with all files, the request is not stored: %v", err)
	}
}

func TestFilesOfAReleaseStayWhileItIsOpenAndForAWhileAfter(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	shared, own, kept := randomFile(10), randomFile(20), randomFile(30)
	w.bring(shared, own, kept)
	past, later := w.now().Add(-time.Minute), w.now().Add(time.Hour)
	there := func(when string, want ...attest.Digest) {
		t.Helper()
		testkit.Check(t, w.writer.DropFiles(t.Context()))
		if diff := cmp.Diff(want, w.missing(shared, own, kept)); diff != "" {
			t.Errorf("missing %s (-want +got):\n%s", when, diff)
		}
	}
	first := w.submissionWith("1.0", shared, own)
	_, _, err := w.writer.Enqueue(t.Context(), first, 10, false)
	testkit.Check(t, err)
	there("before the first opening")
	w.openWith(first, past)
	there("while the release is open")
	w.openWith(w.submissionWith("2.0", shared, kept), later)
	w.endOverdue()
	there("after both ended", own.named().SHA256)
	_, err = w.owner.Exec(t.Context(), `UPDATE request_files SET until = now()`)
	testkit.Check(t, err)
	there("when their time is over", shared.named().SHA256, own.named().SHA256, kept.named().SHA256)

	if r, _, err := w.writer.Enqueue(t.Context(), first, 10, false); err != nil || r == nil {
		t.Errorf("the known request without its files: %v, %v; want its release", r, err)
	}
	if _, _, err := w.writer.Enqueue(t.Context(), w.submissionWith("3.0", shared), 10, false); err == nil {
		t.Error("a new request is taken without a file that was removed")
	}
}

func TestARequestAnewHasTheFilesOfTheEarlierOne(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	list, index, other := randomFile(10), randomFile(20), randomFile(30)
	w.bring(list, index, other)
	earlier := w.submissionWith("1.0", list)
	earlier.Files = namedFiles([]file{list, index})
	_, _, err := w.writer.Enqueue(t.Context(), earlier, 10, false)
	testkit.Check(t, err)
	newest := w.submissionWith("1.0", other)
	_, _, err = w.writer.Enqueue(t.Context(), newest, 10, false)
	testkit.Check(t, err)

	files := func(r attest.Request) []bus.RepositoryFile {
		t.Helper()
		files, err := w.writer.EarlierFiles(t.Context(), r, r.Recipe.Sources)
		testkit.Check(t, err)
		slices.SortFunc(files, func(a, b bus.RepositoryFile) int { return int(a.Size - b.Size) })
		return files
	}
	if diff := cmp.Diff(earlier.Files, files(earlier.Request)); diff != "" {
		t.Errorf("files of the same recipe (-want +got):\n%s", diff)
	}
	elsewhere := earlier.Request
	elsewhere.Publisher = "publisher-2"
	if got := files(elsewhere); len(got) > 0 {
		t.Errorf("another publisher's request has %v", got)
	}
	if got := files(w.submissionWith("1.0", list, other).Request); len(got) > 0 {
		t.Errorf("sources that no request had together have %v", got)
	}
}
