package store_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheListOfPackagesHasATimeForEachChange(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	before, err := w.reader.PackagesChanged(t.Context())
	testkit.Check(t, err)
	for _, version := range []string{"1.0", "2.0"} {
		r := w.open("hello", version, rules{invited: operators("alpha", "beta"), threshold: 2})
		b := build(t, version, "hello-"+version+".tar.gz", "hello_"+version+"_amd64.deb")
		w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
		w.decide(r.ID, fingerprint)
		w.publish()
		w.catalogue()
		after, err := w.reader.PackagesChanged(t.Context())
		testkit.Check(t, err)
		if !after.After(before) || after.Nanosecond() != 0 {
			t.Errorf("changed at %v, before at %v: want a later whole second", after, before)
		}
		before = after
		found, err := w.reader.Rebuilds(t.Context())
		testkit.Check(t, err)
		if len(found) != 1 || found[0].Version != version || found[0].Release != r.ID || found[0].Build == 0 || found[0].Built.IsZero() {
			t.Errorf("%+v, want the package of version %s alone", found, version)
		}
	}
	w.catalogue()
	if after, err := w.reader.PackagesChanged(t.Context()); err != nil || !after.Equal(before) {
		t.Errorf("nothing changed, but the time is %v instead of %v: %v", after, before, err)
	}
}

func TestAWithdrawalOfAFileChangesTheListForOtherProgramsAtOnce(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello_1.7_amd64.deb")
	first := w.closed("publisher-1", "1.7", b)
	w.decide(first)
	w.publish()
	w.catalogue()
	w.decide(w.closed("publisher-2", "1.7", b))
	w.publish()
	w.catalogue()
	before, err := w.reader.PackagesChanged(t.Context())
	testkit.Check(t, err)
	want := func(state bus.State) {
		t.Helper()
		after, err := w.reader.PackagesChanged(t.Context())
		testkit.Check(t, err)
		found, err := w.reader.Rebuilds(t.Context())
		if err != nil || len(found) != 1 || found[0].State != state || !after.After(before) {
			t.Errorf("%+v, %v, changed at %v, before at %v; want the package %s", found, err, after, before, state)
		}
		before = after
	}
	withdrawal, err := w.withdraw(attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: first})
	testkit.Check(t, err)
	want(bus.StateWithdrawn)
	testkit.Check(t, w.lift(1, withdrawal))
	want(bus.StateLogged)
}
