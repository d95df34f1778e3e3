package evidencelayout_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const now = evidencetest.Opened

// withdraw returns an admin's withdrawal of a release, after change has seen it.
func withdraw(r *evidencetest.Release, key attest.SigningKey, change func(*attest.Withdrawal)) evidencelayout.Withdrawal {
	w := attest.Withdrawal{Role: attest.RoleAdmin, By: key.Name(), Release: r.ID, Reason: "back door", At: now}
	if change != nil {
		change(&w)
	}
	return evidencelayout.Withdrawal{Statement: testkit.Must(w.Seal(key)), Opening: r.Opening, Decisions: []*attest.Envelope{r.Decision}}
}

func withdrawals(all ...evidencelayout.Withdrawal) evidencelayout.Notices {
	return evidencelayout.Notices{Withdrawals: all}
}

func approvals(all ...*attest.Envelope) evidencelayout.Notices {
	return evidencelayout.Notices{Approvals: all}
}

// withOtherAdmins returns the chain of a world whose admins have all been replaced.
func withOtherAdmins(t *testing.T, w *evidencetest.World) *policy.Chain {
	t.Helper()
	next := policy.Version{Policy: w.Policy}
	next.Serial++
	next.Admins = policy.Admins{Threshold: 1, Keys: []attest.VerifierKey{evidencetest.Ed25519Key(t, "next admin", w.Admins[0].Name()).VerifierKey}}
	return policy.ChainOf(w.Version, &next)
}

func TestAWithdrawalCoversOnlyWhatSignaturesShow(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	r := w.Release(t, 1)
	file := r.Artifacts[1].SHA256
	admin := w.Admins[0]
	other := w.Open(t, evidencetest.Suite, "other", 1)
	ofOther := withdraw(r, admin, func(w *attest.Withdrawal) { w.Release = other.ID })
	ofAttempt := withdraw(w.Release(t, 2), admin, nil)
	forged := testkit.Must(r.Decided().Seal(evidencetest.P256Key(t, "thief", w.Signer.Name())))
	byPublisher := withdraw(r, w.Publisher, func(w *attest.Withdrawal) { w.Role = attest.RolePublisher })
	with := func(n evidencelayout.Withdrawal, opening, decision *attest.Envelope) evidencelayout.Withdrawal {
		return evidencelayout.Withdrawal{Statement: n.Statement, Opening: opening, Decisions: []*attest.Envelope{decision}}
	}
	for _, c := range []struct {
		name      string
		notice    evidencelayout.Withdrawal
		publisher string
		covered   bool
	}{
		{"of its release", withdraw(r, admin, nil), "any", true},
		{"of another attempt", with(ofAttempt, ofAttempt.Opening, r.Decision), "any", true},
		{"of the file", withdraw(r, admin, func(w *attest.Withdrawal) { w.Release = attest.Digest{}; w.File = file }), "any", true},
		{"by its publisher", byPublisher, w.Publisher.Name(), true},
		{"by a publisher, of a file without evidence", byPublisher, "", true},
		{"by another publisher", byPublisher, "another", false},
		{"of the release only", withdraw(r, admin, func(w *attest.Withdrawal) { w.OnlyRelease = true }), "any", false},
		{"by a stranger", withdraw(r, evidencetest.Ed25519Key(t, "thief", admin.Name()), nil), "any", false},
		{"with the opening of another release", ofOther, "any", false},
		{"with the decision about another request", with(ofOther, other.Opening, r.Decision), "any", false},
		{"with a forged decision", with(withdraw(r, admin, nil), r.Opening, forged), "any", false},
	} {
		var known evidencelayout.Known
		known.Learn(withdrawals(c.notice), policy.ChainOf(w.Version))
		if _, covered := known.Withdrawal(file, c.publisher); covered != c.covered {
			t.Errorf("a withdrawal %s: covered = %v, want %v", c.name, covered, c.covered)
		}
	}
}

