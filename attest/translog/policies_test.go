package translog_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// succeed logs the next policy, signed by the admins before and after it, and has the world use it.
func succeed(tb testing.TB, w *evidencetest.World, change func(*policy.Policy)) {
	tb.Helper()
	old := w.Admins
	p, err := policy.Parse(w.Envelope.Payload) // a copy that shares nothing
	if err != nil {
		tb.Fatal(err)
	}
	p.Serial, p.Previous = p.Serial+1, w.Envelope.Digest()
	if change != nil {
		change(&p)
	}
	e := w.Seal(tb, p)
	for _, admin := range old {
		if len(e.SignedBy([]attest.VerifierKey{admin.VerifierKey})) > 0 {
			continue
		}
		if err := e.AddSignature(admin); err != nil {
			tb.Fatal(err)
		}
	}
	w.Log.Record(tb, attest.RecordPolicy, w.Coordinator, e)
	w.Use(tb, e)
}

// replace returns a change of a policy that gives one role of the world new keys, or its index another rule.
func replace(tb testing.TB, w *evidencetest.World, role int) func(*policy.Policy) {
	return func(p *policy.Policy) {
		seed := fmt.Sprint("under ", p.Serial)
		switch role {
		case 0:
			w.Admins = []attest.SigningKey{evidencetest.Ed25519Key(tb, seed, "admin-1"), evidencetest.Ed25519Key(tb, seed, "admin-2")}
			p.Admins.Keys = []attest.VerifierKey{w.Admins[0].VerifierKey, w.Admins[1].VerifierKey}
		case 1:
			w.Signer = evidencetest.P256Key(tb, "signer "+seed, "signer")
			p.Signers[0].Key = w.Signer.VerifierKey
		case 2:
			w.Coordinator = evidencetest.P256Key(tb, "coordinator "+seed, "coordinator")
			p.Coordinators[0].Key = w.Coordinator.VerifierKey
		case 3:
			w.Publisher = evidencetest.Ed25519Key(tb, seed, "publisher")
			p.Publishers[0].Key = w.Publisher.VerifierKey
		default:
			x := &p.Suites[0].Indexes[0]
			x.Rule = map[attest.IndexRule]attest.IndexRule{attest.IndexNew: attest.IndexReport, attest.IndexReport: attest.IndexNew}[x.Rule]
		}
	}
}

// years returns a log with six policies, and these. Most entries are made by the parties in
// force, others by the parties of earlier or later policies.
func years(tb testing.TB, random *rand.Rand) ([]translog.Entry, []*attest.Envelope) {
	tb.Helper()
	w := withIndex(tb)
	w.Log.Record(tb, attest.RecordPolicy, w.Coordinator, w.Envelope)
	worlds := []evidencetest.World{*w}
	w.Log = &evidencetest.Log{Key: w.Log.Key}
	for _, role := range random.Perm(5) {
		succeed(tb, w, replace(tb, w, role))
		worlds = append(worlds, *w)
	}
	log, successions := worlds[0].Log, w.Log.Entries
	open := []*evidencetest.Other{worlds[0].Open(tb, evidencetest.Suite, "hello", 1)}
	withdrawn := []*attest.Envelope{worlds[0].LogWithdrawal(tb, worlds[0].Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: attest.Digest{1}})}
	var policies []*attest.Envelope
	var index attest.Digest
	for now := range worlds {
		policies = append(policies, worlds[now].Envelope)
		if now > 0 {
			log.Add(tb, successions[now-1])
		}
		for range 16 {
			by := worlds[now]
			if random.IntN(3) == 0 {
				by = worlds[random.IntN(len(worlds))]
			}
			by.Log = log
			release, file := open[max(0, len(open)-1-random.IntN(3))], attest.Digest{byte(1 + random.IntN(4))}
			switch random.IntN(9) {
			case 0, 1:
				open = append(open, by.Open(tb, evidencetest.Suite, fmt.Sprint("source-", random.IntN(3)), 1))
			case 2:
				release.Decide(tb, &by, evidencetest.File(tb, fmt.Sprintf("file-%d.deb", random.IntN(9)), "content"))
			case 3:
				withdrawn = append(withdrawn, by.LogWithdrawal(tb, by.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: release.ID}))
			case 4:
				withdrawn = append(withdrawn, by.LogWithdrawal(tb, by.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: file}))
			case 5:
				log.Record(tb, attest.RecordApproval, worlds[now].Coordinator, evidencetest.Lift(tb, by.Admins, withdrawn[random.IntN(len(withdrawn))]))
			case 6:
				at := evidencetest.Opened + attest.Time(len(log.Entries))
				log.Record(tb, attest.RecordApproval, worlds[now].Coordinator, evidencetest.Exempt(tb, by.Admins, at, at+1000, file))
			case 7:
				d := indexDecision(&by, byte(len(log.Entries)))
				d.Previous, d.Rule = index, by.Policy.Suites[0].Indexes[0].Rule
				if logged := logIndex(tb, &by, d); by.Policy.Serial == worlds[now].Policy.Serial {
					index = logged
				}
			case 8: // an earlier policy again, or the next one before all have signed it
				again := *worlds[min(random.IntN(now+2), len(worlds)-1)].Envelope
				again.Signatures = again.Signatures[len(again.Signatures)/2:]
				log.Record(tb, attest.RecordPolicy, worlds[now].Coordinator, &again)
			}
		}
	}
	return log.Entries, policies
}

