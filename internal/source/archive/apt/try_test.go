package apt_test

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

func TestOnlyWaysThatChangeTheBuildAreTried(t *testing.T) {
	t.Parallel()
	main, security := apttest.Stocked(t, "trixie"), apttest.New(t, "trixie-security")
	security.Policy.With = []string{"trixie"}
	add := func(a *apttest.Archive, name, needs string) {
		a.AddSource(t, apttest.Source{Name: name, Version: "1", Fields: "Build-Depends: " + needs + "\n"})
		a.Add(t, apttest.Package{Name: name, Version: "1"})
	}
	main.Add(t, apttest.Package{Name: "zip", Version: "1"})
	main.Add(t, apttest.Package{Name: "zlib", Version: "1"})
	security.Add(t, apttest.Package{Name: "zlib", Version: "2"})
	add(main, "released", "zlib")
	add(security, "either", "zlib")
	add(security, "newer", "zlib (>= 2)")
	add(security, "unaffected", "zip")
	main.Publish(t, time.Now())
	security.Publish(t, time.Now())
	main.Keyring = bothKeyrings(t, main, security)
	catalog := mustOpen(t, main, security)
	for _, c := range []struct {
		source, options string
		want            []string // options and the last package of each try
	}{
		{"either", "", []string{"nocheck; zlib 2", "nocheck; zlib 1", "; zlib 2"}},
		{"either", "terse", []string{"terse; zlib 2", "terse; zlib 1"}},
		{"released", "", []string{"nocheck; zlib 1", "; zlib 1"}},
		{"newer", "", []string{"nocheck; zlib 2", "; zlib 2"}},
		{"unaffected", "nocheck", []string{"nocheck; zip 1"}},
	} {
		plans, err := catalog.Plan(t.Context(), archive.Target{Name: c.source, Build: archive.Build{Options: c.options}})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for p := &plans[0]; err == nil && len(got) <= len(c.want); p, err = catalog.Next(t.Context(), p.Try) {
			installed := versions(p.List)
			got = append(got, p.Recipe.Parameters["build_options"]+"; "+installed[len(installed)-1])
		}
		if diff := cmp.Diff(c.want, got); diff != "" || !errors.Is(err, archive.ErrLastTry) {
			t.Errorf("%s %s: %v, -want +got:\n%s", c.source, c.options, err, diff)
		}
	}
	if _, err := catalog.Next(t.Context(), archive.Try{Name: "either", Version: "0.9"}); !errors.Is(err, archive.ErrLastTry) {
		t.Errorf("a version that is gone: %v", err)
	}
}
