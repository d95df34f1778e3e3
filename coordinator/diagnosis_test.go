package coordinator_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// filesOf returns a build of two files. The first letter of the result is the content of the
// claimed file, and the rest is the content of a file that nobody claims.
func filesOf(result string) attest.Artifacts {
	file := func(name, content string) attest.Artifact {
		return attest.Artifact{Kind: "deb", Name: name, SHA256: attest.SHA256([]byte(content)), SHA512: attest.Digest512{1}, Size: 1}
	}
	return attest.Artifacts{file("a.deb", result[:1]), file("b.deb", result[1:])}
}

// caseOf returns a case with a claim, unless that is empty. Each answer belongs to one operator: "-" is no
// answer, "!" is a failed build, and "x+y" is two results.
func caseOf(t *testing.T, claim string, answers ...string) policy.Case {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Rebuilders: max(len(answers), 2)})
	version := *testkit.Must(policy.Pin(w.Envelope)).Newest()
	version.Suites[0].Rebuilders = version.Suites[0].Rebuilders[:len(answers)]
	c := policy.Case{
		Policy: &version, Request: attest.Request{Suite: evidencetest.Suite, Architecture: evidencetest.Architecture},
		Lists: map[attest.Digest]attest.Artifacts{},
	}
	if claim != "" {
		c.Claim = evidencetest.PartialClaim(t, filesOf(claim)[:1])
	}
	for i, answer := range answers {
		for result := range strings.SplitSeq(answer, "+") {
			vote := attest.Rebuild{Rebuilder: w.Rebuilders[i].Name(), Outcome: attest.BuildFailed}
			if result == "-" {
				continue
			}
			if result != "!" {
				vote.Outcome = attest.Built
				vote.Set = testkit.Must(filesOf(result).SetDigest())
				c.Lists[vote.Set] = filesOf(result)
			}
			c.Votes = append(c.Votes, policy.Vote{Rebuild: vote})
		}
	}
	return c
}

func TestTheDiagnosisNamesThePartyThatDiffers(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		claim, answers string
		kind           bus.DiagnosisKind
		says           string
	}{
		"all agree":                            {"x", "x x -", "", ""},
		"nobody could build":                   {"x", "! !", "", ""},
		"the publisher differs":                {"y", "x x", bus.PublisherDiffers, "operator-1 and operator-2 built the same files, so the source is reproducible"},
		"and a third operator is silent":       {"y", "x x -", bus.PublisherDiffers, "The publisher's machine built something else: either it has another toolchain, or it is compromised"},
		"and so does a faulty rebuilder":       {"y", "x z x", bus.PublisherDiffers, "Other files also came from operator-2"},
		"a rebuilder differs from two":         {"", "x y x", bus.RebuilderDiffers, "operator-2 differs from all others, because operator-1 and operator-3 built"},
		"the publisher is the second witness":  {"x", "y x", bus.RebuilderDiffers, "operator-1 differs from all others, because operator-2 and the publisher built"},
		"an operator has two results":          {"", "x x x+y", bus.RebuilderDiffers, "operator-3 differs from all others, because operator-1 and operator-2 built"},
		"an operator cannot outvote itself":    {"", "x x+y", bus.SplitBuilds, "No single party differs"},
		"the claim lacks the file that varies": {"x", "x1 x2", bus.NotReproducible, "two builds of operator-1 and operator-2 differ"},
		"all differ":                           {"", "x y z", bus.NotReproducible, "all differ"},
		"the claim differs too":                {"z", "x y", bus.NotReproducible, "operator-2 and the publisher all differ"},
		"a third may outvote the claim":        {"z", "x y -", bus.TooFewBuilds, "no answer yet from operator-3"},
		"a fourth cannot make a majority":      {"", "x y z -", bus.NotReproducible, "all differ"},
		"the third could not build":            {"", "x y !", bus.NotReproducible, "unless one of the machines"},
		"two against two":                      {"y", "x x y", bus.SplitBuilds, "operator-1 and operator-2; operator-3 and the publisher"},
		"one vote against the claim":           {"y", "x -", bus.TooFewBuilds, "no answer yet from operator-2"},
		"the only operator against the claim":  {"y", "x", bus.TooFewBuilds, "too few to tell which is wrong"},
		"two differ, and a third is silent":    {"", "x y -", bus.TooFewBuilds, "no answer yet from operator-3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := coordinator.Diagnose(caseOf(t, test.claim, strings.Fields(test.answers)...))
			if got.Kind != test.kind {
				t.Errorf("got %+v, want the kind %q", got, test.kind)
			}
			if !strings.Contains(got.Text, test.says) {
				t.Errorf("got %q, want %q", got.Text, test.says)
			}
			if got.Pending != strings.Contains(got.Text, "no answer yet") {
				t.Errorf("pending is %t beside %q", got.Pending, got.Text)
			}
		})
	}
}

func TestAgreeingRebuildersDoNotShowThatAPublishedSourceIsReproducible(t *testing.T) {
	t.Parallel()
	c := caseOf(t, "y", "x", "x")
	c.Request.ClaimPublic = true
	if got := coordinator.Diagnose(c); strings.Contains(got.Text, "reproducible") {
		t.Errorf("got %q", got.Text)
	}
}

func TestOneRebuildOfAPublishedPackageCastsNoSuspicion(t *testing.T) {
	t.Parallel()
	c := caseOf(t, "y", "x")
	c.Request.ClaimPublic = true
	if got := coordinator.Diagnose(c); strings.Contains(got.Text, "compromised") {
		t.Errorf("got %q", got.Text)
	}
}

func TestThePublicBuildOfAGitTagIsAsSuspectAsASecretBuild(t *testing.T) {
	t.Parallel()
	c := caseOf(t, "y", "x")
	want := coordinator.Diagnose(c)
	c.Request.ClaimPublic = true
	c.Request.Recipe.Backend = attest.GitBackend
	if got := coordinator.Diagnose(c); got != want {
		t.Errorf("got %q, want %q", got.Text, want.Text)
	}
}

// forRandomCases calls test with seeded cases of up to four operators.
func forRandomCases(t *testing.T, test func(c policy.Case, random *rand.Rand)) {
	t.Helper()
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	for range 150 {
		answers := make([]string, 1+random.IntN(4))
		for i := range answers {
			answers[i] = pick("x", "x", "x", "x2", "y", "z", "x+y", "-", "!")
		}
		test(caseOf(t, pick("", "x", "y"), answers...), random)
	}
}

func TestTheDiagnosisDoesNotDependOnTheOrderOfVotesOrOnWhichCameLate(t *testing.T) {
	t.Parallel()
	forRandomCases(t, func(c policy.Case, random *rand.Rand) {
		want := coordinator.Diagnose(c)
		all := slices.Clone(c.Votes)
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		inTime := random.IntN(len(all) + 1)
		c.Votes, c.Late = all[:inTime], all[inTime:]
		if got := coordinator.Diagnose(c); got != want {
			t.Errorf("got %+v, and in another order %+v", want, got)
		}
	})
}

func TestASourceIsCalledUnreproducibleOnlyIfTheRebuildersDisagree(t *testing.T) {
	t.Parallel()
	forRandomCases(t, func(c policy.Case, _ *rand.Rand) {
		got := coordinator.Diagnose(c)
		blamesSource := strings.Contains(got.Text, "not reproducible")
		if blamesSource != (got.Kind == bus.NotReproducible) {
			t.Errorf("the text does not fit the kind: %+v", got)
		}
		if blamesSource && len(c.Lists) < 2 {
			t.Errorf("all rebuilders built the same files, but: %s", got.Text)
		}
	})
}