// pinning returns a follower that has pinned a policy, and knows the other policies that it leads back to.
func pinning(tb testing.TB, pinned *attest.Envelope, others ...*attest.Envelope) *translog.Follower {
	tb.Helper()
	f := newFollower(tb, pinned)
	if err := f.Chain().Trace(policy.Among(others)); err != nil {
		tb.Fatal(err)
	}
	return f
}

func TestEveryPinGivesTheSameVerdicts(t *testing.T) {
	t.Parallel()
	followWithEveryPin(t, 1)
}

func followWithEveryPin(t *testing.T, logs uint64) {
	t.Helper()
	for seed := range logs {
		random := rand.New(rand.NewPCG(seed, 24))
		entries, policies := years(t, random)
		first := pinning(t, policies[0])
		want, err := first.Append(entries)
		if err != nil || len(first.Policies()) != len(policies) {
			t.Fatalf("seed %d: %d policies, %v", seed, len(first.Policies()), err)
		}
		for i, pinned := range policies {
			// Nothing is stored; or what any pin stored, and then the file need not have older policies.
			for _, stored := range []int{0, 1 + random.IntN(len(entries))} {
				f := newFollower(t, pinned)
				for _, fact := range want[:stored] {
					if err := f.Learn(fact); err != nil {
						t.Fatalf("seed %d, pin %d: %v", seed, i+1, err)
					}
				}
				if stored == 0 {
					f = pinning(t, pinned, policies...)
				}
				got, err := f.Append(entries[stored:])
				if err = errors.Join(err, f.Pending()); err != nil {
					t.Fatalf("seed %d, pin %d, %d stored: %v", seed, i+1, stored, err)
				}
				if diff := cmp.Diff(want[stored:], got) + translog.DiffFollowers(first, f); diff != "" {
					t.Fatalf("seed %d, pin %d, %d stored (-first pin +this):\n%s", seed, i+1, stored, diff)
				}
			}
		}
	}
}

func TestAnApprovalIsJudgedByTheAdminsOfItsTime(t *testing.T) {
	t.Parallel()
	w := withIndex(t)
	first, old := w.Envelope, w.Admins
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, first)
	w.Log.Record(t, attest.RecordApproval, w.Coordinator, evidencetest.Exempt(t, old, evidencetest.Opened, evidencetest.Opened+9, attest.Digest{1}))
	succeed(t, w, replace(t, w, 0))
	w.Log.Record(t, attest.RecordApproval, w.Coordinator, evidencetest.Exempt(t, old, evidencetest.Opened, evidencetest.Opened+9, attest.Digest{2}))
	f := pinning(t, w.Envelope, first)
	if _, err := f.Append(w.Log.Entries[:2]); err != nil || !errors.Is(f.Pending(), translog.ErrPinNotLogged) {
		t.Fatalf("before the pinned policy: %v, %v", err, f.Pending())
	}
	if _, err := f.Append(w.Log.Entries[2:]); err != nil || f.Pending() != nil {
		t.Fatalf("after it: %v, %v", err, f.Pending())
	}
	for file, want := range map[attest.Digest]bool{{1}: true, {2}: false} {
		if exempt, _ := f.Exempt(file, evidencetest.Opened); exempt != want {
			t.Errorf("file %d exempt: %t", file[0], exempt)
		}
	}
}

