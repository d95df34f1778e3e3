package store_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// checkLists compares the tables that lists read with the tables that they follow.
func (w *fixture) checkLists() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for what, sql := range map[string]string{
		"releases": `
			SELECT count(*) FROM (
			       SELECT o.id, o.suite, q.source, q.version, q.architecture, o.opened_at, o.deadline, r.state
			         FROM reprosign.openings o JOIN reprosign.requests q ON q.digest = o.request JOIN reprosign.releases r ON r.id = o.id) f
			  FULL JOIN reprosign.listing l ON l.id = f.id
			 WHERE (f.suite, f.source, f.version, f.architecture, f.opened_at, f.deadline, f.state)
			       IS DISTINCT FROM (l.suite, l.source, l.version, l.architecture, l.opened_at, l.deadline, l.state)`,
		"invitations": `
			SELECT count(*)
			  FROM (SELECT o.id, o.opened_at, unnest(o.rebuilders) AS rebuilder FROM reprosign.openings o) f
			  FULL JOIN reprosign.invitations i ON i.release = f.id AND i.rebuilder = f.rebuilder AND i.opened_at = f.opened_at
			 WHERE f.id IS NULL OR i.release IS NULL`,
		"embargoes": `
			SELECT count(*) FROM reprosign.embargoes e FULL JOIN public_face.releases r ON r.id = e.release
			 WHERE e.over IS DISTINCT FROM r.embargo_over`,
		"counts": `
			SELECT count(*)
			  FROM (SELECT o.suite, r.state, count(*) AS n FROM reprosign.openings o JOIN reprosign.releases r ON r.id = o.id GROUP BY 1, 2) f
			  FULL JOIN (SELECT suite, state, sum(n) AS n FROM public_face.release_counts GROUP BY 1, 2 HAVING sum(n) <> 0) c USING (suite, state)
			 WHERE f.n IS DISTINCT FROM c.n`,
	} {
		var wrong int
		if err := w.owner.QueryRow(ctx, sql).Scan(&wrong); err != nil || wrong != 0 {
			w.t.Errorf("%d %s in the lists differ from the full query: %v", wrong, what, err)
		}
	}
}

// catalogue makes everything known by name that may be.
func (w *fixture) catalogue() {
	w.t.Helper()
	_, err := w.writer.Catalogue(w.t.Context(), 100, coordinator.Describe)
	testkit.Check(w.t, err)
	testkit.Check(w.t, w.writer.TidyLists(w.t.Context(), time.Hour))
}

func (w *fixture) packages(f coordinator.PackageFilter) []coordinator.PackageView {
	w.t.Helper()
	found, err := w.reader.Packages(w.t.Context(), f, 100)
	testkit.Check(w.t, err)
	return found
}

func TestFilesAreKnownByNameOnceTheirReleaseIsInTheLog(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1:1.0", rules{invited: operators("alpha", "beta", "gamma"), threshold: 2})
	agreed, other := build(t, "agreed", "hello_1.0_amd64.deb"), build(t, "other", "hello_1.0_amd64.deb")
	w.ingest(w.vote(r.ID, "alpha", agreed), w.vote(r.ID, "beta", agreed), w.vote(r.ID, "gamma", other))
	w.decide(r.ID, fingerprint)
	w.catalogue()
	if found := w.packages(coordinator.PackageFilter{}); len(found) != 0 {
		t.Fatalf("known before the decision is in the log: %+v", found)
	}
	if _, err := w.reader.DifferingFile(t.Context(), other.artifacts[0].SHA256); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("a differing file before the decision is in the log: %v", err)
	}
	w.publish()
	w.catalogue()
	want := []coordinator.PackageView{{
		Package: coordinator.Package{
			File: "hello_1.0_amd64.deb", Kind: "deb", Name: "hello", Version: "1:1.0", Architecture: "amd64",
			Result: coordinator.ResultEqual, SHA256: agreed.artifacts[0].SHA256,
		},
		Release: r.ID, Suite: suite, Source: "hello", State: bus.StateLogged, Newest: true, Policy: w.policy,
	}}
	if diff := cmp.Diff(want, w.packages(coordinator.PackageFilter{Name: "hello", Newest: true}), cmpopts.IgnoreFields(coordinator.PackageView{}, "ID", "Opened")); diff != "" {
		t.Errorf("packages (-want +got):\n%s", diff)
	}
	f, err := w.reader.DifferingFile(t.Context(), other.artifacts[0].SHA256)
	if diff := cmp.Diff(coordinator.FoundFile{Release: r.ID, Name: "hello_1.0_amd64.deb", Set: other.set}, f); err != nil || diff != "" {
		t.Errorf("the differing file: %v (-want +got):\n%s", err, diff)
	}
	if _, err := w.reader.DifferingFile(t.Context(), agreed.artifacts[0].SHA256); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("the agreed file is said to differ: %v", err)
	}
}

