package policy_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newer returns a policy that only a later program reads, signed by some admins.
func newer(t *testing.T, p policy.Policy, format uint64, admins ...string) *attest.Envelope {
	t.Helper()
	return signPayload(t, evidencetest.LaterPolicy(t, p, format), admins...)
}

func signPayload(t *testing.T, payload []byte, admins ...string) *attest.Envelope {
	t.Helper()
	e := testkit.Must(attest.Seal(attest.PolicyType, payload, admin(admins[0])))
	for _, name := range admins[1:] {
		testkit.Check(t, e.AddSignature(admin(name)))
	}
	return e
}

func TestAPolicyThatCannotBeReadCountsIfTheNewestAdminsSignedIt(t *testing.T) {
	t.Parallel()
	one, c := first(t)
	two := sign(t, after(one, func(p *policy.Policy) { // ann is no admin any more
		p.Admins.Keys = p.Admins.Keys[1:]
	}), "ann", "bob", "cem")
	testkit.Check(t, c.Add(two))
	three := after(two, nil)
	invalid := testkit.Must(after(two, nil).Encode())
	invalid = []byte(strings.Replace(string(invalid), `"mode":"enforce"`, `"mode":"observe"`, 1))
	unread := func(text string) func(error) bool {
		return func(err error) bool {
			u, ok := errors.AsType[*policy.UnreadableError](err)
			return ok && errors.Is(err, policy.ErrUnreadable) && u.Serial >= 2 && strings.Contains(err.Error(), text)
		}
	}
	refused := func(want error) func(error) bool {
		return func(err error) bool { return errors.Is(err, want) && !errors.Is(err, policy.ErrUnreadable) }
	}
	for name, test := range map[string]struct {
		e    *attest.Envelope
		want func(error) bool
	}{
		"of a later format": {
			newer(t, three, 7, "bob", "cem"),
			unread(fmt.Sprintf("policy 3 is of format 7, this program reads formats up to %d; install a reprosign that reads policy format 7, CHANGELOG.md says which", policy.KnownFormat())),
		},
		"with an unknown member":        {newer(t, three, 1, "bob", "cem"), unread(`policy 3 names no later format than 1, which this program reads, and yet this program does not know its member "/later"; install`)},
		"with an unknown word":          {signPayload(t, invalid, "bob", "cem"), unread("observe")},
		"the second with a serial":      {newer(t, after(one, nil), 7, "bob", "cem"), unread("policy 2 is of format 7")},
		"signed by one admin":           {newer(t, three, 7, "bob"), refused(policy.ErrNotSigned)},
		"signed twice by one admin":     {newer(t, three, 7, "bob", "bob"), refused(policy.ErrNotSigned)},
		"signed by a former admin":      {newer(t, three, 7, "ann", "bob"), refused(policy.ErrNotSigned)},
		"older than the newest":         {newer(t, testkit.Must(policy.Parse(one.Payload)), 7, "bob", "cem"), refused(policy.ErrStale)},
		"signed without being a policy": {signPayload(t, []byte("hello"), "bob", "cem"), refused(attest.ErrMalformed)},
		"signed without a serial":       {signPayload(t, []byte(`{"format":7}`), "bob", "cem"), refused(attest.ErrMalformed)},
	} {
		if err := c.Check(test.e); !test.want(err) {
			t.Errorf("checking one %s: got %v", name, err)
		}
		if err := c.Add(test.e); !test.want(err) {
			t.Errorf("adding one %s: got %v", name, err)
		}
		if c.Newest().Digest != two.Digest() {
			t.Fatalf("one %s changed the chain", name)
		}
	}
}

func TestAnOlderPolicyThatCannotBeReadIsKnownByItsDigest(t *testing.T) {
	t.Parallel()
	one := newPolicy(2, 0, "alpha", "beta", "gamma")
	old := newer(t, one, 7, "ann", "bob")
	p := one
	p.Serial, p.Previous = 2, old.Digest()
	c := testkit.Must(policy.Pin(sign(t, p, "ann", "bob")))
	if err := c.Precede(old); !errors.Is(err, policy.ErrUnreadable) || !strings.Contains(err.Error(), "policy 1 is of format 7") {
		t.Errorf("got %v", err)
	}
	if err := c.Precede(newer(t, one, 8, "ann", "bob")); err == nil || errors.Is(err, policy.ErrUnreadable) {
		t.Errorf("one that nobody names: %v", err)
	}
}

// Whatever else a policy says, its head is read: or it has none.
func FuzzTheHeadOfAPolicyIsReadWithAnyFurtherMembers(f *testing.F) {
	p := newPolicy(2, 0, "alpha", "beta", "gamma")
	f.Add(testkit.Must(p.Encode()))
	f.Add([]byte(`{"format":2,"serial":3,"suites":[{"x":[[[]]]}]}`))
	f.Add([]byte(`{"format":2,"format":3,"serial":3}`))
	f.Add([]byte(`{"serial":1e0}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		h, err := policy.ReadHead(payload)
		p, parsed := policy.Parse(payload)
		switch {
		case err != nil && parsed == nil:
			t.Errorf("a valid policy without a head: %v", err)
		case err != nil && !errors.Is(err, attest.ErrMalformed):
			t.Errorf("another error: %v", err)
		case err == nil && (h.Serial == 0 || h.Format == 0):
			t.Errorf("head %+v", h)
		case parsed == nil && (h.Serial != p.Serial || h.Previous != p.Previous || h.Format != p.Format()):
			t.Errorf("head %+v of policy %d of format %d", h, p.Serial, p.Format())
		}
	})
}
