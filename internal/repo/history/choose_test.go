package history_test

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// entryOf reads [COMPONENT/]NAME_VERSION[_ARCHITECTURE], which is a package of the source app.
func entryOf(text string) repoindex.Entry {
	component, stem, hasComponent := strings.Cut(text, "/")
	if !hasComponent {
		component, stem = "main", text
	}
	parts := strings.Split(stem+"_amd64", "_")
	return repoindex.Entry{
		List: component + "/binary-amd64/Packages", File: stem, SHA256: attest.SHA256([]byte(stem)),
		Name: parts[0], Version: parts[1], Architecture: parts[2], Source: "app", SourceVersion: parts[1],
	}
}

// story is what an index for apt has listed, and what an admin asks for.
type story struct {
	indexes   string // the entries of each signed index; bars separate the indexes
	keep      int    // 1 if it is zero
	withdrawn string
	arguments string // "app" if it is empty
}

func (s story) history(t *testing.T) *history.History {
	t.Helper()
	format, err := indexformat.Lookup(policy.IndexApt)
	testkit.Check(t, err)
	h := &history.History{Format: format, Withdrawn: map[attest.Digest]history.Withdrawal{}}
	listed := map[string]int{} // places in h.Spans
	for i, index := range strings.Split(s.indexes, "|") {
		number := int64(i + 1)
		entries := strings.Fields(index)
		for text, place := range listed {
			if !slices.Contains(entries, text) {
				h.Spans[place].Left = number
				h.Spans[place].Keep = max(s.keep, 1)
				delete(listed, text)
			}
		}
		for _, text := range entries {
			if _, isListed := listed[text]; !isListed {
				listed[text] = len(h.Spans)
				e := entryOf(text)
				h.Spans = append(h.Spans, history.Span{File: indexrecord.FileOf(e), Component: indexrecord.ComponentOf(e), Entered: number})
			}
		}
	}
	for text := range strings.FieldsSeq(s.withdrawn) {
		h.Withdrawn[entryOf(text).SHA256] = history.WithdrawnByAdmin
	}
	return h
}

func (s story) choose(t *testing.T) (*history.Plan, error) {
	t.Helper()
	var requests []history.Request
	for argument := range strings.FieldsSeq(cmp.Or(s.arguments, "app")) {
		if strings.Contains(argument, "_") {
			file := indexrecord.FileOf(entryOf(argument))
			requests = append(requests, history.Request{Name: file.Name, File: &file})
			continue
		}
		name, version, _ := strings.Cut(argument, "=")
		requests = append(requests, history.Request{Name: name, Version: version})
	}
	return s.history(t).Choose(requests...)
}

func prefixed(prefix string, files []history.File) (names []string) {
	for _, f := range files {
		names = append(names, prefix+f.FileName)
	}
	return names
}

