//go:build e2e

package store_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EWithdrawalsOfTheSchemaBeforeCoverTheirFiles(t *testing.T) {
	t.Parallel()
	w := newPrivateFixture(t)
	b := build(t, "content", "hello.deb")
	first := w.closed("publisher-1", "1.7", b)
	w.decide(first)
	_, err := w.withdraw(attest.Withdrawal{Role: attest.RolePublisher, By: "publisher-1", Release: first})
	testkit.Check(t, err)
	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, 28))
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	w.writer, w.reader = openWriter(t, w.dsn), openReader(t, w.dsn)
	if got := w.state(w.closed("publisher-1", "1.8", b)); got != bus.StateConflict {
		t.Errorf("its own next release is %s", got)
	}
	if got := w.state(w.closed("publisher-2", "1.8", b)); got != bus.StateBuilding {
		t.Errorf("another publisher's is %s", got)
	}
}

func TestE2EReleasesFromBeforeAreToldAnewAndKeepReasonsThatNoVoteExplains(t *testing.T) {
	t.Parallel()
	w := newPrivateFixture(t)
	b := build(t, "content", "file.deb")
	var releases []attest.Digest
	for _, version := range []string{"1", "2"} {
		r := w.open("hello", version, rules{invited: operators("alpha", "beta", "gamma"), threshold: 2})
		w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
		releases = append(releases, r.ID)
	}
	_, err := w.writer.EvaluateDue(t.Context(), 10, func(c coordinator.Case, _ attest.Time) coordinator.Transition {
		state := map[attest.Digest]bus.State{releases[0]: bus.StateConflict, releases[1]: bus.StateExpired}[c.Release]
		return coordinator.Transition{State: state, Reason: "the reason given then"}
	})
	testkit.Check(t, err)
	w.writer.Close()
	w.reader.Close()
	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, 28))
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	w.writer, w.reader = openWriter(t, w.dsn), openReader(t, w.dsn)
	if n := w.reword(coordinator.Transition{State: bus.StateConflict}); n != 2 {
		t.Errorf("%d releases told anew, want 2", n)
	}
	for i, want := range []told{
		{bus.StateConflict, "nobody was late", policy.ViewPending},
		{bus.StateExpired, "the reason given then; no attempt is left", policy.ViewPending},
	} {
		if diff := cmp.Diff(want, w.told(releases[i])); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}

func TestE2EMigrationEndsTheWaitOfReleasesOpenedBesideAPolicy(t *testing.T) {
	t.Parallel()
	const missed = 47 // what a released coordinator could leave is made due
	w := newPrivateFixture(t)
	w.open("hello", "1.0", rules{invited: operators("alpha"), threshold: 1})
	w.addPolicy(2)
	_, err := w.owner.Exec(t.Context(), `UPDATE releases SET due_at = now() + interval '1 hour'`)
	testkit.Check(t, err)
	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, missed-1))
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	if n := w.evaluate(); n != 1 {
		t.Errorf("%d releases due, want 1", n)
	}
}

func TestE2EReleasesFromBeforeTheStandingsAreCounted(t *testing.T) {
	t.Parallel()
	const standings = 70
	w := newPrivateFixture(t)
	r := rules{invited: operators("alpha", "beta"), threshold: 2}
	w.expire("hello")
	further := w.anotherTry("another", r)
	testkit.Check(t, w.writer.Open(t.Context(), further))
	newest := w.open("world", "1.10", r)
	w.open("world", "1.9", r)

	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, standings-1))
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	w.writer, w.reader = openWriter(t, w.dsn), openReader(t, w.dsn)
	_, err := w.writer.Rank(t.Context(), 100)
	testkit.Check(t, err)

	found, err := w.reader.Standings(t.Context(), coordinator.Filter{Result: coordinator.ResultWaiting}, 10)
	testkit.Check(t, err)
	got := map[string]attest.Digest{}
	for _, s := range found {
		got[s.Source] = s.Release
	}
	if diff := cmp.Diff(map[string]attest.Digest{"hello": further.ID, "world": newest.ID}, got); diff != "" {
		t.Errorf("releases that count (-want +got):\n%s", diff)
	}
	listed, err := w.reader.Listing(t.Context(), coordinator.Filter{Source: "hello", LastTries: true}, 10)
	if err != nil || len(listed) != 1 || listed[0].Release != further.ID {
		t.Errorf("last tries: %+v, %v; want only the further try", listed, err)
	}
	counts, err := w.reader.LastTryCounts(t.Context())
	if diff := cmp.Diff(map[bus.State]int{bus.StateBuilding: 3}, counts[suite]); err != nil || diff != "" {
		t.Errorf("last tries by state: %v (-want +got):\n%s", err, diff)
	}
}

