//go:build e2e

package repositories_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newTwoOfThree returns a repository in which the other two operators could have been a quorum, so
// that the signer cannot tell what a stolen key was needed for.
func newTwoOfThree(t *testing.T, rule attest.IndexRule) *servedSuite {
	t.Helper()
	return &servedSuite{publisherFixture: newPublisherFixture(t, harness.StartRepository(t, rule, harness.Options{Rebuilders: 3, Threshold: 2})), t: t}
}

// signedBy has a new release of a package signed on the votes of some rebuilders.
func (s *servedSuite) signedBy(name string, rebuilders ...int) (attest.Digest, harness.Built) {
	s.t.Helper()
	release, built := s.request("stable", name)
	for _, i := range rebuilders {
		s.Publish(s.t, s.Rebuilders[i].Name(), s.Statement(s.t, release, s.Rebuilders[i], built))
	}
	s.await(release, "signed")
	return release, built
}

// stealFirstRebuilder declares the key of the first rebuilder stolen since a log entry.
func (s *servedSuite) stealFirstRebuilder(since int64) {
	s.t.Helper()
	s.nextPolicy(func(p *policy.Policy) {
		p.Stolen = []policy.Stolen{{Key: p.Rebuilders[0].Key, Since: since}}
		s.Rebuilders[0] = evidencetest.Ed25519Key(s.t, "next", s.Rebuilders[0].Name())
		p.Rebuilders[0].Key = s.Rebuilders[0].VerifierKey
	})
}

func (s *servedSuite) wantState(release attest.Digest, want bus.State) {
	s.t.Helper()
	if v := testkit.Must(s.Reader.View(s.t.Context(), release)); v.State != want {
		s.t.Errorf("%s is %s (%s), want %s", v.Source, v.State, v.Reason, want)
	}
}

func TestE2ENoIndexListsAPackageWhoseQuorumNeededAStolenKeyUntilOthersConfirmIt(t *testing.T) {
	t.Parallel()
	for _, rule := range []attest.IndexRule{attest.IndexAll, attest.IndexNew, attest.IndexReport} {
		t.Run(string(rule), func(t *testing.T) {
			t.Parallel()
			s := newTwoOfThree(t, rule)
			before, _ := s.signedBy("before", 0, 1)
			others, _ := s.signedBy("others", 1, 2)
			doubtful, built := s.signedBy("doubtful", 0, 1)
			late := s.Statement(t, doubtful, s.Rebuilders[2], built)
			s.Publish(t, s.Rebuilders[2].Name(), late)
			testkit.Eventually(t, "the late vote", func() bool {
				_, _, found := s.Answers(t, s.Rebuilders[2].Name(), testkit.Must(bus.EncodeVote(late)).Statement())
				return len(found) == 1
			})
			s.sign(nil, "before", "doubtful", "others")

			s.stealFirstRebuilder(testkit.Must(s.Reader.View(t.Context(), others)).LogIndex)
			s.wantState(before, bus.StateSigned)
			s.wantState(others, bus.StateSigned)
			s.wantState(doubtful, bus.StateStolen)
			s.sign(publisher.ErrRefused, "before", "doubtful", "others")
			s.sign(nil, "before", "others")

			again, _ := s.signedBy("doubtful", 1, 2)
			s.wantState(doubtful, bus.StateSigned)
			if found := testkit.Must(s.Reader.ByArtifact(t.Context(), sumOfPackage("doubtful"))); found != again {
				t.Errorf("the file leads to release %v, want %v, whose evidence verifies", found, again)
			}
			s.sign(nil, "before", "doubtful", "others")
			s.wantRelease("doubtful", again)
		})
	}
}

func TestE2EADecidedIndexIsNotSignedAfterAKeyOfItsPackageIsDeclaredStolen(t *testing.T) {
	t.Parallel()
	s := newTwoOfThree(t, attest.IndexAll)
	s.signedBy("doubtful", 0, 1)
	s.IndexDevice.Fail(harness.ErrDeviceUnavailable)
	request := s.RequestIndex(t, harness.WriteIndex(1, harness.PackageNamed("doubtful")))
	s.AwaitReason(t, request, "device is unavailable")
	s.stealFirstRebuilder(0)
	s.IndexDevice.Recover()
	harness.Expect(t, s.AwaitIndex(t, request, bus.IndexRefused).Reason, "doubtful_1.0_amd64.deb", "declared stolen")
}

func TestE2ECommandsAndPagesShowAReleaseThatNeededAStolenKey(t *testing.T) {
	t.Parallel()
	s := newTwoOfThree(t, attest.IndexAll)
	w := s.NewWorkspace(t)
	release, _ := s.signedBy("doubtful", 0, 1)
	others, _ := s.signedBy("others", 1, 2)
	stolenKey := s.Rebuilders[0].VerifierKey.String()
	s.stealFirstRebuilder(0)

	s.await(others, "signed") // the bus has restarted, and the command would not wait for the coordinator
	id := release.String()
	why := "its quorum needed the key of rebuilder " + s.Rebuilders[0].Name() + ", which is declared stolen"
	const next = "submit --again"
	harness.Expect(t, w.Run(t, 0, "reprosign", "status", id), "(stable): stolen", why, next)
	harness.Expect(t, w.Run(t, 0, "reprosign", "explain", id), "(stable): stolen", why, next)
	harness.Expect(t, w.Run(t, failure.Refused, "reprosign", "wait", id), why, next)
	harness.Expect(t, w.Run(t, failure.Refused, "reprosign", "fetch", id, "--out", "dist"), why, next)
	harness.Expect(t, w.Run(t, 0, "reprosign", "list", "--rests-on", stolenKey, "--state", "stolen"), id)
	if listed := w.Run(t, 0, "reprosign", "list", "--state", "stolen", "-o", "ids"); listed != id+"\n" {
		t.Errorf("stolen are %q, want only %s", listed, id)
	}
	if listed := w.Run(t, 0, "reprosign", "list", "--state", "signed"); strings.Contains(listed, id) {
		t.Errorf("it is listed as signed:\n%s", listed)
	}

	harness.Settle(t, s.DSN)
	counts := func() string { return strings.Join(strings.Fields(s.Page(t, "/api/v1/releases")), "") }
	harness.Expect(t, s.Page(t, "/releases/"+id), "Rests on a stolen key", "declared stolen", "--again")
	harness.Expect(t, counts(), `{"state":"stolen","n":1}`, `{"state":"signed","n":1}`)
	for _, path := range []string{"releases/" + id, "artifacts/" + sumOfPackage("doubtful").String(), "packages?name=doubtful", "search?q=doubtful%3D1.0"} {
		harness.Expect(t, s.Page(t, "/api/v1/"+path), `"state": "stolen"`)
	}
	testkit.Eventually(t, "the badge", func() bool {
		return strings.Contains(s.Page(t, "/api/v1/packages/doubtful/badge.svg"), "stolen key: 1.0")
	})

	s.withdraw(attest.Withdrawal{Release: release})
	s.wantState(release, bus.StateWithdrawn)
	harness.Expect(t, counts(), `{"state":"stolen","n":0}`)
}