func TestAFollowerHaltsAtAPolicyThatContradictsThePinnedOne(t *testing.T) {
	t.Parallel()
	w := withIndex(t)
	first := w.Envelope
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, first)
	rival := w.Seal(t, next(w, first, nil))
	afterRival := w.Seal(t, next(w, rival, func(p *policy.Policy) { p.Serial = 3 }))
	succeed(t, w, nil)
	facts, err := pinning(t, first).Append(w.Log.Entries)
	if err != nil {
		t.Fatal(err)
	}
	for name, pinned := range map[string]*attest.Envelope{
		"another installation": evidencetest.New(t, evidencetest.Options{}).Envelope, "a fork": rival, "after a fork": afterRival,
	} {
		if _, err := pinning(t, pinned, first, rival).Append(w.Log.Entries); !errors.Is(err, policy.ErrOtherChain) {
			t.Errorf("%s, reading: %v", name, err)
		}
		if f := newFollower(t, pinned); !errors.Is(errors.Join(f.Learn(facts[0]), f.Learn(facts[1])), policy.ErrOtherChain) {
			t.Errorf("%s: stored facts were taken", name)
		}
	}
}

// The admins whom the pinned policy replaces may have lost their keys to a thief.
func TestEarlierAdminsCannotSkipThePinnedPolicy(t *testing.T) {
	t.Parallel()
	w := withIndex(t)
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, w.Envelope)
	thief := *w
	w.Log = &evidencetest.Log{Key: w.Log.Key}
	succeed(t, w, replace(t, w, 0))
	f := pinning(t, w.Envelope, thief.Envelope)
	succeed(t, &thief, func(p *policy.Policy) { p.Serial, p.Previous = 3, w.Envelope.Digest() })
	if _, err := f.Append(thief.Log.Entries); !errors.Is(err, policy.ErrOtherChain) {
		t.Errorf("got %v", err)
	}
}

func TestALateDecisionKeepsItsNamesAndCountsOnlyIfItWasSigned(t *testing.T) {
	t.Parallel()
	w := withIndex(t)
	first, file := w.Envelope, evidencetest.File(t, "a.deb", "x")
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, first)
	o, index := w.Open(t, evidencetest.Suite, "hello", 1), indexDecision(w, 1)
	succeed(t, w, nil)
	late := logIndex(t, w, index)
	decision, at := o.Decide(t, w, file)
	index = indexDecision(w, 2)
	index.Previous = late
	logIndex(t, w, index)
	f := pinning(t, first)
	facts, err := f.Append(w.Log.Entries)
	if err != nil || !strings.Contains(facts[at].Late, "policy 1 had ended with policy 2 at log entry 2") {
		t.Fatalf("%+v, %v", facts[at], err)
	}
	if r, _ := f.Release(o.ID); !r.Decision.Late || f.CheckName(evidencetest.Suite, "hello", "a.deb", attest.Digest{1}) == nil {
		t.Errorf("not late, or its name is free: %+v", r.Decision)
	}
	if _, covered := f.DecidedFile(evidencetest.Suite, "a.deb"); covered {
		t.Error("an index may list its file")
	}
	if s, _ := f.IndexDecision(late); !s.Late {
		t.Error("the decision about the index is not late")
	}
	if s, _ := f.Newest(evidencetest.Suite, "main"); s.Late || s.Decision.Previous != late {
		t.Errorf("the next index does not follow it: %+v", s)
	}
	made, err := attest.SignaturesMade{
		Signer: w.Signer.Name(), Release: o.ID, Decision: decision.Digest(), LogIndex: at, Certificate: w.Certificate.Fingerprint(),
		Kind: attest.DetachedBinary, Signatures: []attest.ArtifactSignature{{Artifact: "a.deb", SHA512: file.SHA512, Signature: attest.Digest{1}}},
	}.Seal(w.Signer)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Append(w.Log.Entries[w.Log.Append(t, made, w.Signer.VerifierKey):]); err != nil {
		t.Fatal(err)
	}
	if _, covered := f.DecidedFile(evidencetest.Suite, "a.deb"); !covered {
		t.Error("what a released signer signed may not be listed any more")
	}
}