func TestABuildThatComesLateIsFoundByItsDigest(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta", "gamma"), threshold: 2})
	agreed, late := build(t, "agreed", "hello_1.0_amd64.deb"), build(t, "late", "hello_1.0_amd64.deb")
	w.ingest(w.vote(r.ID, "alpha", agreed), w.vote(r.ID, "beta", agreed))
	w.decide(r.ID)
	w.publish()
	w.catalogue()
	w.ingest(w.vote(r.ID, "gamma", late))
	w.catalogue()
	if f, err := w.reader.DifferingFile(t.Context(), late.artifacts[0].SHA256); err != nil || f.Release != r.ID {
		t.Errorf("the late file: %+v, %v", f, err)
	}
}

func TestANewerVersionTakesThePlaceOfTheNewestPackage(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for _, version := range []string{"1.0", "1.1", "1.2"} {
		r := w.open("hello", version, rules{invited: operators("alpha", "beta"), threshold: 2})
		b := build(t, version, "hello_"+version+"_amd64.deb")
		w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
		w.decide(r.ID)
		w.publish()
		if version != "1.1" { // two at once as well
			w.catalogue()
		}
	}
	if newest := w.packages(coordinator.PackageFilter{Newest: true}); len(newest) != 1 || newest[0].Version != "1.2" {
		t.Errorf("newest packages: %+v", newest)
	}
	if all := w.packages(coordinator.PackageFilter{Source: "hello"}); len(all) != 3 {
		t.Errorf("%d packages of all versions, want 3", len(all))
	}
}

func TestTheDatabaseListsNoFileUnderEmbargo(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.decide(w.closed("publisher-1", "0.9", build(t, "known", "hello_0.9_amd64.deb")))
	w.publish()
	w.catalogue()
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	w.ingest(w.vote(r.ID, "alpha", build(t, "secret", "hello_1.0_amd64.deb")))
	conn := w.connect("reprosign_coordinator")
	for _, sql := range []string{
		`UPDATE packages SET release = (SELECT id FROM listing WHERE state = 'building')`,
		`INSERT INTO packages (release, suite, source, file, kind, package, version, architecture, result, opened_at)
		 SELECT id, suite, source, 'f', '', 'f', '1', 'any', 'unknown', opened_at FROM listing`,
		`INSERT INTO differing_files (release, set_digest, name, sha256) SELECT DISTINCT release, set_digest, 'f', set_digest FROM statements`,
	} {
		if _, err := conn.Exec(t.Context(), sql); err == nil {
			t.Errorf("accepted: %s", sql)
		}
	}
}