func TestE2EStoredPackagesThatWereBuiltOnceLeaveTheRate(t *testing.T) {
	t.Parallel()
	const beforeRatings = 86
	w := newPrivateFixture(t)
	for source, voters := range map[string][]string{"once": {"alpha"}, "twice": {"alpha", "beta"}} {
		r := w.open(source, "1.0", rules{invited: operators(voters...), threshold: len(voters)})
		for _, voter := range voters {
			w.ingest(w.vote(r.ID, voter, build(t, "content", source+".deb")))
		}
		_, err := w.writer.EvaluateDue(t.Context(), 10, judge(len(voters)))
		testkit.Check(t, err)
		w.decide(r.ID)
	}
	w.publish()
	_, err := w.writer.Rank(t.Context(), 100)
	testkit.Check(t, err)

	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, beforeRatings))
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	w.reader = openReader(t, w.dsn)
	counts, err := w.reader.RatedCounts(t.Context(), time.Time{})
	testkit.Check(t, err)
	got := map[string]int{}
	for _, c := range counts {
		got[c.Rated] += c.N
	}
	if diff := cmp.Diff(map[string]int{"built-once": 1, "reproduced": 1}, got); diff != "" {
		t.Errorf("packages (-want +got):\n%s", diff)
	}
}

func TestE2EStoredPackagesGetTheirPublishedVersion(t *testing.T) {
	t.Parallel()
	const beforePublishedVersions = 91
	w := newPrivateFixture(t)
	w.decide(w.closed("publisher-1", "1.4", build(t, "content", "hello.deb")))
	w.publish()
	w.open("hello", "1.5", pair)
	_, err := w.writer.Rank(t.Context(), 100)
	testkit.Check(t, err)

	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, beforePublishedVersions))
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	w.writer, w.reader = openWriter(t, w.dsn), openReader(t, w.dsn)
	_, err = w.writer.Rank(t.Context(), 100)
	testkit.Check(t, err)

	found, err := w.reader.PublishedVersions(t.Context(), pkgstatus.PublishedFilter{}, 10)
	testkit.Check(t, err)
	var got []string
	for _, v := range found {
		got = append(got, v.Version+" "+string(v.Rating))
	}
	if diff := cmp.Diff([]string{"1.4 reproduced"}, got); diff != "" {
		t.Errorf("published versions (-want +got):\n%s", diff)
	}
}

func TestE2EAMigrationThatLosesADeadlockIsRepeated(t *testing.T) {
	t.Parallel()
	w := newPrivateFixture(t)
	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, 60))
	_, err := w.owner.Exec(t.Context(), `
		CREATE SEQUENCE public.commands; -- it counts also what is rolled back
		CREATE FUNCTION public.lose() RETURNS event_trigger LANGUAGE plpgsql AS $$
		BEGIN IF nextval('public.commands') = 1 THEN RAISE deadlock_detected; END IF; END $$;
		CREATE EVENT TRIGGER loses ON ddl_command_start WHEN TAG IN ('CREATE TABLE') EXECUTE FUNCTION public.lose()`)
	testkit.Check(t, err)
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	var commands int
	testkit.Check(t, w.owner.QueryRow(t.Context(), `SELECT last_value FROM public.commands`).Scan(&commands))
	if commands < 2 {
		t.Error("the migration met no deadlock")
	}
}

func TestE2EAReleaseExplainedBeforeTheUpgradeIsComparedWithThePublishedFile(t *testing.T) {
	t.Parallel()
	const publishedFilesCompared = 71
	w := newPrivateFixture(t)
	releases := []attest.Digest{w.ended("1.0", false)}
	a, b, published := version(releases[0], "aaaa", "alpha"), version(releases[0], "bbbb", "alpha"), version(releases[0], "cccc", "alpha")
	published.Kind = bus.FilePublished
	built := coordinator.WantedPair{First: a, Second: b}
	w.want(releases[0], 100, 100, built)
	w.wantedFrom("alpha", releases...)
	w.brings("alpha", a, "aaaa")

	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, publishedFilesCompared-1))
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	w.writer = openWriter(t, w.dsn)
	if found, err := w.writer.Unexplained(t.Context(), releases); err != nil || len(found) != 1 {
		t.Fatalf("releases to explain: %+v, %v; want it to be listed again", found, err)
	}
	w.want(releases[0], 100, 100, built, coordinator.WantedPair{First: a, Second: published})
	if found, err := w.writer.Unexplained(t.Context(), releases); err != nil || len(found) != 0 {
		t.Errorf("releases to explain: %+v, %v; want it to be listed only once more", found, err)
	}
	_, err := w.writer.WantedFrom(t.Context(), "alpha", releases)
	testkit.Check(t, err)
	w.brings("alpha", published, "cccc")
	c, err := w.writer.ClaimComparison(t.Context(), "alpha", 0)
	if err != nil || c.First != a.File || c.Second != published.File {
		t.Errorf("comparison: %+v, %v; want that of the stored output with the published file", c, err)
	}
}
