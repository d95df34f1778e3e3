package attest_test

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
)

func approval() attest.Approval {
	return attest.Approval{
		Kind: attest.ApprovalLift, Digests: []attest.Digest{{28}, {29}}, Reason: "the scanner was wrong about 2.10-3", At: opened + 200,
	}
}

// approved returns the keys of three admins, and an approval that the first n of them have
// signed. n must be at least 1.
func approved(tb testing.TB, n int) (admins []attest.VerifierKey, e *attest.Envelope) {
	tb.Helper()
	for i, name := range []string{"alice", "bob", "carol"} {
		key := edKey(tb, name, byte(40+i))
		admins = append(admins, key.VerifierKey)
		var err error
		if i == 0 {
			e, err = approval().Seal(key)
		} else if i < n {
			err = e.AddSignature(key)
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
	return admins, e
}

func TestApprovalIsWrittenAsSpecified(t *testing.T) {
	_, e := approved(t, 1)
	want, err := os.ReadFile("testdata/approval.payload.json")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(bytes.TrimSuffix(want, []byte("\n"))), string(e.Payload)); diff != "" {
		t.Errorf("payload drifted (-pinned +made):\n%s", diff)
	}
	got, err := attest.ParseApproval(e.Payload)
	if diff := cmp.Diff(approval(), got); err != nil || diff != "" {
		t.Errorf("it reads back otherwise: %v (-written +read):\n%s", err, diff)
	}
	for what, payload := range misspellings(t, e.Payload) {
		if _, err := attest.ParseApproval(payload); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v\n%s", what, err, payload)
		}
	}
}

func TestAnApprovalNeedsAsManyAdminsAsThePolicySays(t *testing.T) {
	for signed := 1; signed <= 3; signed++ {
		admins, e := approved(t, signed)
		got, err := attest.OpenApproval(e, admins, 2)
		if signed < 2 {
			if !errors.Is(err, attest.ErrTooFewSigned) {
				t.Errorf("one admin alone: %v", err)
			}
			continue
		}
		if diff := cmp.Diff(approval(), got); err != nil || diff != "" {
			t.Errorf("%d admins: %v\n%s", signed, err, diff)
		}
	}
	admins, e := approved(t, 1)
	alice := edKey(t, "alice", 40)
	for _, key := range []attest.SigningKey{alice, edKey(t, "bob", 9), edKey(t, "stranger", 8)} {
		if err := e.AddSignature(key); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := attest.OpenApproval(e, admins, 2); !errors.Is(err, attest.ErrTooFewSigned) {
		t.Errorf("one admin twice, another's name and a stranger: %v", err)
	}
	if _, err := attest.OpenApproval(e, nil, 0); !errors.Is(err, attest.ErrTooFewSigned) {
		t.Errorf("no admins at all: %v", err)
	}
	// An admin's signature over a policy, or over any other statement, approves nothing.
	for what, bad := range map[string]*attest.Envelope{
		"nothing":           nil,
		"a policy":          {Payload: e.Payload, PayloadType: attest.PolicyType, Signatures: e.Signatures},
		"without signature": {Payload: e.Payload, PayloadType: attest.StatementType},
	} {
		if _, err := attest.OpenApproval(bad, admins, 1); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestAnApprovalIsRefused(t *testing.T) {
	for what, spoil := range map[string]func(a *attest.Approval){
		"of no kind":        func(a *attest.Approval) { a.Kind = "" },
		"of an unknown one": func(a *attest.Approval) { a.Kind = "everything" },
		"of nothing":        func(a *attest.Approval) { a.Digests = nil },
		"unsorted":          func(a *attest.Approval) { a.Digests = []attest.Digest{{2}, {1}} },
		"naming one twice":  func(a *attest.Approval) { a.Digests = []attest.Digest{{2}, {2}} },
		"of a zero digest":  func(a *attest.Approval) { a.Digests = []attest.Digest{{}} },
		"of too many": func(a *attest.Approval) {
			a.Digests = nil
			for i := range attest.MaxApproved + 1 {
				a.Digests = append(a.Digests, attest.Digest{byte(i + 1)})
			}
		},
		"without a reason":     func(a *attest.Approval) { a.Reason = "" },
		"with a screen's code": func(a *attest.Approval) { a.Reason = "\x1b[2J" },
		"with a long reason":   func(a *attest.Approval) { a.Reason = strings.Repeat("x", attest.MaxReason+1) },
		"without a time":       func(a *attest.Approval) { a.At = 0 },
	} {
		a := approval()
		spoil(&a)
		if _, err := a.Encode(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func FuzzApprovalParseEncodeIsIdentityOrRefused(f *testing.F) {
	_, e := approved(f, 1)
	f.Add(e.Payload)
	for _, k := range kinds(f) {
		other, err := k.seal(k.key)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(other.Payload)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		a, err := attest.ParseApproval(payload)
		if err != nil {
			return
		}
		if again, err := a.Encode(); err != nil || !bytes.Equal(again, payload) {
			t.Errorf("%q reads back as %q, %v", payload, again, err)
		}
		for _, k := range kinds(t) {
			if _, err := k.parse(payload); err == nil {
				t.Errorf("%q is a %s too", payload, k.name)
			}
		}
	})
}
