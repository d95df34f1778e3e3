package store_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// ended opens a release that two rebuilders build differently, and ends it. The embargo is
// over unless another attempt follows.
func (w *fixture) ended(version string, again bool) attest.Digest {
	w.t.Helper()
	r := w.open("hello", version, rules{invited: operators("alpha", "beta"), threshold: 2, retries: 1})
	w.ingest(w.vote(r.ID, "alpha", build(w.t, "one", "hello.deb")), w.vote(r.ID, "beta", build(w.t, "two", "hello.deb")))
	w.end(r.ID, again)
	return r.ID
}

func (w *fixture) end(release attest.Digest, again bool) {
	w.t.Helper()
	_, err := w.owner.Exec(w.t.Context(), `UPDATE releases SET due_at = now() WHERE id = $1`, release[:])
	testkit.Check(w.t, err)
	_, err = w.writer.EvaluateDue(w.t.Context(), 10, func(coordinator.Case, attest.Time) coordinator.Transition {
		return coordinator.Transition{State: bus.StateExpired, Reason: "they differ", Retry: again}
	})
	testkit.Check(w.t, err)
}

// version is a version of hello.deb that somebody built.
func version(release attest.Digest, content string, builders ...string) coordinator.WantedFile {
	return coordinator.WantedFile{BuildFile: bus.BuildFile{
		Release: release, Kind: bus.FileOutput, Name: "hello.deb", File: bus.RepositoryFile{SHA256: attest.SHA256([]byte(content)), Size: int64(len(content))},
	}, Builders: builders}
}

// want notes that two versions are to be compared.
func (w *fixture) want(release attest.Digest, perRelease, total int64, pairs ...coordinator.WantedPair) {
	w.t.Helper()
	testkit.Check(w.t, w.writer.WantFiles(w.t.Context(), coordinator.Explanation{Release: release, Statements: 2, Pairs: pairs}, perRelease, total))
}

// wantedFrom returns the digests of what a rebuilder is to bring.
func (w *fixture) wantedFrom(rebuilder string, releases ...attest.Digest) []attest.Digest {
	w.t.Helper()
	files, err := w.writer.WantedFrom(w.t.Context(), rebuilder, releases)
	testkit.Check(w.t, err)
	var found []attest.Digest
	for _, f := range files {
		found = append(found, f.File.SHA256)
	}
	return found
}

func (w *fixture) brings(rebuilder string, f coordinator.WantedFile, content string) {
	w.t.Helper()
	wrong, err := w.writer.StoreBuildPiece(w.t.Context(), rebuilder, bus.BuildPiece{File: f.BuildFile, Data: []byte(content)})
	testkit.Check(w.t, err)
	if wrong {
		w.t.Fatalf("%q does not have its digest", content)
	}
}

func TestFilesOfBuildsTakeNoMoreRoomThanTheyMay(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	first, second := w.ended("1.0", false), w.ended("2.0", false)
	a, b, c := version(first, "aaaa", "alpha"), version(first, "bbbb", "alpha"), version(first, "cccc", "alpha")
	w.want(first, 10, 100, coordinator.WantedPair{First: a, Second: b}, coordinator.WantedPair{First: a, Second: c})
	if diff := cmp.Diff([]attest.Digest{a.File.SHA256, b.File.SHA256}, w.wantedFrom("alpha", first)); diff != "" {
		t.Errorf("wanted of a release with room for two files (-want +got):\n%s", diff)
	}
	w.brings("alpha", a, "aaaa")
	w.brings("alpha", b, "bbbb")

	d, e := version(second, "dddd", "alpha"), version(second, "eeee", "alpha")
	w.want(second, 10, 12, coordinator.WantedPair{First: d, Second: e})
	if n := w.count(`SELECT count(*) FROM build_pieces`); n != 1 {
		t.Errorf("%d files are left of two, with room for one beside the new ones", n)
	}
	if _, err := w.writer.Piece(t.Context(), bus.PieceOf{File: a.File}); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("the oldest file: %v, want it removed", err)
	}
	if again := w.wantedFrom("alpha", first); len(again) > 0 {
		t.Errorf("what was removed is wanted again: %v", again)
	}
}

func TestAComparisonIsHandedOutThreeTimesAtMost(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := w.ended("1.0", false)
	a, b := version(release, "aaaa", "alpha"), version(release, "bbbb", "beta")
	w.want(release, 100, 100, coordinator.WantedPair{First: a, Second: b})
	w.wantedFrom("alpha", release)
	w.wantedFrom("beta", release)
	w.brings("alpha", a, "aaaa")
	w.brings("beta", b, "bbbb")
	for try := 1; try <= 3; try++ {
		c, err := w.writer.ClaimComparison(t.Context(), "alpha", 0)
		testkit.Check(t, err)
		if c.Try != try || c.First != a.File || c.Second != b.File {
			t.Errorf("try %d: %+v", try, c)
		}
	}
	if _, err := w.writer.ClaimComparison(t.Context(), "alpha", 0); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("a fourth try: %v, want none", err)
	}
	shown, err := w.reader.Comparisons(t.Context(), release)
	testkit.Check(t, err)
	if len(shown) != 1 || shown[0].Outcome != bus.ComparisonFailed {
		t.Errorf("comparison that nobody finished: %+v, want it shown as failed", shown)
	}
	late := bus.ComparisonResult{Release: release, Number: 1, Try: 2, Outcome: bus.Compared, Text: bus.RepositoryFile{SHA256: attest.SHA256(nil), Size: 1}}
	if err := w.writer.FinishComparison(t.Context(), "alpha", late); !errors.Is(err, coordinator.ErrFenced) {
		t.Errorf("the result of an earlier try: %v, want ErrFenced", err)
	}
}

