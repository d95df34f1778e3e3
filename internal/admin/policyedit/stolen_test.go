package policyedit_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// advance puts the next policy into force.
func advance(t *testing.T, p *policyedit.Proposal, change policyedit.Change) {
	t.Helper()
	p.Out = filepath.Join(t.TempDir(), "next.json")
	r, err := p.Edit(t.Context(), change)
	if err != nil {
		t.Fatal(err)
	}
	p.Earlier = append(p.Earlier, p.Current.Envelope)
	if p.Current, err = policyedit.ReadSigned(r.File, ""); err != nil {
		t.Fatal(err)
	}
}

func writeRequest(t *testing.T, r policydiff.JoinRequest) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "request.txt")
	data, err := r.Encode()
	if err == nil {
		err = os.WriteFile(file, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return []string{file}
}

func operators(o policyedit.Operators) policyedit.Operators {
	o.Show = func(policydiff.JoinRequest, string) {}
	return o
}

func TestAStolenKeyIsFoundInAnyPolicyAndStaysDeclared(t *testing.T) {
	t.Parallel()
	p, admins := newProposal(t)
	p.Keys = admins
	stolen := func(name string, since int64, o policyedit.Operators) policyedit.Change {
		known, err := p.Known()
		if err != nil {
			t.Fatal(err)
		}
		return policyedit.Theft{Keys: []string{name}, Since: since}.Change(operators(o), known)
	}
	first := p.Current.Rebuilders[0]
	name := first.Key.Name()
	replace := func(word string) policyedit.Operators {
		key := evidencetest.Ed25519Key(t, word, name).VerifierKey
		return operators(policyedit.Operators{ReplaceKey: writeRequest(t, policydiff.JoinRequest{Key: key, NATS: first.NATS, Operator: first.Operator})})
	}
	advance(t, &p, replace("second").Apply)
	second := p.Current.Rebuilders[0].Key
	for wrong, want := range map[string]string{name: "--stolen " + first.Key.String(), "nobody": "rebuilder:" + name, "log:" + evidencetest.Origin: "log end", strings.Repeat("A", 40): "key revoke"} {
		if err := p.Try(stolen(wrong, 5, policyedit.Operators{})); !strings.Contains(strings.Join(failure.Advice(err), "\n"), want) {
			t.Errorf("%s: got %v with %q, want %q", wrong, err, failure.Advice(err), want)
		}
	}
	advance(t, &p, stolen(name, 9, replace("third")))
	if err := p.Try(stolen(name, 9, policyedit.Operators{})); err == nil || !strings.Contains(err.Error(), "declared stolen already, since entry 9") {
		t.Errorf("the repeated command: %v", err)
	}
	advance(t, &p, stolen(first.Key.String(), 5, policyedit.Operators{}))
	advance(t, &p, stolen(second.String(), 7, policyedit.Operators{}))
	advance(t, &p, stolen("rebuilder-2", 0, policyedit.Operators{}))
	advance(t, &p, policyedit.All())
	got := p.Current.Stolen
	if len(got) != 3 || got[0].Key.String() != second.String() || got[0].Since != 7 || got[1].Key.String() != first.Key.String() || got[1].Since != 5 {
		t.Errorf("stolen are %v", got)
	}
	if _, err := p.Current.Rebuilder("rebuilder-2"); err == nil || len(p.Current.Rebuilders) != 2 {
		t.Errorf("the rebuilders are %v", p.Current.Suites[0].Rebuilders)
	}
}

func TestTheLastRebuilderMustReplaceItsStolenKey(t *testing.T) {
	t.Parallel()
	p, _ := newProposal(t)
	var all policyedit.Theft
	for _, r := range p.Current.Rebuilders {
		all.Keys = append(all.Keys, r.Key.String())
	}
	err := p.Try(all.Change(policyedit.Operators{}, []*policy.Version{p.Current}))
	if !strings.Contains(strings.Join(failure.Advice(err), "\n"), "--replace-key") {
		t.Errorf("got %v with %q", err, failure.Advice(err))
	}
}

func TestAKeyThatIsStolenOnlyAfterAllDecisionsCausesAWarning(t *testing.T) {
	t.Parallel()
	releases := []*bus.ReleaseStatus{{}, {LogIndex: new(int64(20))}, {LogIndex: new(int64(27))}}
	for since, want := range map[int64]bool{0: false, 28: false, 29: true} {
		warned := false
		policyedit.Theft{Since: since}.Review(releases, func(string, ...any) { warned = true })
		if warned != want {
			t.Errorf("since %d: warned is %v", since, warned)
		}
	}
}

func TestARenewalExtendsTheKeysThatWereToLastAsLongAsThePolicy(t *testing.T) {
	t.Parallel()
	p, admins := newProposal(t)
	p.Keys = admins
	advance(t, &p, func(next *policy.Policy) error {
		next.Issued, next.Expires = p.Current.Issued, p.Current.Issued+100
		for i := range next.Rebuilders {
			next.Rebuilders[i].ValidUntil = next.Expires - 1 + attest.Time(i)
		}
		return nil
	})
	before := p.Current
	advance(t, &p, policyedit.All())
	for i, r := range p.Current.Rebuilders {
		want := p.Current.Expires
		if i == 0 {
			want = before.Rebuilders[i].ValidUntil
		}
		if r.ValidUntil != want || r.ValidFrom != before.Rebuilders[i].ValidFrom {
			t.Errorf("rebuilder %d is valid from %v until %v, want until %v", i, r.ValidFrom, r.ValidUntil, want)
		}
	}
}

func TestAWitnessThatKnowsOnlyAnEarlierKeyOfTheLogIsNotAdded(t *testing.T) {
	t.Parallel()
	p, _ := newProposal(t)
	add := func(invitation policy.Policy) error {
		request := policydiff.JoinRequest{
			Key: evidencetest.WitnessKey(t, "a").VerifierKey, Operator: "a", URL: "https://a.example.net",
			Installation: policydiff.InstallationOf(&invitation),
		}
		return p.Try(operators(policyedit.Operators{Add: writeRequest(t, request)}).Apply)
	}
	if err := add(p.Current.Policy); err != nil {
		t.Fatalf("with the current key: %v", err)
	}
	earlier := p.Current.Policy
	earlier.Log.Key = evidencetest.Ed25519Key(t, "an earlier key of", earlier.Log.Origin).VerifierKey
	err := add(earlier)
	if err == nil {
		t.Fatal("the witness was added")
	}
	if !strings.Contains(err.Error(), "an earlier key of the log") {
		t.Errorf("the error does not name the cause: %v", err)
	}
}

func TestMoreThanHalfOfTheWitnessesMustCosignAsTheyComeAndGo(t *testing.T) {
	t.Parallel()
	p, admins := newProposal(t)
	p.Keys = admins
	request := func(name string) []string {
		return writeRequest(t, policydiff.JoinRequest{Key: evidencetest.WitnessKey(t, name).VerifierKey, Operator: name, URL: "https://" + name + ".example.net"})
	}
	for i, step := range []struct {
		policyedit.Operators
		keys, quorum int
	}{
		{policyedit.Operators{Add: request("a")}, 1, 1},
		{policyedit.Operators{Add: append(request("b"), request("c")...)}, 3, 2},
		{policyedit.Operators{Add: request("d"), RemoveWitnesses: []string{"a"}}, 3, 2},
		{policyedit.Operators{WitnessQuorum: 3}, 3, 3},
		{policyedit.Operators{RemoveWitnesses: []string{"b"}}, 2, 2},
		{policyedit.Operators{RemoveWitnesses: []string{"c", "d"}}, 0, 0},
	} {
		advance(t, &p, operators(step.Operators).Apply)
		if w := p.Current.Witnesses; len(w.Keys) != step.keys || w.Quorum != step.quorum {
			t.Errorf("step %d: %d of %d witnesses", i, w.Quorum, len(w.Keys))
		}
	}
}
