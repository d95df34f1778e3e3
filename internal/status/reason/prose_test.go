package reason_test

// The sentences in this file are what released versions send or have stored. Do not reword them.

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/backlog"
	"github.com/reprosign/reprosign/internal/status/reason"
)

const (
	withdrawn = "agreed, but the file hello.deb was withdrawn by admin a with hello 1.7: malware"
	taken     = "agreed, but the file name hello.deb has other content in this suite already"
	unclaimed = `suite "stable" signs only confirmed builds, so every built file must be claimed; a differs from the claim, which lacks x.deb`
	paused    = "after the restore it waits until an admin runs reprosign restore --resume on the coordinator"
)

func TestARefusalOfAReleasedPeerGetsItsCode(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bus.Code{
		"its Date is 1, the one before it has 2; write the index again, with a later Date": bus.CodeLaterDate,
		"policy is not in force: policy 1 expired":                                         bus.CodeNoPolicy,
		"expired: the deadline passed":                                                     bus.CodeExpired,
		`suite "stabel": not in the policy`:                                                bus.CodeUnknownSuite,
		`publisher "p": not in the policy`:                                                 bus.CodeOther,
		`0 operators rebuild suite "stable" for architecture "x86_64", 1 needed to agree`:  bus.CodeTooFewOperators,
		`opening release request: signature does not verify under the key of "p"`:          bus.CodeWrongKey,
	} {
		if got := reason.OfError(&bus.Error{Message: text}); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
		if got := reason.OfError(&bus.Error{Message: text, Code: bus.CodeOther}); got != bus.CodeOther {
			t.Errorf("%q: got %q, want the code that was sent", text, got)
		}
		if got := reason.OfError(errors.New(text)); got != bus.CodeOther {
			t.Errorf("%q: got %q from the words of an error that no peer has sent", text, got)
		}
	}
}

func TestAReasonOfAReleasedCoordinatorGetsItsWholeCode(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]policy.ReasonCode{
		withdrawn: {Kind: policy.ReasonFileBlocked, WithdrawnFile: "hello.deb"},
		taken:     {Kind: policy.ReasonFileBlocked},
		unclaimed: {Kind: policy.ReasonSuiteRefuses, Differ: true, Unclaimed: true},
		paused:    {Kind: policy.ReasonPaused},

		"agreed, but the file a.deb was withdrawn by admin a: the file b.deb was withdrawn by mistake": {Kind: policy.ReasonFileBlocked, WithdrawnFile: "a.deb"},
		"withdrawn: the file b.deb was withdrawn by mistake":                                           {},
	} {
		if got := reason.OfRelease(text, policy.ReasonCode{}); got != want {
			t.Errorf("%q without a code: got %+v, want %+v", text, got, want)
		}
		if got := reason.OfRelease(text, policy.ReasonCode{Kind: want.Kind, Differ: want.Differ}); got != want {
			t.Errorf("%q with one of the first codes: got %+v, want %+v", text, got, want)
		}
	}
}

func TestTheNextStepGoesByTheCodeWhateverTheWords(t *testing.T) {
	t.Parallel()
	general := reason.Ended{Reason: taken}.NextStep()
	for _, text := range []string{withdrawn, unclaimed} {
		want := reason.Ended{Reason: text}.NextStep()
		if want == general {
			t.Errorf("%q has no next step of its own", text)
		}
		reworded := reason.Ended{Reason: "reworded", Code: reason.OfRelease(text, policy.ReasonCode{})}
		if got := reworded.NextStep(); got != want {
			t.Errorf("%q reworded: got %q, want %q", text, got, want)
		}
	}
}

func TestAPausedRequestHasItsCodeAndTheSentenceThatReleasedProgramsCompare(t *testing.T) {
	t.Parallel()
	r := backlog.Request{Waits: true, Paused: true}
	if got := r.Code().Kind; got != policy.ReasonPaused {
		t.Errorf("the kind is %q", got)
	}
	if got := r.Reason(); got != paused {
		t.Errorf("the reason is %q", got)
	}
}

func TestOnlyTheBlockOfAMoveHasATicket(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"this installation has moved (ticket age1abc) and does not start again; if the move failed, run reprosign restore --in-place": "age1abc",
		"a move or a restore was interrupted; run reprosign restore --in-place":                                                       "",
	} {
		if got := reason.MoveTicket(errors.New(text)); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