func TestAnotherRebuilderIsAskedForAFileThatDidNotCome(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := w.ended("1.0", false)
	a := version(release, "aaaa", "alpha", "beta")
	w.want(release, 100, 100, coordinator.WantedPair{First: a, Second: version(release, "bbbb", "gamma")})
	if got := w.wantedFrom("alpha", release); len(got) != 1 {
		t.Fatalf("wanted from alpha: %v", got)
	}
	if got := w.wantedFrom("beta", release); len(got) != 0 {
		t.Errorf("wanted from beta, while alpha was asked: %v", got)
	}
	_, err := w.owner.Exec(t.Context(), `UPDATE build_files SET asked_at = asked_at - interval '2 hours'`)
	testkit.Check(t, err)
	if got := w.wantedFrom("beta", release); len(got) != 1 {
		t.Errorf("wanted from beta two hours later: %v", got)
	}
	if _, err := w.writer.StoreBuildPiece(t.Context(), "alpha", bus.BuildPiece{File: a.BuildFile, Data: []byte("aaaa")}); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("alpha brings it after all: %v, want ErrNotFound", err)
	}
}

func TestNoFileOfABuildIsWantedOrShownWhileAnotherAttemptFollows(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	over, waits := w.ended("1.0", false), w.ended("2.0", true)
	found, err := w.writer.Unexplained(t.Context(), []attest.Digest{over, waits})
	testkit.Check(t, err)
	if len(found) != 1 || found[0].Release != over || found[0].Statements != 2 {
		t.Errorf("releases to explain: %+v, want the one whose embargo is over", found)
	}
	for _, release := range []attest.Digest{over, waits} {
		w.want(release, 100, 100, coordinator.WantedPair{First: version(release, "aaaa", "alpha"), Second: version(release, "bbbb", "beta")})
		builds, err := w.reader.Builds(t.Context(), release)
		testkit.Check(t, err)
		if shown := len(builds) > 0; shown != (release == over) {
			t.Errorf("%d builds are shown of the release whose embargo is over: %v", len(builds), release == over)
		}
	}
	if n := w.count(`SELECT count(*) FROM build_files`); n != 2 {
		t.Errorf("%d files are wanted, want those of one release", n)
	}
	found, err = w.writer.Unexplained(t.Context(), []attest.Digest{over})
	if err != nil || len(found) != 0 {
		t.Errorf("a release whose files are listed: %+v, %v", found, err)
	}
}

func TestWhatExplainsBuildsIsHiddenAgainWhenAnotherAttemptFollows(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := w.ended("1.0", false)
	a, b := version(release, "aaaa", "alpha"), version(release, "bbbb", "alpha")
	log := coordinator.WantedFile{BuildFile: bus.BuildFile{Release: release, Kind: bus.FileLog, Name: "alpha", File: bus.RepositoryFile{SHA256: attest.SHA256([]byte("log"))}}, Builders: []string{"alpha"}}
	testkit.Check(t, w.writer.WantFiles(t.Context(), coordinator.Explanation{
		Release: release, Statements: 2, Logs: []coordinator.WantedFile{log}, Pairs: []coordinator.WantedPair{{First: a, Second: b}},
	}, 1<<30, 1<<30))
	w.wantedFrom("alpha", release)
	log.File.Size = int64(len("log"))
	for content, f := range map[string]coordinator.WantedFile{"aaaa": a, "bbbb": b, "log": log} {
		w.brings("alpha", f, content)
	}
	public := w.connect("reprosign_dashboard")
	for _, step := range []struct {
		another bool // attempt is wanted
		want    int
	}{{false, 6}, {true, 0}} { // two statements, a log, a comparison and its two files
		_, err := w.owner.Exec(t.Context(), `UPDATE request_progress SET open = $1, wanted = $1`, step.another)
		testkit.Check(t, err)
		var rows int
		testkit.Check(t, public.QueryRow(t.Context(), `
			SELECT (SELECT count(*) FROM public_face.builds) + (SELECT count(*) FROM public_face.logs) + (SELECT count(*) FROM public_face.comparisons)
			     + (SELECT count(*) FROM public_face.build_files)`).Scan(&rows))
		if rows != step.want {
			t.Errorf("another attempt follows: %v; %d rows are public, want %d", step.another, rows, step.want)
		}
		_, err = w.writer.Piece(t.Context(), bus.PieceOf{File: a.File})
		if hidden := errors.Is(err, coordinator.ErrNotFound); hidden != step.another {
			t.Errorf("another attempt follows: %v; reading a file gives %v", step.another, err)
		}
	}
}

func TestARebuilderCannotMakeUpAgentsWithoutEnd(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for i := range 100 {
		testkit.Check(t, w.writer.NoteWork(t.Context(), "alpha", bus.Working{Agent: fmt.Sprint("agent-", i)}))
	}
	testkit.Check(t, w.writer.NoteWork(t.Context(), "beta", bus.Working{Agent: "agent"}))
	if n := w.count(`SELECT count(*) FROM agents`); n != 65 {
		t.Errorf("%d agents of two rebuilders are remembered, want 64 and 1", n)
	}
}
