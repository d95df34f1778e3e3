package reason_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/reason"
)

const (
	published  = "a rebuilt file differs from the published one (3 of 4 operators built the same); a, b, c differ from the claim in x.deb; no answer from d"
	claimed    = "a rebuilt file differs from the one that the publisher built; a differs from the claim"
	split      = "at most 2 of 4 operators can agree, 3 needed; a, b, c, d differ from one another"
	outOfReach = "at most 0 of 1 operator can agree, 1 needed; a "
	broken     = outOfReach + "failed to build"
	fault      = "in this attempt " + outOfReach + "could not build: "
	gone       = fault + "a download failed: x.tar.gz: HTTP status 404 (fix: it; it tries again from 12:00 UTC on); no attempt is left"
	late       = "the deadline of 12:00 UTC passed before the release was decided; 0 of 3 operators agree, 2 needed; "
)

func TestShortKeepsWhatMattersInOneLine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":        "",
		published: "differs from the published file",
		claimed:   "differs from the publisher's file",
		split:     "the builds differ",
		broken:    "failed to build",
		gone:      "x.tar.gz: HTTP status 404",

		fault + "a download failed; attempt 2 follows":                                 "a download failed",
		fault + "the disk is full (fix: free space)":                                   "the disk is full",
		fault + "a download failed: " + strings.Repeat("é", 200) + ": HTTP status 404": strings.Repeat("é", 42) + "…: HTTP status 404",
		late + "no answer from a, b, c":                                                "the deadline passed",
		"3 of 4 operators agree; d differs":                                            "3 of 4 operators agree",
		"3 of 4 operators agree; d failed to build":                                    "3 of 4 operators agree",
		"0 of 4 operators have answered, 3 must agree; waiting for a until 12:00 UTC":  "0 of 4 operators have answered, 3 must agree",
		"withdrawn: " + strings.Repeat("x", 100):                                       "withdrawn: " + strings.Repeat("x", 48) + "…",
	} {
		if got := reason.Short(text, policy.ReasonCode{}); got != want || utf8.RuneCountInString(got) > reason.MaxShort {
			t.Errorf("%q\ngives %q, want %q", text, got, want)
		}
	}
}

