package importer

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestNoFurtherTryHidesThatRebuildersDisagree(t *testing.T) {
	t.Parallel()
	file := func(absent []string, builders ...[]string) []bus.DifferingFile {
		f := bus.DifferingFile{Absent: absent}
		for _, names := range builders {
			f.Versions = append(f.Versions, bus.FileVersion{Rebuilders: names})
		}
		return []bus.DifferingFile{f}
	}
	a, b := []string{"a"}, []string{"b"}
	for name, c := range map[string]struct {
		differences *bus.Differences
		want        bool
	}{
		"nothing is known":         {nil, false},
		"nothing differs":          {&bus.Differences{}, false},
		"builds failed":            {&bus.Differences{Builds: []bus.BuildOf{{Outcome: attest.BuildFailed}}}, true},
		"only the claim differs":   {&bus.Differences{Files: file(nil, a, nil)}, true},
		"rebuilders differ":        {&bus.Differences{Files: file(nil, a, b)}, false},
		"one did not get the file": {&bus.Differences{Files: file(b, a)}, false},
	} {
		if got := worthAnotherTry(c.differences); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestNoFurtherTryFollowsIfTheLikelyCauseIsADate(t *testing.T) {
	t.Parallel()
	files := []bus.DifferingFile{{Name: "hello.deb"}}
	for code, want := range map[bus.Code]bool{"": true, "a date": false, "a tool version": true, bus.CodeOther: true} {
		if got := worthAnotherTry(&bus.Differences{Files: files, Cause: "any words", CauseCode: code}); got != want {
			t.Errorf("%q: got %v, want %v", code, got, want)
		}
	}
}
