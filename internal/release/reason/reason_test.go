package reason_test

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
)

var (
	published = policy.ReasonCode{Kind: policy.ReasonPublishedDiffers, Differ: true}
	claimed   = policy.ReasonCode{Kind: policy.ReasonClaimDiffers, Differ: true}
	split     = policy.ReasonCode{Kind: policy.ReasonOutOfReach, Differ: true}
	broken    = brokenBy("")
	gone      = fault("a download failed", "x.tar.gz: HTTP status 404 (fix: it; it tries again from 12:00 UTC on)")
)

// brokenBy returns the code of a release whose builds have failed for cause.
func brokenBy(cause attest.Cause) policy.ReasonCode {
	return policy.ReasonCode{Kind: policy.ReasonOutOfReach, Failure: attest.BuildFailed, Cause: cause}
}

// fault returns the code of an attempt that a fault of a machine has ended.
func fault(detail, download string) policy.ReasonCode {
	return policy.ReasonCode{Kind: policy.ReasonAttemptFailed, Failure: attest.InfraError, Detail: detail, Download: download}
}

func TestARefusalHasItsCodeWhateverTheWords(t *testing.T) {
	t.Parallel()
	expired := (&policy.Policy{}).InForce(1)
	for err, want := range map[error]bus.Code{
		expired:                              bus.CodeNoPolicy,
		errors.New(expired.Error()):          bus.CodeOther,
		&bus.Error{Message: expired.Error()}: bus.CodeOther,

		&bus.Error{Message: expired.Error(), Code: bus.CodeWrongKey}: bus.CodeWrongKey,
	} {
		if got := reason.OfError(err); got != want {
			t.Errorf("%#v: got %q, want %q", err, got, want)
		}
	}
}

func TestShortKeepsWhatMattersInOneLine(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text string
		code policy.ReasonCode
		want string
	}{
		{},
		{code: published, want: "differs from the published file"},
		{code: claimed, want: "differs from the publisher's file"},
		{code: split, want: "the builds differ"},
		{code: broken, want: "failed to build"},
		{code: gone, want: "x.tar.gz: HTTP status 404"},
		{code: fault("a download failed", ""), want: "a download failed"},
		{code: fault("the disk is full (fix: free space)", ""), want: "the disk is full"},
		{code: fault("a download failed", strings.Repeat("é", 200)+": HTTP status 404"), want: strings.Repeat("é", 42) + "…: HTTP status 404"},
		{code: policy.ReasonCode{Kind: policy.ReasonDeadline}, want: "the deadline passed"},
		{"3 of 4 operators agree; d differs", policy.ReasonCode{Kind: policy.ReasonEnoughAgree, Differ: true}, "3 of 4 operators agree"},
		{"3 of 4 operators agree; d failed to build", policy.ReasonCode{Kind: policy.ReasonEnoughAgree, Failure: attest.BuildFailed}, "3 of 4 operators agree"},
		{text: "0 of 4 operators have answered, 3 must agree; waiting for a until 12:00 UTC", want: "0 of 4 operators have answered, 3 must agree"},
		{text: "withdrawn: " + strings.Repeat("x", 100), want: "withdrawn: " + strings.Repeat("x", 48) + "…"},
	} {
		if got := reason.Short(c.text, c.code); got != c.want || utf8.RuneCountInString(got) > reason.MaxShort {
			t.Errorf("%q with %+v\ngives %q, want %q", c.text, c.code, got, c.want)
		}
	}
}