func TestAWithdrawalStaysUntilEnoughOfTheCurrentAdminsLiftIt(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	r := w.Release(t, 1)
	notice := withdraw(r, w.Admins[0], nil)
	lift := approvals(evidencetest.Lift(t, w.Admins, notice.Statement))
	own := policy.ChainOf(w.Version)
	var known evidencelayout.Known
	for _, step := range []struct {
		name    string
		served  evidencelayout.Notices
		chain   *policy.Chain
		covered bool
	}{
		{"the withdrawal by a former admin", withdrawals(notice), withOtherAdmins(t, w), true},
		{"notices without it", evidencelayout.Notices{}, own, true},
		{"the withdrawal without its decision", withdrawals(evidencelayout.Withdrawal{Statement: notice.Statement}), own, true},
		{"a lift by one of two", approvals(evidencetest.Lift(t, w.Admins[:1], notice.Statement)), own, true},
		{"a lift by former admins", lift, withOtherAdmins(t, w), true},
		{"a lift by both", lift, own, false},
		{"the old notices again", withdrawals(notice), own, false},
	} {
		known.Learn(step.served, step.chain)
		if _, covered := known.Withdrawal(r.Artifacts[0].SHA256, ""); covered != step.covered {
			t.Errorf("after %s: covered = %v, want %v", step.name, covered, step.covered)
		}
	}
}

func TestTheNewestExemptionByEnoughOfTheCurrentAdminsCounts(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	file := attest.SHA256([]byte("driver"))
	long := evidencetest.Exempt(t, w.Admins, now-20, now+1000, file)
	for _, c := range []struct {
		name   string
		served []*attest.Envelope
		exempt bool
	}{
		{"by both", []*attest.Envelope{long}, true},
		{"by one of two", []*attest.Envelope{evidencetest.Exempt(t, w.Admins[:1], now-20, now+1000, file)}, false},
		{"of another file", []*attest.Envelope{evidencetest.Exempt(t, w.Admins, now-20, now+1000, attest.SHA256(nil))}, false},
		{"served after a newer one that has ended", []*attest.Envelope{evidencetest.Exempt(t, w.Admins, now-10, now, file), long}, false},
		{"beside a shorter one of the same time", []*attest.Envelope{long, evidencetest.Exempt(t, w.Admins, now-20, now, file)}, false},
	} {
		var known evidencelayout.Known
		for _, e := range c.served {
			known.Learn(approvals(e), policy.ChainOf(w.Version))
		}
		if _, err := known.Exemption(file, w.Policy.Admins, now); (err == nil) != c.exempt {
			t.Errorf("an exemption %s: error %v, want exempt = %v", c.name, err, c.exempt)
		}
		if _, err := known.Exemption(file, withOtherAdmins(t, w).Newest().Admins, now); err == nil {
			t.Errorf("an exemption %s counts after its admins were replaced", c.name)
		}
	}
}

func FuzzNoticesAreRefusedOrEncodeToTheSameBytes(f *testing.F) {
	w := evidencetest.New(f, evidencetest.Options{})
	n := withdrawals(withdraw(w.Release(f, 1), w.Admins[0], nil))
	n.Approvals = []*attest.Envelope{evidencetest.Lift(f, w.Admins, n.Withdrawals[0].Statement)}
	for _, seed := range []evidencelayout.Notices{n, {}, approvals(nil), withdrawals(evidencelayout.Withdrawal{})} {
		f.Add(testkit.Must(seed.Encode()))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		n, err := evidencelayout.ParseNotices(data)
		if errors.Is(err, attest.ErrMalformed) {
			return
		}
		testkit.Check(t, err)
		new(evidencelayout.Known).Learn(n, policy.ChainOf(w.Version))
		if again := testkit.Must(n.Encode()); !bytes.Equal(again, data) {
			t.Errorf("encoded as %s", again)
		}
	})
}