func TestWhatNoReleasedVersionLoggedAfterTheEndOfAPolicyChangesNothing(t *testing.T) {
	t.Parallel()
	file := evidencetest.File(t, "a.deb", "x")
	for name, test := range map[string]struct {
		log  func(w, old *evidencetest.World, o *evidencetest.Other)
		want string
	}{
		"opened after the end": {func(w, old *evidencetest.World, _ *evidencetest.Other) {
			succeed(t, w, nil)
			old.Open(t, evidencetest.Suite, "later", 1).Decide(t, old, file)
		}, "had ended"},
		"by a replaced key": {func(w, old *evidencetest.World, o *evidencetest.Other) {
			succeed(t, w, replace(t, w, 1))
			o.Decide(t, old, file)
		}, "had ended"},
		"after the expiry": {func(w, _ *evidencetest.World, o *evidencetest.Other) {
			d := o.Decided(t, w, file)
			d.Decided = evidencetest.Expires
			e, err := d.Seal(w.Signer)
			if err != nil {
				t.Fatal(err)
			}
			w.Log.Append(t, e, w.Signer.VerifierKey)
		}, "had expired"},
		"the next policy again": {func(w, _ *evidencetest.World, _ *evidencetest.Other) {
			succeed(t, w, nil)
			w.Log.Record(t, attest.RecordPolicy, w.Coordinator, w.Envelope)
		}, "in the log already, at entry 2"},
	} {
		w := withIndex(t)
		w.Log.Record(t, attest.RecordPolicy, w.Coordinator, w.Envelope)
		old := *w
		test.log(w, &old, w.Open(t, evidencetest.Suite, "hello", 1))
		facts, err := pinning(t, old.Envelope).Append(w.Log.Entries)
		invalid := slices.IndexFunc(facts, func(f translog.Fact) bool { return f.Problem != "" })
		if err != nil || invalid != len(facts)-1 || !strings.Contains(facts[invalid].Problem, test.want) {
			t.Errorf("%s: entry %d is invalid, %+v, %v", name, invalid, facts[len(facts)-1], err)
		}
	}
}

func TestAnAttemptUnderALaterPolicyIsLaterWhateverItsNumber(t *testing.T) {
	t.Parallel()
	w := withIndex(t)
	first := w.Envelope
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, first)
	old := w.Open(t, evidencetest.Suite, "hello", 2)
	succeed(t, w, func(p *policy.Policy) { p.Suites[0].Retries = 0 })
	again := w.Open(t, evidencetest.Suite, "hello", 1)
	w.Withdraw(t, old.ID)
	f := pinning(t, first)
	if _, err := f.Append(w.Log.Entries); err != nil {
		t.Fatal(err)
	}
	for o, reopened := range map[*evidencetest.Other]bool{old: true, again: false} {
		if r, _ := f.Release(o.ID); r.Reopened != reopened || !r.Withdrawn {
			t.Errorf("under policy %d: opened again %t, withdrawn %t", r.Policy.Serial, r.Reopened, r.Withdrawn)
		}
	}
}

func TestEvidenceBeginsWithAPolicyThatTheEarlierAdminsCouldNotSign(t *testing.T) {
	t.Parallel()
	w := withIndex(t)
	first := w.Envelope
	p := next(w, first, replace(t, w, 0))
	w.Use(t, w.Seal(t, p))
	second := w.Envelope
	succeed(t, w, nil)
	got := pinning(t, w.Envelope, first, second).Chain().To(w.Envelope.Digest())
	if diff := cmp.Diff([]*attest.Envelope{second, w.Envelope}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
