package reason_test

// The sentences in this file are stored in installations. Do not reword them.

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/release/reason"
)

const (
	withdrawn = "agreed, but the file hello.deb was withdrawn by admin a with hello 1.7: malware"
	taken     = "agreed, but the file name hello.deb has other content in this suite already"
)

func TestAStoredReasonWithoutACodeStillNamesItsWithdrawnFile(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		withdrawn: "hello.deb",
		taken:     "",

		"agreed, but the file a.deb was withdrawn by admin a: the file b.deb was withdrawn by mistake": "a.deb",
		"withdrawn: the file b.deb was withdrawn by mistake":                                           "",
	} {
		if got := reason.WithdrawnFile(text, policy.ReasonCode{}); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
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