func TestRetryIsRecommendedOnlyWhereItCanHelp(t *testing.T) {
	t.Parallel()
	const firstVote = "at most 1 of 2 operators can agree, 2 needed; a differs from the claim; b differs, too late to count"
	dated := &bus.Differences{RetryUseless: true, Files: []bus.DifferingFile{{Name: "x.deb"}}}
	oneBuilt := &bus.Differences{Builds: []bus.BuildOf{{Outcome: attest.BuildFailed}, {Outcome: attest.Built}}}
	for name, test := range map[string]struct {
		ended reason.Ended
		retry bool
		says  string
	}{
		"published file differs":   {reason.Ended{Reason: published}, false, ".buildinfo"},
		"its cause is known":       {reason.Ended{Reason: published, Differences: &bus.Differences{Advice: "sort the files."}}, false, "sort the files"},
		"publisher's file differs": {reason.Ended{Reason: claimed}, false, "reprosign build FILE.dsc --compare"},
		"the same from Git":        {reason.Ended{Reason: claimed, Git: true}, false, "reprosign build --compare FILE..."},
		"nobody can build it":      {reason.Ended{Reason: broken}, false, "build log"},
		"request contradicted":     {reason.Ended{Reason: broken + ": source or files are not what the request says (requested: 1; found: 2)"}, false, "correct the name"},
		"lookalike":                {reason.Ended{Reason: broken + ": a client would take a built file for an index or a Git object"}, false, "change the built file"},
		"source is gone":           {reason.Ended{Reason: gone}, false, "a URL that has the file"},
		"policy refuses it":        {reason.Ended{Reason: "the policy does not admit this release: no"}, false, "change the policy"},
		"new policy refuses it":    {reason.Ended{Reason: "policy 1 was superseded by policy 2; no further attempt: no such suite"}, false, "change the policy"},
		"name is taken":            {reason.Ended{Reason: "agreed, but the file name x has other content in this suite already"}, false, "cannot be signed"},
		"kind is not admitted":     {reason.Ended{Reason: `suite "s": artifact "x" is of kind "rpm", allowed are deb`}, false, "cannot be signed"},
		"known to be no use":       {reason.Ended{Reason: split, Differences: dated}, false, "submit a new version"},
		"equal builds, old reason": {reason.Ended{Reason: firstVote, Differences: &bus.Differences{RetryUseless: true}}, false, "publisher's machine"},
		"the publisher differs":    {reason.Ended{Reason: claimed, Diagnosis: bus.Diagnosis{Kind: bus.PublisherDiffers}}, false, "as compromised"},
		"a rebuilder differs":      {reason.Ended{Reason: split, Diagnosis: bus.Diagnosis{Kind: bus.RebuilderDiffers}}, true, "as stolen"},
		"held, and then withdrawn": {reason.Ended{Withdrawn: true, Diagnosis: bus.Diagnosis{Kind: bus.RebuilderDiffers}}, false, "--again"},
		"two against two":          {reason.Ended{Reason: claimed, Diagnosis: bus.Diagnosis{Kind: bus.SplitBuilds}}, true, "each group"},
		"withdrawn after one vote": {reason.Ended{Withdrawn: true, Diagnosis: bus.Diagnosis{Kind: bus.TooFewBuilds, Pending: true}}, false, "--again"},
		"a vote is outstanding":    {reason.Ended{Reason: claimed, Diagnosis: bus.Diagnosis{Kind: bus.TooFewBuilds, Pending: true}}, false, "reprosign explain"},
		"builds differ":            {reason.Ended{Reason: split}, true, "if a rebuilder was at fault"},
		"only some cannot build":   {reason.Ended{Reason: broken, Differences: oneBuilt}, true, "fix the cause"},
		"others did not answer":    {reason.Ended{Reason: late + "a failed to build; no answer from b, c"}, true, "fix the cause"},
		"server is unavailable":    {reason.Ended{Reason: fault + "a download failed: x.tar.gz: HTTP status 503"}, true, "fix the cause"},
		"disk is full":             {reason.Ended{Reason: fault + "the disk is full"}, true, "fix the cause"},
	} {
		if got := test.ended.NextStep(); strings.Contains(got, "retry") != test.retry || !strings.Contains(got, test.says) {
			t.Errorf("%s: %q, want %q, and retry: %v", name, got, test.says, test.retry)
		}
	}
}

func TestMissingDownloadsAreExplainedUnlessAFileIsPublic(t *testing.T) {
	t.Parallel()
	explained := func(v bus.FileVersion) bool {
		return reason.NoDownloads([]bus.DifferingFile{{Versions: []bus.FileVersion{{}, v}}}) != ""
	}
	if !explained(bus.FileVersion{}) || explained(bus.FileVersion{Published: true}) || explained(bus.FileVersion{Stored: true}) || reason.NoDownloads(nil) != "" {
		t.Error("want an explanation only for files that are neither published nor stored")
	}
}

func TestASentenceThatOnlyNamesFilesIsNoCause(t *testing.T) {
	t.Parallel()
	for sentence, want := range map[string]string{
		"There are differences in xxhsum.":                           "comparison",
		"a.deb, versions A and B: There are differences in control.": "comparison",
		"The comparison does not show what differs.":                 "comparison",
		"a.deb was not built by west.":                               "comparison",
		"A date differs, in a. There are other differences in b.":    "likely cause",
	} {
		if got := reason.CauseLabel(sentence); got != want {
			t.Errorf("%q: got %q, want %q", sentence, got, want)
		}
	}
}

func TestAnOperatorWithSeveralRebuildersIsNamedWithTheRebuilder(t *testing.T) {
	t.Parallel()
	operators := reason.Operators{"alpha": "north", "beta": "west", "gamma": "west"}
	got := strings.Join(operators.Names([]string{"alpha", "beta", "unknown"}), ", ")
	if want := "north, west (beta), unknown"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
