//go:build e2e

package cycle_test

import (
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// logLost has a coordinator log lost items, as it does after a restore.
func (s *sharedLicense) logLost(t *testing.T, lost attest.Lost) {
	t.Helper()
	c, _, _ := s.NewCoordinator(t)
	testkit.Check(t, c.LogLost(t.Context(), lost))
}

// loseWithdrawalOfBad logs the withdrawal of the bad release as lost. The file also has more lost
// names than fit into one answer of the coordinator.
func (s *sharedLicense) loseWithdrawalOfBad(t *testing.T) attest.LostWithdrawal {
	t.Helper()
	bad, err := s.Reader.View(t.Context(), s.bad)
	testkit.Check(t, err)
	w := attest.LostWithdrawal{
		Statement: attest.SHA256([]byte("lost")), Role: attest.RoleAdmin, By: "alice", Request: bad.Request, Files: []attest.Digest{s.license, s.backdoor},
	}
	lost := attest.Lost{Withdrawals: []attest.LostWithdrawal{w}}
	for i := range 9 {
		lost.Names = append(lost.Names, attest.LostName{Suite: bad.Suite, Name: fmt.Sprint("LICENSE-", i), SHA256: s.license})
	}
	s.logLost(t, lost)

	about, err := s.PublisherConn.LostAbout(t.Context(), s.license)
	testkit.Check(t, err)
	if about.Len() != lost.Len() {
		t.Errorf("the coordinator tells of %d lost items, want %d", about.Len(), lost.Len())
	}
	return w
}

func (s *sharedLicense) wantState(t *testing.T, release attest.Digest, want bus.State) {
	t.Helper()
	reply, err := s.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release})
	testkit.Check(t, err)
	if got := reply.Release.State; got != want {
		t.Errorf("version %s is %s, want %s", reply.Release.Version, got, want)
	}
}

func TestE2ELiftingAFileOfALostWithdrawalLeavesTheBadFileWithdrawn(t *testing.T) {
	t.Parallel()
	s := newSharedLicense(t)
	s.loseWithdrawalOfBad(t)
	s.wantState(t, s.bad, bus.StateWithdrawn)
	s.wantState(t, s.good, bus.StateWithdrawn)
	effect := []string{
		"this frees: LICENSE, SHA-256 " + s.license.String(),
		"stays withdrawn: hello_2.0_amd64.deb, SHA-256 " + s.backdoor.String(),
		"this affects: hello 1.0 amd64 (stable), release " + s.good.Short() + ", which has LICENSE",
	}

	approval, err := s.admins.Lift(t.Context(), s.license.String(), "only a license", s.admins.keys[:1])
	testkit.Check(t, err)
	s.wantShown(t, effect...)
	s.complete(t, approval.Envelope)
	s.wantShown(t, effect...)

	s.wantState(t, s.good, bus.StateSigned)
	s.wantState(t, s.bad, bus.StateWithdrawn)
	s.release(t, "3.0")
	s.wantIndexWithBadPackage(t, 1, bus.IndexRefused)
}

func TestE2ELiftingTheReleaseOrTheIDOfALostWithdrawalFreesAllItsFiles(t *testing.T) {
	t.Parallel()
	for _, named := range []string{"release", "ID"} {
		t.Run(named, func(t *testing.T) {
			t.Parallel()
			s := newSharedLicense(t)
			lost := s.loseWithdrawalOfBad(t)
			target := map[string]attest.Digest{"release": s.bad, "ID": lost.ID()}[named]

			approval, err := s.admins.Lift(t.Context(), target.String(), "a false alarm", s.admins.keys[:1])
			testkit.Check(t, err)
			s.wantShown(t, "this frees: LICENSE, SHA-256 "+s.license.String(), "this frees: hello_2.0_amd64.deb, SHA-256 "+s.backdoor.String())
			s.complete(t, approval.Envelope)
			s.wantIndexWithBadPackage(t, 1, bus.IndexSigned)
		})
	}
}

// The first lift ends the lost withdrawal, and gives the package and its derived value withdrawals of their own.
func TestE2EALaterLiftFreesAFileOfALostWithdrawalWithItsDerivedValue(t *testing.T) {
	t.Parallel()
	for _, named := range []string{"file", "ID"} {
		t.Run(named, func(t *testing.T) {
			t.Parallel()
			s := newSharedLicense(t)
			admin := s.Admins[0]
			signed := testkit.Must(attest.Withdrawal{Role: attest.RoleAdmin, By: admin.Name(), Release: attest.Digest{1}, Reason: "bad", At: 1}.Seal(admin))
			w := attest.LostWithdrawal{Statement: signed.Digest(), Role: attest.RoleAdmin, By: admin.Name(), Request: attest.Digest{2}, Signed: signed}
			var names []attest.LostName
			for _, name := range []string{"lost.tar.gz", "lost.deb", "lost.deb/relations"} {
				sha256 := attest.SHA256([]byte(name))
				w.Files = append(w.Files, sha256)
				names = append(names, attest.LostName{Suite: "stable", Source: "lost", Version: "1", Name: name, SHA256: sha256})
			}
			tarball, deb, relations := w.Files[0], w.Files[1], w.Files[2]
			s.logLost(t, attest.Lost{Names: names, Withdrawals: []attest.LostWithdrawal{w}})
			lift := func(target attest.Digest) {
				approval, err := s.admins.Lift(t.Context(), target.String(), "a false alarm", s.admins.keys[:1])
				testkit.Check(t, err)
				s.complete(t, approval.Envelope)
			}

			lift(tarball)
			s.wantShown(t, "stays withdrawn: lost.deb, SHA-256 "+deb.String())
			lift(map[string]attest.Digest{"file": deb, "ID": w.ID()}[named])

			for _, freed := range []attest.Digest{deb, relations} {
				if found := testkit.Must(s.PublisherConn.Withdrawable(t.Context(), freed)); len(found.Withdrawals) > 0 {
					t.Errorf("%v is still withdrawn", freed)
				}
			}
		})
	}
}