func TestChangesAreReadInOrderAfterTheyWerePublished(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.many(5, rules{invited: operators("alpha", "beta"), threshold: 2})
	if changes, err := w.reader.UpdatesAfter(t.Context(), 0, 10); err != nil || len(changes) != 0 {
		t.Fatalf("before they are published: %v, %v", changes, err)
	}
	events, err := w.writer.UnpublishedEvents(t.Context(), 10)
	testkit.Check(t, err)
	for _, e := range events {
		testkit.Check(t, w.writer.EventsPublished(t.Context(), []int64{e.Sequence}))
	}
	first, err := w.reader.UpdatesAfter(t.Context(), 0, 3)
	testkit.Check(t, err)
	rest, err := w.reader.UpdatesAfter(t.Context(), first[2].Sequence, 10)
	testkit.Check(t, err)
	last, err := w.reader.LastUpdate(t.Context())
	if err != nil || len(first) != 3 || len(rest) != 2 || last != rest[1].Sequence {
		t.Errorf("%d changes, then %d, the last is %d, %v", len(first), len(rest), last, err)
	}
}

func TestPackagesOfWithdrawnFilesAreListedAsWithdrawn(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello_1.7_amd64.deb")
	first := w.closed("publisher-1", "1.7", b)
	w.decide(first)
	w.publish()
	w.catalogue()
	second := w.closed("publisher-2", "1.7", b)
	w.decide(second)
	w.publish()
	w.catalogue()
	last := func() int64 {
		t.Helper()
		n, err := w.reader.LastUpdate(t.Context())
		testkit.Check(t, err)
		return n
	}
	want := func(state bus.State) {
		t.Helper()
		if found := w.packages(coordinator.PackageFilter{}); len(found) != 1 || found[0].Release != second || found[0].State != state {
			t.Errorf("got %+v, want %s in release %s", found, state, second.Short())
		}
	}
	want(bus.StateLogged)
	withdrawal, err := w.withdraw(attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: first})
	testkit.Check(t, err)
	want(bus.StateWithdrawn)
	before := last()
	testkit.Check(t, w.lift(1, withdrawal))
	want(bus.StateLogged)
	if now := last(); now <= before {
		t.Errorf("the newest change is %d after the lift, %d before it", now, before)
	}
}

func TestTheNumberOfTheNewestChangeNeverFalls(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.closed("publisher-1", "1.7", build(t, "content", "hello_1.7_amd64.deb"))
	events, err := w.writer.UnpublishedEvents(t.Context(), 10)
	testkit.Check(t, err)
	for _, e := range events {
		testkit.Check(t, w.writer.EventsPublished(t.Context(), []int64{e.Sequence}))
	}
	before, err := w.reader.LastUpdate(t.Context())
	testkit.Check(t, err)
	testkit.Check(t, w.writer.TidyLists(t.Context(), 0))
	after, err := w.reader.LastUpdate(t.Context())
	if changes, _ := w.reader.UpdatesAfter(t.Context(), 0, 10); err != nil || before == 0 || after != before || len(changes) != 1 {
		t.Errorf("it was %d and is %d, %v; %d changes are left", before, after, err, len(changes))
	}
}

func TestFilesOfAnEndedReleaseAreHiddenWhileItIsAttemptedAgain(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	first := w.open("hello", "1.0", pair).ID
	built := build(t, "one", "hello_1.0_amd64.deb")
	w.ingest(w.vote(first, "alpha", built), w.vote(first, "beta", build(t, "two", "hello_1.0_amd64.deb")))
	w.end(first, false)
	w.catalogue()
	file := built.artifacts[0].SHA256
	known := func() bool {
		t.Helper()
		_, err := w.reader.DifferingFile(t.Context(), file)
		if err != nil && !errors.Is(err, coordinator.ErrNotFound) {
			t.Fatal(err)
		}
		if listed := len(w.packages(coordinator.PackageFilter{Source: "hello"})) > 0; listed != (err == nil) {
			t.Errorf("the package is listed: %t, and the file found: %v", listed, err)
		}
		return err == nil
	}
	if !known() {
		t.Fatalf("release %s has ended, and its files are not known", first.Short())
	}
	again := w.newRelease(w.submission("hello", "1.0", nil), rules{invited: operators("alpha", "beta"), threshold: 2, attempt: 2})
	testkit.Check(t, w.writer.Open(t.Context(), again))
	if known() {
		t.Error("whoever builds the release now can read what others built before")
	}

	// Meanwhile other releases of the package are listed, which are newer.
	other := w.closed("publisher-2", "2.0", build(t, "two", "hello_2.0_amd64.deb"))
	w.decide(other)
	w.publish()
	w.catalogue()
	if found := w.packages(coordinator.PackageFilter{Version: "2.0"}); len(found) != 1 || !found[0].Newest {
		t.Errorf("%+v, want the newest package", found)
	}
}