func TestARollbackGivesEachMachineWhatItHadWithoutTheBadRelease(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		story

		want string // the files that leave and return
	}{
		"the usual case":      {story{indexes: "app_1 | app_2 | app_3"}, "-app_3 +app_2"},
		"a release candidate": {story{indexes: "app_0.9 | app_1~rc1 | app_1"}, "-app_1 +app_1~rc1"},
		"an epoch":            {story{indexes: "app_9 | app_1:1"}, "-app_1:1 +app_9"},
		"a repetition":        {story{indexes: "app_1 | app_2 | app_3 | app_2", withdrawn: "app_3"}, ""},
		"a second rollback": {
			story{indexes: "app_1 | app_2 | app_3 | app_2", withdrawn: "app_3", arguments: "app=2"}, "-app_2 +app_1",
		},
		"a withdrawn predecessor":     {story{indexes: "app_1 | app_2 | app_3", withdrawn: "app_2"}, "-app_3 +app_1"},
		"a version that is overtaken": {story{indexes: "app_1 | app_2 | app_3", arguments: "app=2"}, ""},
		"an architecture that skipped a release": {
			story{indexes: "app_1 app_1_arm64 | app_2 app_1_arm64 | app_3 app_3_arm64"}, "-app_3 -app_3_arm64 +app_1_arm64 +app_2",
		},
		"a late build of an older release": {story{indexes: "app_1 | app_2 | app_2 app_1_arm64"}, "-app_2 +app_1"},
		"an old file for all":              {story{indexes: "app_1_all | app_1_all app_2 | app_1_all app_3"}, "-app_3 +app_2"},
		"a bad file for all":               {story{indexes: "app_1_all | app_1_all app_2 | app_3_all"}, "-app_3_all +app_1_all +app_2"},
		"a renamed library":                {story{indexes: "app_1 lib1_1 | app_2 lib2_2"}, "-app_2 -lib2_2 +app_1 +lib1_1"},
		"a library that was removed later": {story{indexes: "app_1 lib_1 | app_2 lib_1 | app_2"}, "-app_2 +app_1"},
		"a discontinued package":           {story{indexes: "app_1 doc_1 | app_2 doc_2 | app_2"}, "-app_2 +app_1"},
		"a release that was taken out":     {story{indexes: "app_1 doc_1 | app_2 doc_1 | app_3 doc_1 | doc_1"}, "+app_2"},
		"a kept predecessor":               {story{indexes: "app_1 app_2 | app_2 app_3", keep: 2}, "-app_3"},
		"a removed predecessor":            {story{indexes: "app_1 app_2 | app_2 app_3 | app_3", keep: 2}, "-app_3 +app_1"},
		"a higher version in another component": {
			story{indexes: "app_1 nightly/app_9 | app_2 nightly/app_9"}, "-app_2 +app_1",
		},
		"a file further back": {
			story{indexes: "app_1 doc_1 | app_2 doc_2 | app_3 doc_3", arguments: "app_1"}, "-app_3 -doc_3 +app_1 +doc_1",
		},
		"a version without its revision": {story{indexes: "app_1-1 | app_1:2-1", arguments: "app=2"}, "-app_1:2-1 +app_1-1"},
		"a file that was never listed":   {story{indexes: "app_2", arguments: "app_1"}, "-app_2 +app_1"},
		"a name after such a file":       {story{indexes: "app_2 | app_1", withdrawn: "app_2"}, ""},
	} {
		plan, err := c.choose(t)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got := strings.Join(slices.Concat(prefixed("-", plan.Leaving), prefixed("+", plan.Returning)), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestARequestThatCannotBeMetIsRefusedWithItsReason(t *testing.T) {
	t.Parallel()
	for s, want := range map[story]error{
		{indexes: "app_1", arguments: "other"}:                             history.ErrUnknownPackage,
		{indexes: "app_1", arguments: "app=2"}:                             history.ErrUnknownVersion,
		{indexes: "app_1 | app_2-1 | app_2-2", arguments: "app=2"}:         history.ErrUnknownVersion,
		{indexes: "app_1"}:                                                 history.ErrNoEarlier,
		{indexes: "app_1 | app_2 | | app_3"}:                               history.ErrNoEarlier,
		{indexes: "app_1 | app_2", withdrawn: "app_1", arguments: "app_1"}: history.ErrWithdrawn,
		{indexes: "app_1 | app_2", arguments: "app=2 app_2"}:               history.ErrWithdrawn,
		{indexes: "app_1", arguments: "app_2"}:                             history.ErrNotOlder,
		{indexes: "app_1 | app_2 | app_3", arguments: "app=2 app_1"}:       history.ErrOvertaken,
		{indexes: "app_1 | app_2 | app_3", arguments: "app_1 app_2"}:       history.ErrTwoVersions,
	} {
		if _, err := s.choose(t); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", s, err, want)
		}
	}
}

func TestAKeptVersionNeedsAPermissionOnlyIfAHigherGoodVersionWasListed(t *testing.T) {
	t.Parallel()
	for indexes, want := range map[string]int{"app_1 | app_1 app_3": 0, "app_1 app_2 | app_1 app_2 app_3 | app_1 app_3": 1} {
		plan, err := story{indexes: indexes, keep: indexrecord.KeepAll}.choose(t)
		testkit.Check(t, err)
		if len(plan.Permitted) != want {
			t.Errorf("%s: got %v, want %d files", indexes, plan.Permitted, want)
		}
	}
}

func TestAReleaseFromBeforeTheRecordMustBeNamed(t *testing.T) {
	t.Parallel()
	h := story{}.history(t)
	h.Spans = history.SpansOf([]repoindex.Entry{entryOf("app_1_all"), entryOf("app_3")})
	if _, err := h.Choose(history.Request{Name: "app"}); !errors.Is(err, history.ErrUnrecorded) {
		t.Errorf("without a version: got %v", err)
	}
	plan, err := h.Choose(history.Request{Name: "app", Version: "3"})
	testkit.Check(t, err)
	if want := []history.Slot{{Package: "app", Component: "main", Architecture: "amd64"}}; !slices.Equal(plan.Unrecorded, want) {
		t.Errorf("an older file may be better for %v, want %v", plan.Unrecorded, want)
	}
}

func TestOnlyAnIndexWithThePlannedOffersMeetsThePlan(t *testing.T) {
	t.Parallel()
	s := story{indexes: "app_1 | app_2 doc_2"}
	plan, err := s.choose(t)
	testkit.Check(t, err)
	for index, want := range map[string]int{"app_1": 0, "app_0 app_1 other_1": 0, "": 1, "app_1 doc_2": 1, "app_1 app_3_all": 1} {
		var listed []repoindex.Entry
		for text := range strings.FieldsSeq(index) {
			listed = append(listed, entryOf(text))
		}
		if got := plan.CompareWith(s.history(t).Format, listed); len(got) != want {
			t.Errorf("%q lacks %v, want %d changes", index, got, want)
		}
	}
}

func TestAPlanNamesThePackagesThatDoNotGoBackWithTheirRelease(t *testing.T) {
	t.Parallel()
	for indexes, want := range map[string]string{
		"app_1 lib_1 | app_2 lib_2":                           "",
		"app_1 lib_1 | app_2 lib_1 | app_2":                   "lib_1",
		"app_1 doc_1_all | app_1 doc_2_all | app_3 doc_3_all": "doc_1_all",
	} {
		plan, err := story{indexes: indexes}.choose(t)
		testkit.Check(t, err)
		var got []string
		for _, p := range plan.Mismatches {
			got = append(got, p.Companion.FileName)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", indexes, got, want)
		}
	}
}

func TestAThiefCannotDiscontinueAPackageInAnIndexThatIsNeverServed(t *testing.T) {
	t.Parallel()
	h := story{indexes: "app_1 doc_1 | app_2 doc_2 | app_2 | app_3 doc_3"}.history(t)
	h.Host = &history.Host{Packages: map[attest.Digest]bool{}}
	for _, name := range []string{"app_1", "doc_1", "app_3", "doc_3"} {
		h.Host.Packages[entryOf(name).SHA256] = true
	}
	for _, name := range []string{"app_3", "doc_3"} {
		h.Host.Served = append(h.Host.Served, indexrecord.FileOf(entryOf(name)))
	}
	plan, err := h.Choose(history.Request{Name: "app"})
	testkit.Check(t, err)
	if got, want := prefixed("", plan.Returning), []string{"app_1", "doc_1"}; !slices.Equal(got, want) {
		t.Errorf("returning files = %v, want %v", got, want)
	}
}
