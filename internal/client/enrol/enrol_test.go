package enrol

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// firstIndex returns the first index of a policy with these suites.
func firstIndex(suites ...policy.Suite) index {
	p := &policy.Policy{Log: policy.Log{Origin: "log.example.org"}, Suites: suites}
	return index{suites[0].Indexes[0], suites[0], p}
}

func suiteWith(name, indexName string, format policy.IndexFormat) policy.Suite {
	return policy.Suite{Name: name, Indexes: []policy.Index{{Name: indexName, Format: format, Rule: attest.IndexAll}}}
}

func script(x index) string { return strings.Join(x.repository().Lines, "\n") }

func TestTheSuiteIsNamedOnlyIfAnotherHasTheSameFormat(t *testing.T) {
	t.Parallel()
	stable := suiteWith("stable", "main", policy.IndexApt)
	if lines := script(firstIndex(stable, suiteWith("arch", "core", policy.IndexPacman))); strings.Contains(lines, "--suite") {
		t.Errorf("the only suite for apt is named:\n%s", lines)
	}
	if lines := script(firstIndex(stable, suiteWith("testing", "main", policy.IndexApt))); !strings.Contains(lines, " --suite stable ") {
		t.Errorf("one of two suites for apt is not named:\n%s", lines)
	}
}

func TestOnlyARuleThatAdmitsUnbuiltPackagesGetsANote(t *testing.T) {
	t.Parallel()
	x := firstIndex(suiteWith("stable", "main", policy.IndexApt))
	for rule, want := range map[attest.IndexRule]int{attest.IndexAll: 0, attest.IndexNew: 1, attest.IndexReport: 1} {
		x.Rule = rule
		if notes := x.repository().Notes; len(notes) != want {
			t.Errorf("the rule %s has the notes %q, want %d", rule, notes, want)
		}
	}
}

func TestEachIndexGetsAValidNameOfItsOwn(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", attest.MaxName)
	taken := map[string]bool{}
	for _, names := range [][2]string{{"a-b", "c"}, {"a", "b-c"}, {long, "one"}, {long, "two"}} {
		name := firstIndex(suiteWith(names[0], names[1], policy.IndexApt)).localName()
		if err := attest.CheckName(name); err != nil {
			t.Error(err)
		}
		if taken[name] {
			t.Errorf("two indexes are named %s", name)
		}
		taken[name] = true
	}
}

func TestAPublishedNameStaysTextInAShell(t *testing.T) {
	t.Parallel()
	const published = `a'b"$HOME;%s\n*`
	for format, want := range map[policy.IndexFormat][]string{
		policy.IndexApt:    {"] URL " + published + " main\n"},
		policy.IndexPacman: {"\n[" + published + "]\n", "--pacman " + published + " --trust"},
	} {
		x := firstIndex(suiteWith("stable", "main", format))
		x.PublishedAs = published
		// The lines print what they would write or run, and change nothing.
		harmless := strings.NewReplacer(
			"install -D", ": install -D", "apt-get", ":", "pacman-key", ":", "pacman -Sy", ":", "grep -qxF", "false",
			"reprosign-verify", `printf '%s '`, ">>/etc/", "#", ">/etc/", "#")
		out, err := exec.Command("sh", "-ec", "PATH=/nonexistent repository=URL\n"+harmless.Replace(script(x))).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		for _, text := range want {
			if !strings.Contains(string(out), text) {
				t.Errorf("%s: %q is missing in %q", format, text, out)
			}
		}
	}
}
