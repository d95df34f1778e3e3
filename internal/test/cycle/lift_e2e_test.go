//go:build e2e

package cycle_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// sharedLicense is an installation that has signed a good and a bad version with the same LICENSE.
type sharedLicense struct {
	*harness.Repository

	admins            *adminClient
	shown             []string // before the last question
	good, bad         attest.Digest
	license, backdoor attest.Digest
	badPackage        evidencetest.Package
}

func newSharedLicense(t *testing.T) *sharedLicense {
	t.Helper()
	s := &sharedLicense{Repository: harness.StartRepository(t, attest.IndexReport, harness.Options{})}
	s.good = s.release(t, "1.0")
	s.bad = s.release(t, "2.0")
	b := withLicense(t, "2.0")
	s.license = b.Artifacts[0].SHA256
	s.backdoor = b.Artifacts[1].SHA256
	s.badPackage = evidencetest.Package{Name: "hello", Version: "2.0", Content: string(b.Files[1])}

	s.admins = newAdminClient(t, s.Installation)
	var notes []string
	s.admins.Note = func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	s.admins.Confirm = func(context.Context, string) (bool, error) {
		s.shown = notes
		notes = nil
		return true, nil
	}
	return s
}

func withLicense(t *testing.T, version string) harness.Built {
	t.Helper()
	license := harness.Build(t, "", "", "LICENSE")
	own := harness.Build(t, version, "", "hello_"+version+"_amd64.deb")
	return harness.Built{
		Files: append(license.Files, own.Files...), Artifacts: append(license.Artifacts, own.Artifacts...), States: append(license.States, own.States...),
	}
}

func (s *sharedLicense) release(t *testing.T, version string) attest.Digest {
	t.Helper()
	release := s.Submit(t, s.Request(t, version, nil))
	s.VoteAll(t, release, withLicense(t, version))
	s.AwaitState(t, release, bus.StateSigned)
	return release
}

func (s *sharedLicense) withdrawBad(t *testing.T) {
	t.Helper()
	_, err := s.admins.withdraw(t, s.bad.String())
	testkit.Check(t, err)
}

func (s *sharedLicense) wantShown(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !slices.Contains(s.shown, line) {
			t.Errorf("%q was not shown before the question:\n%s", line, strings.Join(s.shown, "\n"))
		}
	}
}

// complete has the second admin sign an approval, and waits until the log has it.
func (s *sharedLicense) complete(t *testing.T, approval *attest.Envelope) {
	t.Helper()
	_, err := s.admins.Lift(t.Context(), savedEncoded(t, approval.Encode), "", s.admins.keys[1:])
	testkit.Check(t, err)
	s.WantLogged(t, approval.Digest())
}

func (s *sharedLicense) wantIndexWithBadPackage(t *testing.T, number int, state string) {
	t.Helper()
	status := s.AwaitIndex(t, s.RequestIndex(t, harness.WriteIndex(number, s.badPackage)), state)
	if state == bus.IndexRefused && !strings.Contains(status.Reason, "withdrawn") {
		t.Errorf("the index is refused for another reason: %s", status.Reason)
	}
}

func TestE2ELiftingASharedFileLeavesTheBadFileWithdrawn(t *testing.T) {
	t.Parallel()
	s := newSharedLicense(t)
	license := "LICENSE, SHA-256 " + s.license.String()
	backdoor := "hello_2.0_amd64.deb, SHA-256 " + s.backdoor.String()
	good := "hello 1.0 amd64 (stable), release " + s.good.Short() + ", which has LICENSE"

	s.withdrawBad(t)
	s.wantShown(t, "this withdraws: "+license, "this withdraws: "+backdoor, "this also stops: "+good)

	first, err := s.admins.Lift(t.Context(), s.license.String(), "only a license", s.admins.keys[:1])
	testkit.Check(t, err)
	s.wantShown(t, "this frees: "+license, "stays withdrawn: "+backdoor, "this affects: "+good)
	s.complete(t, first.Envelope)
	s.wantShown(t, "this frees: "+license, "stays withdrawn: "+backdoor, "this affects: "+good)

	s.wantIndexWithBadPackage(t, 0, bus.IndexRefused)
	s.AwaitState(t, s.good, bus.StateSigned)
	s.release(t, "3.0")

	whole, err := s.admins.Lift(t.Context(), s.bad.String(), "a false alarm", s.admins.keys[:1])
	testkit.Check(t, err)
	s.complete(t, whole.Envelope)
	s.wantShown(t, "this frees: "+backdoor)
	s.wantIndexWithBadPackage(t, 1, bus.IndexSigned)
}

func TestE2ELiftingAReleaseLeavesTheFilesOfAnotherWithdrawn(t *testing.T) {
	t.Parallel()
	s := newSharedLicense(t)
	s.withdrawBad(t)
	first, err := s.admins.Lift(t.Context(), s.good.String(), "1.0 is good", s.admins.keys[:1])
	testkit.Check(t, err)
	s.complete(t, first.Envelope)
	s.wantIndexWithBadPackage(t, 0, bus.IndexRefused)
}

// A restore between the two signatures can lose the withdrawals that the first admin made.
func TestE2ETheSecondAdminKeepsWithdrawnWhatTheFirstDidNotName(t *testing.T) {
	t.Parallel()
	s := newSharedLicense(t)
	q := withdrawal(t, s.bad, attest.RoleAdmin, s.Admins[0])
	withdrawAndSettle(t, s.Installation, q)
	approval, err := attest.Approval{
		Kind: attest.ApprovalLift, Digests: []attest.Digest{q.Withdrawal.Digest()}, At: attest.At(time.Now()),
		Reason: "only a license (frees only " + s.license.String() + ")",
	}.Seal(s.Admins[0])
	testkit.Check(t, err)
	s.complete(t, approval)
	s.wantIndexWithBadPackage(t, 0, bus.IndexRefused)
}

func TestE2EAnAdminWhoDeclinesHasWithdrawnNothing(t *testing.T) {
	t.Parallel()
	s := newSharedLicense(t)
	s.admins.Confirm = func(context.Context, string) (bool, error) { return false, nil }
	if _, err := s.admins.withdraw(t, s.bad.String()); err == nil {
		t.Error("the command reports success")
	}
	s.AwaitState(t, s.bad, bus.StateSigned)
}
