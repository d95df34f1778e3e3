package setup

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestDebiansArchivesGetItsServicesAndEarlierKeys(t *testing.T) {
	t.Parallel()
	archives := func() []policy.Archive {
		all, err := DebianArchives("bookworm")
		if err != nil || len(all) != 3 {
			t.Fatalf("%v, %v; the keys are in the package debian-archive-keyring", all, err)
		}
		return append(all, policy.Archive{Name: "own", Format: policy.IndexApt, Release: "own", Keys: []string{"A1"}})
	}
	p := &policy.Policy{Archives: archives()}
	apply := func(s DebianServices) {
		t.Helper()
		testkit.Check(t, s.Apply(p))
	}
	apply(DebianServices{Snapshots: "debian"})
	apply(DebianServices{Snapshots: "debian"})
	main, updates, security, own := p.Archives[0], p.Archives[1], p.Archives[2], p.Archives[3]
	if main.Snapshots != "https://snapshot.debian.org/archive/debian" || security.Snapshots != main.Snapshots+"-security" || own.Snapshots != "" ||
		main.Buildinfo != "https://buildinfos.debian.net/buildinfo-pool" ||
		!slices.Equal(main.BuiltIn, []string{"bookworm-proposed-updates", "unstable"}) || updates.BuiltIn != nil || security.BuiltIn != nil {
		t.Errorf("got %+v", p.Archives)
	}
	const buster, busterSecurity, etch = "80D15823B7FD1561F9F7BCDDDC30D7C23CBBABEE", "5E61B217265DA9807A23C5FF4DFAB270CAA96DFA", "A99951DAF9BB569BDB50AD90A70DAF536070D3A1"
	if keys := main.SnapshotKeys; !slices.Contains(keys, buster) || slices.Contains(keys, busterSecurity) || slices.Contains(keys, etch) ||
		!slices.Contains(security.SnapshotKeys, busterSecurity) || len(slices.Compact(slices.Sorted(slices.Values(keys)))) != len(keys) {
		t.Errorf("earlier keys %v and %v", keys, security.SnapshotKeys)
	}
	apply(DebianServices{Snapshots: "https://old.example.org/"})
	if got := p.Archives[0]; got.Snapshots != "https://old.example.org/debian" || got.Buildinfo != main.Buildinfo {
		t.Errorf("with other snapshots: %+v", got)
	}
	apply(DebianServices{Snapshots: "none"})
	if diff := cmp.Diff(archives(), p.Archives); diff != "" {
		t.Errorf("without services: %s", diff)
	}
	if err := (DebianServices{Buildinfo: "debian"}).Apply(&policy.Policy{Archives: []policy.Archive{own}}); err == nil {
		t.Error("a policy without Debian's archives was left as it is, without an error")
	}
}

func TestOnlyWhoTakesDebiansSnapshotsGetsItsOtherService(t *testing.T) {
	t.Parallel()
	for given, want := range map[DebianServices][]string{
		{}:                                 {debianBuildinfo, debianSnapshots},
		{Snapshots: "none"}:                nil,
		{Buildinfo: "none"}:                {debianSnapshots},
		{Snapshots: "https://example.org"}: {"https://example.org"},
	} {
		if got := given.withDefaults().URLs(); !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", given, got, want)
		}
	}
}
