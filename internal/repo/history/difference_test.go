package history_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// between compares two indexes whose files are written as NAME_VERSION_ARCHITECTURE[_BUILD][@COMPONENT].
func between(t *testing.T, name policy.IndexFormat, before, after string) history.Difference {
	t.Helper()
	format, err := indexformat.Lookup(name)
	if err != nil {
		t.Fatal(err)
	}
	entriesOf := func(files string) (entries []repoindex.Entry) {
		for text := range strings.FieldsSeq(files) {
			file, component, _ := strings.Cut(text, "@")
			parts := strings.Split(file, "_")
			entries = append(entries, repoindex.Entry{
				Name: parts[0], Version: parts[1], Architecture: parts[2],
				File: file, SHA256: attest.SHA256([]byte(file)), List: component + "/binary-all/Packages",
			})
		}
		return entries
	}
	return history.Between(format, entriesOf(before), entriesOf(after))
}

func TestUpdatesSayWhatEachArchitectureGets(t *testing.T) {
	t.Parallel()
	for format, cases := range map[policy.IndexFormat][]struct{ before, after, want string }{
		policy.IndexApt: {
			{"a_1_amd64", "a_1_amd64", ""},
			{"a_2_amd64", "a_1_amd64 a_2_amd64", ""},
			{"b_1_all c_1_all", "a_1_amd64 c_1_all", "a: nothing -> 1 (amd64); b: 1 -> nothing (all)"},
			{"a_9_amd64 a_9_arm64", "a_9_amd64 a_10_amd64 a_10_arm64", "a: 9 -> 10 (amd64, arm64)"},
			{"a_2_amd64 a_1_arm64", "a_3_amd64 a_3_arm64", "a: 2 -> 3 (amd64); a: 1 -> 3 (arm64)"},
			{"a_1_amd64 a_2_amd64", "a_1_amd64", "a: 2 -> 1 (amd64)"},
			{"a_1_all", "a_1_all a_2_amd64", "a: 1 -> 2 (amd64)"},
			{"a_1_all a_3_amd64", "a_2_all a_3_amd64", "a: 1 -> 2 (all except amd64)"},
			{"a_1_amd64", "a_2_all", "a: nothing -> 2 (all except amd64); a: 1 -> 2 (amd64)"},
			{"a_1_amd64 a_2_all", "a_1_amd64 a_3_all", "a: 2 -> 3 (all)"},
			{"a_1_amd64 a_1_armhf_v6", "a_1_amd64 a_1_armhf_v7", "a: 1 -> 1 (armhf)"},
			{"a_1_all@main", "a_1_all@tools", "a: 1 -> nothing (all); a in tools: nothing -> 1 (all)"},
		},
		policy.IndexPacman: {
			{"a_1-1_any", "a_2-1_aarch64", "a: 1-1 -> 2-1 (aarch64)"},
			{"a_1-1_any", "", "a: 1-1 -> nothing (any)"},
		},
	} {
		for _, c := range cases {
			var lines []string
			for _, u := range between(t, format, c.before, c.after).Updates() {
				lines = append(lines, u.String())
			}
			if got := strings.Join(lines, "; "); got != c.want {
				t.Errorf("from %q to %q: %q, want %q", c.before, c.after, got, c.want)
			}
		}
	}
}

func TestNewFilesThatMachinesDoNotInstallAreFound(t *testing.T) {
	t.Parallel()
	othersOf := func(rivals []history.Rival) string {
		var names []string
		for _, r := range rivals {
			names = append(names, r.Other.FileName)
		}
		return strings.Join(names, " ")
	}
	for _, c := range []struct{ before, after, outranking, replaced string }{
		{before: "a_1_all", after: "a_1_all a_2_all a_3_all"},
		{before: "a_2_amd64", after: "a_2_amd64 a_1_all"},
		{before: "a_1_amd64", after: "a_1_arm64"},
		{before: "a_3_all", after: "a_1_all a_2_amd64 a_3_all"},
		{before: "a_3_amd64", after: "a_1_amd64 a_2_arm64 a_3_amd64", outranking: "a_3_amd64"},
		{before: "a_2_all", after: "a_2_all a_1_amd64", outranking: "a_2_all"},
		{before: "a_1:1_all", after: "a_1:1_all a_2_all a_2_all", outranking: "a_1:1_all"},
		{before: "a_1.0_amd64", after: "a_1.00_all", replaced: "a_1.0_amd64"},
		{before: "a_1_all_x a_2_all", after: "a_1_all_y a_2_all", outranking: "a_2_all", replaced: "a_1_all_x"},
	} {
		d := between(t, policy.IndexApt, c.before, c.after)
		if got := othersOf(d.Outranked()); got != c.outranking {
			t.Errorf("from %q to %q: outranked by %q, want %q", c.before, c.after, got, c.outranking)
		}
		if got := othersOf(d.SameVersions()); got != c.replaced {
			t.Errorf("from %q to %q: the same version as %q, want %q", c.before, c.after, got, c.replaced)
		}
	}
}
