//go:build long

package guides_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	sources "github.com/reprosign/reprosign/internal/source/archive"
)

// What Debian publishes changes, and some of it cannot be built again: so several packages of
// each kind are tried until one is equal.
const tries = 10

func TestLongRecentDebianPackagesAreRebuiltWithTheSameBytes(t *testing.T) {
	t.Parallel()
	w := newDebianBuilder(t)
	recent, earlier := w.updates(t, 2<<20)
	updates := slices.Concat(recent, earlier)
	var equal sources.Plan // the last one, whose environment is still there
	for _, kind := range []struct {
		name  string
		among []sources.Available
		is    func(sources.Available) bool
	}{
		{"for all architectures", updates, func(a sources.Available) bool { return a.Independent && !a.Dependent }},
		{"for one architecture", updates, func(a sources.Available) bool { return a.Dependent && !a.Installer }},
		{"with a package for the installer", updates, func(a sources.Available) bool { return a.Installer }},
		{"binary-only rebuild", w.apt.Available(), func(a sources.Available) bool { return a.Rebuild != "" }},
	} {
		slices.SortFunc(kind.among, func(a, b sources.Available) int { return cmp.Compare(a.Size, b.Size) })
		t.Run(kind.name, func(t *testing.T) {
			tried := 0
			for _, a := range kind.among {
				if !kind.is(a) {
					continue
				}
				plans := w.plans(t, a)
				if plans == nil {
					continue
				}
				var results []rebuildResult
				for _, p := range plans {
					results = append(results, w.rebuild(t, p)) // only the first try: a package's tests can take hours
				}
				if !slices.ContainsFunc(results, func(r rebuildResult) bool { return !r.equal() }) {
					equal = plans[len(plans)-1]
					return
				}
				t.Log(results)
				tried++
				if tried == tries {
					break
				}
			}
			t.Errorf("none of %d is equal to what Debian published", tried)
		})
	}
	if equal.Source == "" {
		return
	}
	const recorded = "/srv/as-recorded/source"
	equal.Recipe.Parameters["build_path"] = recorded
	if r := w.rebuild(t, equal); r.cause != "" || !strings.Contains(r.log, " in "+recorded+"\n") {
		t.Errorf("not built in %s: %v", recorded, r)
	}
}
