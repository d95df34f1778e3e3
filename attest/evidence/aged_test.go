package evidence_test

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func encodeAged(tb testing.TB, c evidencetest.Aged) []byte {
	tb.Helper()
	var b any = c.Bundle
	if c.Index != nil {
		b = c.Index
	}
	if c.Approved != nil {
		b = c.Approved
	}
	data, err := attest.MarshalCanonical(b)
	testkit.Check(tb, err)
	return data
}

// verdictOn verifies evidence of any kind. It returns the policy that the verdict names, and its caveats.
func verdictOn(c evidencetest.Aged) (*policy.Version, []string, error) {
	if c.Approved != nil {
		r, err := evidence.VerifyApproved(c.Approved, c.Trust)
		if err != nil {
			return nil, nil, err
		}
		return r.Policy, r.Caveats(), nil
	}
	if c.Index != nil {
		r, err := evidence.VerifyIndex(c.Index, c.Trust)
		if err != nil {
			return nil, nil, err
		}
		return r.Policy, r.Caveats(), nil
	}
	r, err := evidence.Verify(c.Bundle, c.Trust)
	if err != nil {
		return nil, nil, err
	}
	return r.Policy, r.Caveats(), nil
}

func checkMarks(t *testing.T, c evidencetest.Aged, caveats []string) {
	t.Helper()
	for mark, want := range map[string]bool{"insecure": c.Insecure, "unwitnessed": c.Unwitnessed} {
		if slices.ContainsFunc(caveats, func(s string) bool { return strings.HasPrefix(s, mark) }) != want {
			t.Errorf("%s: want %s %t: %q", c.Name, mark, want, caveats)
		}
	}
}

func TestALaterTrustFileVerifiesWhatWasDecidedInTimeAndNothingElse(t *testing.T) {
	t.Parallel()
	for _, c := range slices.Concat(evidencetest.Ageds(t), evidencetest.ApprovedAgeds(t)) {
		under, caveats, err := verdictOn(c)
		switch {
		case c.Refused != nil:
			if !errors.Is(err, evidence.ErrNotVerified) || !errors.Is(err, c.Refused) || !strings.Contains(err.Error(), c.Why) {
				t.Errorf("%s: got %v, want %v and %q", c.Name, err, c.Refused, c.Why)
			}
			if errors.Is(err, evidence.ErrNeedsProof) != errors.Is(c.Refused, evidence.ErrNeedsProof) {
				t.Errorf("%s: asks for a proof that cannot help: %v", c.Name, err)
			}
		case err != nil:
			t.Errorf("%s: %v", c.Name, err)
		case c.Bundle != nil && under.Digest != c.Bundle.Policies[len(c.Bundle.Policies)-1].Digest(), c.Bundle == nil && under.Serial != 1:
			t.Errorf("%s: the verdict names policy %d", c.Name, under.Serial)
		default:
			checkMarks(t, c, caveats)
		}
	}
}

func agedCase(tb testing.TB, name string) evidencetest.Aged {
	tb.Helper()
	all := evidencetest.Ageds(tb)
	i := slices.IndexFunc(all, func(c evidencetest.Aged) bool { return c.Name == name })
	if i < 0 {
		tb.Fatalf("no case %q", name)
	}
	return all[i]
}

// The files were written once. Whoever changes a format must go on reading them.
func TestAProofAndAHistoryFoundYearsLaterVerify(t *testing.T) {
	t.Parallel()
	read := func(name string) []byte {
		data, err := os.ReadFile("testdata/" + name)
		testkit.Check(t, err)
		return data
	}
	b, err := evidence.Parse(read("ended.json"))
	testkit.Check(t, err)
	trust, err := evidence.ParseTrust(read("ended-trust.json"))
	testkit.Check(t, err)
	report, err := evidence.Verify(b, trust)
	testkit.Check(t, err)
	last := report.Steps[len(report.Steps)-1]
	if report.Policy.Serial != 1 || report.Pinned.Serial != 2 || !strings.HasPrefix(last.Detail, "the decision is entry 2, before policy 2 replaced policy 1 at entry 3") {
		t.Errorf("under policy %d with policy %d pinned: %q", report.Policy.Serial, report.Pinned.Serial, last)
	}
}

