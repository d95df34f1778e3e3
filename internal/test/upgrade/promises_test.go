package upgrade_test

import (
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/signer/promise"
)

func TestPromisesAndVotesOfAReleasedVersionAreKept(t *testing.T) {
	t.Parallel()
	eachReleased(t, func(t *testing.T, then released) {
		dir := t.TempDir()
		then.unpack(t, "state.tar.gz", dir)
		then.wantPromises(t, filepath.Join(dir, "state/signer"))
		for i, agent := range []string{"alpha", "beta", "gamma"} {
			then.wantVotes(t, filepath.Join(dir, agent, "spool"), i)
		}
	})
}

// wantPromises checks that the signer would have each file that was signed name
// the same decision: the first one about its bytes.
func (r released) wantPromises(t *testing.T, directory string) {
	t.Helper()
	book, err := promise.Open(promise.Config{Directory: directory, Used: true, Log: slog.New(slog.DiscardHandler)})
	testkit.Check(t, err)
	defer book.Close()
	first := map[attest.Digest512]promise.Decision{}
	for _, s := range r.releases {
		if s.state != string(bus.StateSigned) {
			continue
		}
		bundle, err := evidence.Parse(r.evidence(t, s.id))
		testkit.Check(t, err)
		for _, a := range bundle.Artifacts {
			if _, signed := first[a.SHA512]; !signed {
				first[a.SHA512] = promise.Decision{Release: s.id, Statement: bundle.Decision.Envelope.Digest()}
			}
			if now, given := book.Given(bundle.Signatures[0].Certificate, a.SHA512); !given || now != first[a.SHA512] {
				t.Errorf("%s of %s: promised is %+v, was %+v", a.Name, s.source, now, first[a.SHA512])
			}
		}
	}
}

// wantVotes checks that an agent stands by what it built then, and has the
// receipts. Its votes are shown at that place in releases.txt.
func (r released) wantVotes(t *testing.T, directory string, place int) {
	t.Helper()
	spool, err := rebuilder.OpenSpool(directory)
	testkit.Check(t, err)
	defer spool.Close()
	for _, s := range r.releases {
		if !slices.Contains([]string{"agrees", "differs"}, s.votes[place]) {
			continue
		}
		if _, said, err := spool.LastWord(s.id); !said {
			t.Errorf("%s: no vote on %s %s: %v", directory, s.source, s.version, err)
		}
		if _, err := spool.Receipt(s.id); err != nil {
			t.Errorf("%s: no receipt for the vote on %s %s: %v", directory, s.source, s.version, err)
		}
	}
}
