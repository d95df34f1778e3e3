//go:build e2e

package repositories_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func (s *servedSuite) nextPolicy(change func(*policy.Policy)) {
	s.t.Helper()
	e := s.Successor(s.t, change)
	s.SubmitPolicy(s.t, e)
	<-s.Admitted
	s.WantLogged(s.t, e.Digest())
	s.Use(s.t, e)
	s.client.Policy = s.Version
	s.client.Key = s.Publisher
}

func (s *servedSuite) tell(q bus.WithdrawRequest) {
	s.t.Helper()
	_, err := s.PublisherConn.Withdraw(s.t.Context(), q)
	testkit.Check(s.t, err)
	harness.Settle(s.t, s.DSN)
}

func (s *servedSuite) withdraw(w attest.Withdrawal) attest.Digest {
	s.t.Helper()
	w.Role = attest.RoleAdmin
	w.By = s.Admins[0].Name()
	w.Reason = "malware"
	w.At = attest.At(time.Now())
	sealed := testkit.Must(w.Seal(s.Admins[0]))
	s.tell(bus.WithdrawRequest{Withdrawal: sealed})
	return sealed.Digest()
}

func (s *servedSuite) approve(a attest.Approval) {
	s.t.Helper()
	a.Reason = "it is fine"
	a.At = attest.At(time.Now())
	sealed := testkit.Must(a.Seal(s.Admins[0]))
	testkit.Check(s.t, sealed.AddSignature(s.Admins[1]))
	s.tell(bus.WithdrawRequest{Approval: sealed})
}

// wantWithdrawn lets a client read the notices, and asks it about a package.
func (s *servedSuite) wantWithdrawn(client *evidencelayout.Known, name string, want bool) {
	s.t.Helper()
	data, err := os.ReadFile(filepath.Join(s.dir, evidencelayout.NoticesPath("stable")))
	testkit.Check(s.t, err)
	client.Learn(testkit.Must(evidencelayout.ParseNotices(data)), testkit.Must(s.trust().Chain()))
	if _, got := client.Withdrawal(sumOfPackage(name), ""); got != want {
		s.t.Errorf("%s is withdrawn: %v, want %v", name, got, want)
	}
}

func TestE2ENoticesReachTheRepositoryAlthoughItsIndexIsRefused(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{})
	first := s.decide("stable", "signed", "aa")
	second := s.decide("stable", "signed", "aa")
	s.sign(nil, "aa")
	s.withdraw(attest.Withdrawal{Release: second, OnlyRelease: true})
	s.sign(nil, "aa")
	s.wantRelease("aa", first)

	var client evidencelayout.Known
	withdrawal := s.withdraw(attest.Withdrawal{Release: first})
	s.withdraw(attest.Withdrawal{File: sumOfPackage("unbuilt")})
	s.sign(publisher.ErrRefused, "aa")
	s.wantWithdrawn(&client, "aa", true)
	s.wantWithdrawn(&client, "unbuilt", true)

	now := attest.At(time.Now())
	s.approve(attest.Approval{Kind: attest.ApprovalLift, Digests: []attest.Digest{withdrawal}})
	s.approve(attest.Approval{Kind: attest.ApprovalListing, Digests: []attest.Digest{sumOfPackage("blob")}, Until: now.Add(time.Hour)})
	testkit.Check(t, os.RemoveAll(filepath.Join(s.dir, "reprosign")))
	s.sign(nil, "aa", "blob")
	s.verified(sumOfPackage("aa"))
	s.wantWithdrawn(&client, "aa", false)
	s.wantWarning("")
	_, err := client.Exemption(sumOfPackage("blob"), s.Version.Admins, now)
	testkit.Check(t, err)

	s.nextPolicy(func(p *policy.Policy) {
		s.Admins = append(s.Admins, evidencetest.Ed25519Key(t, "admin", "admin-3"))
		p.Admins.Keys[1] = s.Admins[2].VerifierKey
	})
	s.sign(nil, "blob")
	s.wantWarning("index exempt again")
	s.wantWarning("blob_1.0_amd64.deb")
}

