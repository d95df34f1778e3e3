package policyedit_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const retiredWarning = "the key of publisher spare, which policy 3 removed"

// withReplacedPublisher returns a proposal after policy 3, which has replaced the keys of the old request.
func withReplacedPublisher(t *testing.T) (p policyedit.Proposal, old, current policydiff.JoinRequest) {
	t.Helper()
	p, admins := newProposal(t)
	p.Keys = admins
	old = requestAs(t, policydiff.RolePublisher, p.Current)
	current = requestAs(t, policydiff.RolePublisher, p.Current)
	advance(t, &p, operators(policyedit.Operators{Add: writeRequest(t, old)}).Apply)
	advance(t, &p, operators(policyedit.Operators{ReplaceKey: writeRequest(t, current)}).Apply)
	p.Out = filepath.Join(t.TempDir(), "next.json")
	return p, old, current
}

func TestOnlyARequestWithNewKeysIsSentToReplaceKey(t *testing.T) {
	t.Parallel()
	p, old, current := withReplacedPublisher(t)
	add := func(r policydiff.JoinRequest) string {
		err := p.Try(operators(policyedit.Operators{Add: writeRequest(t, r), Known: testkit.Must(p.Known())}).Apply)
		return fmt.Sprint(failure.InlineAdvice(err))
	}
	if said := add(old); !strings.Contains(said, retiredWarning) {
		t.Errorf("the old request: %s", said)
	}
	for _, known := range []policydiff.JoinRequest{old, current} {
		if said := add(known); strings.Contains(said, "--replace-key") {
			t.Errorf("a request with known keys: %s", said)
		}
	}
	if said := add(requestAs(t, policydiff.RolePublisher, p.Current)); !strings.Contains(said, "--replace-key") {
		t.Errorf("a request with new keys: %s", said)
	}
}

func TestEveryAdminIsWarnedOfARetiredKey(t *testing.T) {
	t.Parallel()
	p, old, _ := withReplacedPublisher(t)
	admins := p.Keys
	var warned strings.Builder
	p.Warn = func(format string, args ...any) { fmt.Fprintf(&warned, format, args...) }

	p.Keys = admins[:1]
	draft := testkit.Must(p.Edit(t.Context(), operators(policyedit.Operators{ReplaceKey: writeRequest(t, old)}).Apply)).File
	if !strings.Contains(warned.String(), retiredWarning) {
		t.Errorf("the first admin was told %q", &warned)
	}

	warned.Reset()
	p.Keys = admins[1:]
	testkit.Must(p.Continue(t.Context(), draft))
	if !strings.Contains(warned.String(), retiredWarning) {
		t.Errorf("the second admin was told %q", &warned)
	}

	for want, trust := range map[string]evidence.Trust{
		retiredWarning: {Policy: p.Current.Envelope, History: p.Earlier},
		"the policies before policy 3 are not known here": {Policy: p.Current.Envelope},
	} {
		previous := filepath.Join(t.TempDir(), "trust.json")
		testkit.Check(t, os.WriteFile(previous, testkit.Must(trust.Encode()), 0o600))
		checked := testkit.Must(policyedit.Check(draft, previous, nil, p.Current.Issued))
		if said := fmt.Sprint(checked.Warnings); !strings.Contains(said, want) {
			t.Errorf("an admin without a connection was told %s, want %q", said, want)
		}
	}
}

func TestAnAdminWhoLacksThePreviousPolicyIsToldThatChangesCanBeMissing(t *testing.T) {
	t.Parallel()
	const warning = "does not directly follow"
	p, _, _ := withReplacedPublisher(t)
	known := testkit.Must(p.Known())
	newest := &p.Current.Policy

	withGap := policyedit.ReviewKeys(known[:len(known)-2], newest)
	if said := fmt.Sprint(withGap.Warnings); !strings.Contains(said, warning) {
		t.Errorf("with an old trust file, the admin was told %s", said)
	}
	complete := policyedit.ReviewKeys(known[:len(known)-1], newest)
	if said := fmt.Sprint(complete.Warnings); strings.Contains(said, warning) {
		t.Errorf("with the previous policy, the admin was told %s", said)
	}
}

func TestAStolenKeyDoesNotReturnEvenIfItsDeclarationIsDeleted(t *testing.T) {
	t.Parallel()
	p, old, _ := withReplacedPublisher(t)
	advance(t, &p, policyedit.Theft{Keys: []string{old.Key.String()}}.Change(policyedit.Operators{}, testkit.Must(p.Known())))
	p.Out = filepath.Join(t.TempDir(), "next.json")
	forget := func(next *policy.Policy) error {
		next.Stolen = nil
		return nil
	}
	_, err := p.Edit(t.Context(), policyedit.All(forget, operators(policyedit.Operators{ReplaceKey: writeRequest(t, old)}).Apply))
	if want := "must not contain the key of publisher spare, which policy 4 declared stolen"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
