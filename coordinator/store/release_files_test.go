package store_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