func TestTheNewestPackageHasTheHighestVersion(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for _, version := range []string{"1.9", "1.10", "1.10~rc1", "1.2"} {
		w.decide(w.closed("publisher-1", version, build(t, version, "hello_"+version+"_amd64.deb")))
		w.publish()
		w.catalogue()
	}
	if newest := w.packages(coordinator.PackageFilter{Newest: true}); len(newest) != 1 || newest[0].Version != "1.10" {
		t.Errorf("newest packages: %+v, want version 1.10", newest)
	}
}

func TestABuildThatComesWhileItsReleaseIsListedIsNotForgotten(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	late := build(t, "late", "hello_1.0_amd64.deb")
	w.ingest(w.vote(w.open("other", "1.0", pair).ID, "alpha", late)) // which stores the set
	release := w.closed("publisher-1", "1.0", build(t, "agreed", "hello_1.0_amd64.deb"))
	w.decide(release)
	w.publish()
	tx, err := w.connect("").Begin(t.Context())
	testkit.Check(t, err)
	_, err = tx.Exec(t.Context(), `
		INSERT INTO statements (digest, release, rebuilder, operator, outcome, set_digest, isolation, disposition, received_at, vote, payload, keyid, signature)
		VALUES (sha256('late'), $1, 'gamma', 'op-gamma', 'built', $2, 'uid', 'late', now(), false, 'late', '', '')`, release[:], late.set[:])
	testkit.Check(t, err)
	w.catalogue()
	testkit.Check(t, tx.Commit(t.Context()))
	w.catalogue()
	if f, err := w.reader.DifferingFile(t.Context(), late.artifacts[0].SHA256); err != nil || f.Release != release {
		t.Errorf("the late file: %+v, %v", f, err)
	}
}

func TestWhatAPublisherClaimsInSecretIsNotListed(t *testing.T) {
	t.Parallel()
	for name, public := range map[string]bool{"secret": false, "public": true} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			claimed := build(t, "claimed", "hello-doc_1.0_all.deb", "hello_1.0_amd64.deb")
			s := w.submission("hello", "1.0", &attest.Claim{Files: &claimed.artifacts, Salt: claimed.set, Set: claimed.set})
			s.Request.ClaimPublic = public
			_, _, err := w.writer.Enqueue(t.Context(), s, 1, false)
			testkit.Check(t, err)
			r := w.newRelease(s, pair)
			testkit.Check(t, w.writer.Open(t.Context(), r))
			w.ingest(w.vote(r.ID, "alpha", build(t, "other", "hello_1.0_amd64.deb")))
			w.end(r.ID, false)
			w.catalogue()
			told := map[string]bool{}
			for _, p := range w.packages(coordinator.PackageFilter{}) {
				told[p.File] = !p.SHA256.IsZero()
				if p.Name == "hello" && p.Result != coordinator.ResultDiffers {
					t.Errorf("%+v, want it to differ from what the publisher has", p)
				}
			}
			want := map[string]bool{"hello_1.0_amd64.deb": false}
			if public {
				want = map[string]bool{"hello_1.0_amd64.deb": true, "hello-doc_1.0_all.deb": true}
			}
			if diff := cmp.Diff(want, told); diff != "" {
				t.Errorf("files, and whether a digest is told (-want +got):\n%s", diff)
			}
		})
	}
}
