package packaging

import (
	"errors"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestVersionsAreOrderedAsDpkgDoes(t *testing.T) {
	t.Parallel()
	versions := []string{
		"1.0", "1.0-0", "1.0-1", "0:1.0-1", "1:0.9-1", "1.0~rc1-1", "1.0~~-1", "1.0~", "1.0+b1", "1.0-1+b1", "1.0-1+deb13u1", "1.0-1~deb13u1",
		"1.00", "1.0a", "1.0+", "1.10", "1.9", "1.0-1-1", "10", "1a10", "1a9", "2:1-1", "01.0", "1.0.0", "1.z", "1.Z", "1.+", "20240101", "0",
	}
	slices.SortFunc(versions, CompareVersions)
	for i, b := range versions[1:] {
		a, want := versions[i], "lt"
		if CompareVersions(a, b) == 0 {
			want = "eq"
		}
		err := exec.CommandContext(t.Context(), "dpkg", "--compare-versions", a, want, b).Run()
		if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
			t.Errorf("%s is not %s %s for dpkg", a, want, b)
		} else if err != nil {
			t.Fatalf("dpkg is missing: %v", err)
		}
	}
}

func TestPacmanVersionsAreOrderedAsVercmpDoes(t *testing.T) {
	t.Parallel()
	pairs := [][2]string{{"1.0rc1-1", "1.0-1"}, {"1.10-1", "1.9-1"}, {"1:1.0-1", "2.0-1"}, {"1.0", "1.0-2"}, {"1.0~1-1", "1.0-1"}, {"1.0-", "1.0-1"}}
	random := rand.New(rand.NewPCG(1, 0))
	parts := []string{"0", "1", "9", "10", "a", "rc", "B", ".", ".", "_", "+", "~", "-", ":"}
	some := func() string {
		var s strings.Builder
		for range random.IntN(4) {
			s.WriteString(parts[random.IntN(len(parts))])
		}
		return s.String()
	}
	for range 400 {
		common := "1" + some()
		pairs = append(pairs, [2]string{common + some(), common + some()})
	}
	for _, p := range pairs {
		out, err := exec.CommandContext(t.Context(), "vercmp", p[0], p[1]).Output()
		if err != nil {
			t.Fatalf("vercmp of package pacman-package-manager: %v", err)
		}
		if got, want := strconv.Itoa(ComparePacmanVersions(p[0], p[1])), strings.TrimSpace(string(out)); got != want {
			t.Errorf("%s against %s: got %s, want %s", p[0], p[1], got, want)
		}
	}
}

func TestRPMVersionsAreOrderedAsRPMDoes(t *testing.T) {
	t.Parallel()
	pairs := [][2]string{
		{"1.0~rc1-1", "1.0-1"},
		{"1.0-1", "1.0^git1-1"},
		{"1.0^git1-1", "1.0.1-1"},
		{"1.0-1", "1.0a-1"},
		{"1.a-1", "1.1-1"},
		{"1.01-1", "1.1-1"},
		{"1_0-1", "1..0-1"},
		{"0:1-1", "1-1"},
		{"1:1-1", "2-1"},
		{"1-99999999999999999999", "1-100000000000000000000"},
	}
	random := rand.New(rand.NewPCG(1, 0))
	parts := []string{"0", "00", "1", "9", "10", "a", "rc", "B", ".", ".", "_", "+", "~", "^"}
	some := func() string {
		var s strings.Builder
		for range random.IntN(4) {
			s.WriteString(parts[random.IntN(len(parts))])
		}
		return s.String()
	}
	epochs := []string{"", "", "", "", "0:", "1:", "10:"}
	for range 5000 {
		epoch, common := epochs[random.IntN(len(epochs))], some()+"1"+some()
		pairs = append(pairs,
			[2]string{epoch + common + some() + "-1" + some(), epoch + common + some() + "-1" + some()},
			[2]string{epoch + common + "-1", epochs[random.IntN(len(epochs))] + some() + "1-1"})
	}
	for i, want := range compareWithRPM(t, pairs) {
		if got := strconv.Itoa(CompareRPMVersions(pairs[i][0], pairs[i][1])); got != want {
			t.Errorf("%s against %s: got %s, want %s", pairs[i][0], pairs[i][1], got, want)
		}
	}
}

// compareWithRPM returns -1, 0 or 1 for each pair.
func compareWithRPM(t *testing.T, pairs [][2]string) []string {
	t.Helper()
	var input strings.Builder
	for _, p := range pairs {
		input.WriteString(p[0] + " " + p[1] + "\n")
	}
	const script = `%{lua:for line in io.lines() do print(rpm.vercmp(line:match("(%S+) (%S+)")) .. " ") end}`
	rpm := exec.CommandContext(t.Context(), "rpm", "--eval", script)
	rpm.Stdin = strings.NewReader(input.String())
	out, err := rpm.Output()
	if err != nil {
		t.Fatalf("rpm of package rpm: %v", err)
	}
	answers := strings.Fields(string(out))
	if len(answers) != len(pairs) {
		t.Fatalf("rpm has compared %d of %d pairs", len(answers), len(pairs))
	}
	return answers
}
