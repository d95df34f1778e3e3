package translog_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestAFollowerDoesNotPassAPolicyThatItCannotRead(t *testing.T) {
	t.Parallel()
	for name, coordinator := range map[string]string{"by a known coordinator": "coordinator", "by one that it brings": "newcomer"} {
		w := evidencetest.New(t, evidencetest.Options{})
		o := w.Open(t, evidencetest.Suite, "hello", 1)
		key := evidencetest.P256Key(t, coordinator, coordinator)
		p := next(w, w.Envelope, func(p *policy.Policy) { p.Coordinators[0].Key = key.VerifierKey })
		w.Log.Record(t, attest.RecordPolicy, key, w.SealLater(t, p, evidencetest.LaterFormat()))
		w.Withdraw(t, o.ID)
		f := newFollower(t, w.Envelope)
		for range 2 {
			if _, err := f.Append(w.Log.Entries[f.Size():]); !errors.Is(err, policy.ErrUnreadable) || f.Size() != 1 {
				t.Errorf("%s: %d entries read, %v", name, f.Size(), err)
			}
		}
	}
}

func TestNobodyHaltsAFollowerWithAPolicyOfTheirOwn(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	one := w.SealLater(t, next(w, w.Envelope, nil), evidencetest.LaterFormat())
	one.Signatures = one.Signatures[:1]
	garbage, err := attest.Seal(attest.PolicyType, []byte("garbage"), w.Admins[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := garbage.AddSignature(w.Admins[1]); err != nil {
		t.Fatal(err)
	}
	second := w.Seal(t, next(w, w.Envelope, nil))
	for _, e := range []*attest.Envelope{one, garbage, second, w.SealLater(t, w.Policy, evidencetest.LaterFormat())} {
		w.Log.Record(t, attest.RecordPolicy, w.Coordinator, e)
	}
	f, facts := follow(t, w)
	for i, fact := range facts {
		if lawful := i == 2; lawful != (fact.Problem == "") {
			t.Errorf("entry %d: %q", i, fact.Problem)
		}
	}
	if f.Chain().Newest().Digest != second.Digest() {
		t.Error("another policy is in force")
	}
}