func TestRetryIsRecommendedOnlyWhereItCanHelp(t *testing.T) {
	t.Parallel()
	dated := &bus.Differences{RetryUseless: true, Files: []bus.DifferingFile{{Name: "x.deb"}}}
	oneBuilt := &bus.Differences{Builds: []bus.BuildOf{{Outcome: attest.BuildFailed}, {Outcome: attest.Built}}}
	for name, test := range map[string]struct {
		ended reason.Ended
		retry bool
		says  string
	}{
		"published file differs":   {reason.Ended{Code: published}, false, ".buildinfo"},
		"its cause is known":       {reason.Ended{Code: published, Differences: &bus.Differences{Advice: "sort the files."}}, false, "sort the files"},
		"publisher's file differs": {reason.Ended{Code: claimed}, false, "reprosign build FILE.dsc --compare"},
		"the same from Git":        {reason.Ended{Code: claimed, Git: true}, false, "reprosign build --compare FILE..."},
		"nobody can build it":      {reason.Ended{Code: broken}, false, "build log"},
		"request contradicted":     {reason.Ended{Code: brokenBy(attest.CauseContradiction)}, false, "correct the name"},
		"lookalike":                {reason.Ended{Code: brokenBy(attest.CauseLookalike)}, false, "change the built file"},
		"source is gone":           {reason.Ended{Code: gone}, false, "a URL that has the file"},
		"policy refuses it":        {reason.Ended{Code: policy.ReasonCode{Kind: policy.ReasonNotAdmitted}}, false, "change the policy"},
		"new policy refuses it":    {reason.Ended{Code: policy.ReasonCode{Kind: policy.ReasonOther, Abandoned: true}}, false, "change the policy"},
		"name is taken":            {reason.Ended{Code: policy.ReasonCode{Kind: policy.ReasonFileBlocked}}, false, "cannot be signed"},
		"kind is not admitted":     {reason.Ended{Code: policy.ReasonCode{Kind: policy.ReasonSuiteRefuses}}, false, "cannot be signed"},
		"file is withdrawn":        {reason.Ended{Code: policy.ReasonCode{Kind: policy.ReasonFileBlocked, WithdrawnFile: "x"}}, false, "withdraw lift"},
		"the same without a code":  {reason.Ended{Reason: withdrawn}, false, "withdraw lift"},
		"claim lacks files":        {reason.Ended{Code: policy.ReasonCode{Kind: policy.ReasonSuiteRefuses, Differ: true, Unclaimed: true}}, false, "--claim"},
		"known to be no use":       {reason.Ended{Code: split, Differences: dated}, false, "submit a new version"},
		"equal builds, old reason": {reason.Ended{Code: split, Differences: &bus.Differences{RetryUseless: true}}, false, "publisher's machine"},
		"the publisher differs":    {reason.Ended{Code: claimed, Diagnosis: bus.Diagnosis{Kind: bus.PublisherDiffers}}, false, "as compromised"},
		"a rebuilder differs":      {reason.Ended{Code: split, Diagnosis: bus.Diagnosis{Kind: bus.RebuilderDiffers}}, true, "as stolen"},
		"held, and then withdrawn": {reason.Ended{Withdrawn: true, Diagnosis: bus.Diagnosis{Kind: bus.RebuilderDiffers}}, false, "--again"},
		"two against two":          {reason.Ended{Code: claimed, Diagnosis: bus.Diagnosis{Kind: bus.SplitBuilds}}, true, "each group"},
		"withdrawn after one vote": {reason.Ended{Withdrawn: true, Diagnosis: bus.Diagnosis{Kind: bus.TooFewBuilds, Pending: true}}, false, "--again"},
		"a vote is outstanding":    {reason.Ended{Code: claimed, Diagnosis: bus.Diagnosis{Kind: bus.TooFewBuilds, Pending: true}}, false, "reprosign explain"},
		"builds differ":            {reason.Ended{Code: split}, true, "if a rebuilder was at fault"},
		"only some cannot build":   {reason.Ended{Code: broken, Differences: oneBuilt}, true, "fix the cause"},
		"others did not answer":    {reason.Ended{Code: policy.ReasonCode{Kind: policy.ReasonDeadline, Failure: attest.BuildFailed}}, true, "fix the cause"},
		"server is unavailable":    {reason.Ended{Code: fault("a download failed", "x.tar.gz: HTTP status 503")}, true, "fix the cause"},
		"disk is full":             {reason.Ended{Code: fault("the disk is full", "")}, true, "fix the cause"},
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
