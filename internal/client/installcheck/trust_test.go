package installcheck_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTrustNeverGoesBack(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	second := f.successor(2)
	testkit.Check(t, f.enable(f.Envelope))
	f.serveTrust(f.Envelope, second)
	delete(f.served, evidencelayout.NoticesPath(suite))
	f.wantRebuilt() // it sees the policy, although the withdrawals are missing
	f.serveNotices(evidencelayout.Notices{})
	f.serveTrust(f.Envelope)
	f.wantRebuilt()
	if got := f.status().Policy; got != 2 {
		t.Errorf("after an older trust file was served, the policy is %d", got)
	}

	f.settings.Warn = true
	testkit.Check(t, f.enable(f.Envelope))
	if got := f.status().Policy; got != 2 {
		t.Errorf("after enable with the first trust file, the policy is %d", got)
	}
}

func TestTheUserMayHaveANewerPolicyThanTheRepository(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.successor(2)))
	f.wantRebuilt()
}

func TestAnOlderTrustFileIsIgnoredEvenIfNoHistoryLinksIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.successor(3)))
	for _, older := range []*attest.Envelope{f.successor(2), f.foreign(2)} {
		f.serveTrust(older)
		testkit.Check(t, f.machine.Refresh(t.Context())...)
		f.wantRebuilt()
	}
}

func TestAMachineFollowsARestoreThatLostItsPolicy(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.serveTrust(f.Envelope, f.successor(2))
	testkit.Check(t, f.enable(f.Envelope))
	f.serveTrust(f.Envelope, f.successor(1000))
	f.wantRebuilt()
	if got := f.status().Policy; got != 1000 {
		t.Errorf("the policy is %d", got)
	}
}

func TestAPolicyOfOtherAdminsIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.successor(2)))
	for _, serial := range []uint64{2, 3, 1000} {
		f.serveTrust(f.foreign(serial))
		f.wantRefused("does not follow")
	}
	for _, serial := range []uint64{1, 2, 3, 1000} {
		if err := f.enable(f.foreign(serial)); failure.StatusOf(err) != failure.Unverified {
			t.Errorf("enable with a foreign policy %d: %v", serial, err)
		}
	}
	f.serveTrust(f.Envelope)
	f.wantRebuilt()
}

func TestAPolicyOfALaterFormatRefusesWithAWayOut(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	next := f.Policy
	next.Serial = 2
	next.Previous = f.Version.Digest
	later := string(testkit.Must(f.SealLater(t, next, evidencetest.LaterFormat()).Encode()))
	first := string(testkit.Must(f.Envelope.Encode()))
	for _, served := range []string{later, `{"mediaType":"later","policy":` + later + `,"previous":[` + first + `]}`} {
		f.served[evidencelayout.TrustPath(suite)] = []byte(served)
		wantText(t, f.wantRefused("policy 2 has format"), "apt install ./FILE")
	}

	// The index under that policy cannot verify, and that is no sign of theft.
	f.store(f.index, f.index.Main, "Suite: later\n")
	if advice := f.wantIndexRefused("apt install ./FILE"); strings.Contains(advice, "stolen") {
		t.Errorf("the refusal is: %s", advice)
	}
}

func TestALaterFormatThatTheAdminsHaveNotSignedBlocksNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	thieves := *f.World
	thieves.Admins = []attest.SigningKey{evidencetest.Ed25519Key(t, "thief", "one")}
	next := f.Policy
	next.Serial = 2
	next.Previous = f.Version.Digest
	f.served[evidencelayout.TrustPath(suite)] = testkit.Must(thieves.SealLater(t, next, evidencetest.LaterFormat()).Encode())
	f.wantRebuilt()
	wantText(t, fmt.Sprint(f.warnings), "trust file is invalid")
}

func TestARepositoryCannotChooseTheWitnesses(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	served := trustIn(f.Envelope, f.successor(2))
	served.Witnesses = evidencetest.WitnessesOf(evidencetest.WitnessKey(t, "one"), evidencetest.WitnessKey(t, "two"))
	f.served[evidencelayout.TrustPath(suite)] = testkit.Must(served.Encode())
	testkit.Check(t, f.enable(f.Envelope))
	f.wantRebuilt()
}

func TestALocationWithoutFilesLeadsToACheckOfTheURL(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	clear(f.served)
	advice := fmt.Sprint(failure.Advice(f.enable(f.Envelope)))
	if !strings.Contains(advice, "the repository's whole URL") {
		t.Errorf("the advice is %s", advice)
	}
}
