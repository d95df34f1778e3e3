package coordinator

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

func artifactsOf(files ...string) attest.Artifacts {
	var set attest.Artifacts
	for _, f := range files {
		name, content, _ := strings.Cut(f, "=")
		set = append(set, attest.Artifact{Name: name, SHA256: attest.SHA256([]byte(content)), Size: int64(len(content))})
	}
	return set
}

func TestFirstVersionOfAFileIsTheAgreedOneOrThatOfMost(t *testing.T) {
	sets := map[attest.Digest]attest.Artifacts{
		{1}: artifactsOf("a=one", "b=same"), {2}: artifactsOf("a=two", "b=same"), {3}: artifactsOf("b=same", "c=extra"),
	}
	build := func(name string, view policy.View, set byte) BuildView {
		return BuildView{Rebuilder: name, View: view, Rebuild: attest.Rebuild{Set: attest.Digest{set}}}
	}
	version := func(letter, content string, by ...string) bus.FileVersion {
		return bus.FileVersion{Letter: letter, SHA256: attest.SHA256([]byte(content)), Size: int64(len(content)), Rebuilders: by}
	}
	extra := bus.DifferingFile{Name: "c", Versions: []bus.FileVersion{version("A", "extra", "delta")}, Absent: []string{"alpha", "beta", "gamma"}}
	for name, test := range map[string]struct {
		alpha policy.View
		want  []bus.FileVersion
	}{
		"agreed":  {policy.ViewAgrees, []bus.FileVersion{version("A", "one", "alpha"), version("B", "two", "beta", "gamma")}},
		"of most": {policy.ViewDiffers, []bus.FileVersion{version("A", "two", "beta", "gamma"), version("B", "one", "alpha")}},
	} {
		got, alike := differingFiles([]BuildView{
			build("alpha", test.alpha, 1), build("beta", policy.ViewDiffers, 2), build("gamma", policy.ViewDiffers, 2), build("delta", policy.ViewDiffers, 3),
			build("failed", policy.ViewBuildFailed, 0),
		}, sets, nil)
		want := []bus.DifferingFile{{Name: "a", Versions: test.want, Absent: []string{"delta"}}, extra}
		if diff := cmp.Diff(want, got); diff != "" || alike != 1 {
			t.Errorf("%s: %d files are alike, want 1 (-want +got):\n%s", name, alike, diff)
		}
	}
}

func TestVersionsHaveLettersWithoutEnd(t *testing.T) {
	for i, want := range map[int]string{0: "A", 25: "Z", 26: "AA", 27: "AB", 52: "BA", 701: "ZZ", 702: "AAA"} {
		if got := Letter(i); got != want {
			t.Errorf("version %d is called %s, want %s", i, got, want)
		}
	}
}

func TestHeadOfAComparisonIsWholeLinesThatNoTerminalObeys(t *testing.T) {
	if got, want := excerptHead([]byte("a\tb\x1b[2J\n\nc")), "a    b [2J\n\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := excerptHead([]byte(strings.Repeat("line\n", 1000))); strings.Count(got, "\n") != headLines {
		t.Errorf("got %d lines, want %d", strings.Count(got, "\n"), headLines)
	}
	if got := excerptHead([]byte(strings.Repeat("x", 2*headBytes))); len(got) > headBytes+1 || got == "" {
		t.Errorf("got %d bytes of one long line", len(got))
	}
}

func TestHeadOfAComparisonReachesADifferenceBehindManyDigests(t *testing.T) {
	text := "--- a\n+++ b\n├── md5sums\n" + strings.Repeat("│ -1\n│ +2\n", headLines) + "├── notes\n│ -noon\n│ +night\n"
	a, b := attest.Digest{1}, attest.Digest{2}
	f := bus.DifferingFile{Versions: []bus.FileVersion{{Letter: "A", SHA256: a}, {Letter: "B", SHA256: b}}}
	got := comparisonsOf(f, []ComparisonView{{First: a, Second: b, Outcome: bus.Compared, Head: []byte(text)}})
	if len(got) != 1 || !strings.Contains(got[0].Head, "+night") {
		t.Errorf("got %+v", got)
	}
}