const renewedThrice = "three renewals, one of which skips serials"

func TestTheHistoryOfATrustFileIsWhatItsPolicyVouchesFor(t *testing.T) {
	t.Parallel()
	want := agedCase(t, renewedThrice).Trust
	one, two, three := want.History[0], want.History[1], want.History[2]
	foreign := agedCase(t, "policy 2 of another installation").Trust.Policy
	unsigned := &attest.Envelope{Payload: two.Payload, PayloadType: two.PayloadType}
	got, err := evidence.Trust{Policy: want.Policy, History: want.History[2:]}.WithHistory([]*attest.Envelope{unsigned, one, foreign, nil, want.Policy, two})
	if err != nil || !bytes.Equal(encodeTrust(t, got), encodeTrust(t, want)) {
		t.Errorf("%d earlier policies, %v", len(got.History), err)
	}
	if got, err := (evidence.Trust{Policy: want.Policy}).WithHistory([]*attest.Envelope{one, three}); err != nil || len(got.History) != 1 {
		t.Errorf("with a gap: %d earlier policies, %v", len(got.History), err)
	}

	p := startPython(t)
	for name, c := range map[string]struct {
		history []*attest.Envelope
		valid   bool
	}{
		"all":                     {want.History, true},
		"the last":                {want.History[2:], true},
		"none":                    {[]*attest.Envelope{}, false},
		"a gap":                   {[]*attest.Envelope{one, three}, false},
		"the wrong order":         {[]*attest.Envelope{three, two, one}, false},
		"one twice":               {[]*attest.Envelope{two, three, three}, false},
		"of another installation": {[]*attest.Envelope{foreign, three}, false},
	} {
		data, err := attest.MarshalCanonical(map[string]any{"mediaType": evidence.TrustMediaType, "policy": want.Policy, "previous": c.history})
		testkit.Check(t, err)
		_, err = evidence.ParseTrust(data)
		if independently := p.ask(t, question{What: "trust", Data: data}); (err == nil) != c.valid || (independently == nil) != c.valid {
			t.Errorf("%s: %v, and independently %v", name, err, independently)
		}
	}
}

func TestVotesOfAnEarlierPolicyVerifyWhileTheirKeysAreValid(t *testing.T) {
	t.Parallel()
	for name, why := range map[string]string{renewedThrice: "", "a spare rebuilder's key": "no longer valid", "the coordinator's key": "no longer valid"} {
		c := agedCase(t, name)
		v := evidence.Votes{
			MediaType: evidence.VotesMediaType, Opening: c.Bundle.Opening, Policies: c.Bundle.Policies,
			Sets: []attest.Artifacts{c.Bundle.Artifacts}, Statements: c.Bundle.Votes,
		}
		if _, err := v.Verify(c.Trust); (err == nil) != (why == "") || err != nil && !strings.Contains(err.Error(), why) {
			t.Errorf("%s: got %v, want %q", name, err, why)
		}
	}
}

// No change of its proof makes forged evidence verify.
func FuzzForgedEvidenceIsRefusedWithAnyProof(f *testing.F) {
	forged := agedCase(f, "forged after the end")
	for _, name := range []string{forged.Name, "forged, with a later policy as the end", "forged, with the proof of another decision"} {
		seed, err := attest.MarshalCanonical(agedCase(f, name).Bundle.Proof)
		testkit.Check(f, err)
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		b := *forged.Bundle
		b.Proof = &evidence.Proof{}
		if attest.UnmarshalStrict(data, evidence.MaxBundle, b.Proof) != nil {
			return
		}
		if _, err := evidence.Verify(&b, forged.Trust); !errors.Is(err, evidence.ErrNotVerified) {
			t.Errorf("got %v, want ErrNotVerified", err)
		}
	})
}