func TestE2EServedEvidenceIsRepairedBeforeTheTrustFileChanges(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{Witnesses: 3})
	left := s.decide("stable", "signed", "left")
	stays := s.decide("stable", "signed", "stays")
	index := s.sign(nil, "left", "stays")
	s.decide("stable", "signed", "doubtful")
	s.sign(nil, "doubtful", "stays")
	for _, w := range s.WitnessServers {
		w.Away.Store(true)
	}
	next := s.Successor(t, func(p *policy.Policy) {
		p.Stolen = []policy.Stolen{{Key: p.Publishers[0].Key, Since: s.verified(sumOfPackage("doubtful")).LogIndex}}
		s.Publisher = evidencetest.Ed25519Key(t, "next", s.Publisher.Name())
		p.Publishers[0].Key = s.Publisher.VerifierKey
	})
	s.SubmitPolicy(t, next)
	<-s.Admitted
	s.Use(t, next)
	s.client.Policy = s.Version
	s.client.Key = s.Publisher

	s.client.Deadline = time.Now()
	s.sign(publisher.ErrPending, "doubtful", "stays")
	if s.trust().Policy.Digest() == next.Digest() {
		t.Error("the trust file is replaced while there can be no proofs")
	}
	for _, w := range s.WitnessServers {
		w.Away.Store(false)
	}
	s.client.Deadline = time.Now().Add(10 * testkit.Patience)
	s.WantLogged(t, next.Digest())
	s.sign(nil, "doubtful", "stays")
	if s.trust().Policy.Digest() != next.Digest() {
		t.Error("the trust file is not replaced")
	}
	s.wantRelease("left", left)
	s.wantRelease("stays", stays)
	s.verified(index)
	s.wantWarning("stolen")

	again := s.decide("stable", "signed", "doubtful")
	s.sign(nil, "doubtful", "stays")
	s.wantRelease("doubtful", again)
	s.wantWarning("")

	// A restore can lose a policy that clients have.
	path := filepath.Join(s.dir, evidencelayout.TrustPath("stable"))
	lost := testkit.Must(s.Successor(t, func(*policy.Policy) {}).Encode())
	testkit.Check(t, os.WriteFile(path, lost, 0o644))
	s.sign(nil, "stays")
	s.wantWarning("is not replaced")
	if !bytes.Equal(testkit.Must(os.ReadFile(path)), lost) {
		t.Error("the trust file went back")
	}
	s.nextPolicy(func(p *policy.Policy) { p.Serial += 100 }) // as the policy of the restore does
	s.sign(nil, "stays")
	s.sign(publisher.ErrRefused, "new", "stays")
	if !bytes.Equal(testkit.Must(os.ReadFile(path)), lost) {
		t.Error("the only copy of the lost policy is overwritten")
	}
}

// The repository's notices have what a restore has lost.
func TestE2ETheRepositorysWithdrawalsAndLiftsReachTheSignerAgain(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{})
	s.sign(nil, "aa")
	serve := func(n evidencelayout.Notices) {
		testkit.Check(t, os.WriteFile(filepath.Join(s.dir, evidencelayout.NoticesPath("stable")), testkit.Must(n.Encode()), 0o644))
	}
	w := attest.Withdrawal{File: sumOfPackage("aa"), Role: attest.RoleAdmin, By: s.Admins[0].Name(), Reason: "malware", At: attest.At(time.Now())}
	forged := testkit.Must(w.Seal(evidencetest.Ed25519Key(t, "forger", w.By)))
	serve(evidencelayout.Notices{Withdrawals: []evidencelayout.Withdrawal{{Statement: forged}}})
	s.sign(nil, "aa")

	withdrawal := testkit.Must(w.Seal(s.Admins[0]))
	serve(evidencelayout.Notices{Withdrawals: []evidencelayout.Withdrawal{{Statement: withdrawal}}})
	s.sign(publisher.ErrRefused, "aa")
	serve(evidencelayout.Notices{})
	s.sign(publisher.ErrRefused, "aa")

	lift := testkit.Must(attest.Approval{Kind: attest.ApprovalLift, Digests: []attest.Digest{withdrawal.Digest()}, Reason: "it is fine", At: w.At}.Seal(s.Admins[0]))
	serve(evidencelayout.Notices{Approvals: []*attest.Envelope{lift}})
	s.sign(publisher.ErrRefused, "aa") // One admin is not enough.
	testkit.Check(t, lift.AddSignature(s.Admins[1]))
	serve(evidencelayout.Notices{Approvals: []*attest.Envelope{lift}})
	s.sign(nil, "aa")

	// The coordinator takes no withdrawal from a former admin, but clients obey it.
	s.nextPolicy(func(p *policy.Policy) {
		s.Admins = append(s.Admins, evidencetest.Ed25519Key(t, "admin", "admin-3"))
		p.Admins.Keys[1] = s.Admins[2].VerifierKey
	})
	w.By = s.Admins[1].Name()
	serve(evidencelayout.Notices{Withdrawals: []evidencelayout.Withdrawal{{Statement: testkit.Must(w.Seal(s.Admins[1]))}}})
	s.sign(publisher.ErrRefused, "aa")
	harness.Expect(t, strings.Join(s.warnings, "\n"), "that the coordinator does not know")
}

func TestE2EPublishKeepsToItsIndexWhenThePolicyGetsAnother(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{})
	_, err := publishOne(t.Context(), s.client, publish.Change{Dir: s.dir})
	testkit.Check(t, err)
	s.nextPolicy(func(p *policy.Policy) {
		other := p.Suites[0].Indexes[0]
		other.Name = "other"
		other.PublishedAs = "other"
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: strings.Repeat("A", 40), Index: other.Name, Use: policy.UseIndex})
		p.Suites[0].Indexes = append(p.Suites[0].Indexes, other)
	})
	_, err = publishOne(t.Context(), s.client, publish.Change{Dir: s.dir})
	testkit.Check(t, err)
	if s.trust().Policy.Digest() != s.Version.Digest {
		t.Error("clients do not get the new policy")
	}
	if _, err := publishOne(t.Context(), s.client, publish.Change{Dir: t.TempDir()}); err == nil {
		t.Error("the index of a new repository is guessed")
	}
}
