//go:build long

package repositories_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

func TestLongEveryToolServesEvidenceBelowTheBaseURL(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildCommand(t, programs)
	indexes := map[policy.IndexFormat]string{policy.IndexApt: "www/dists/stable/Release", policy.IndexPacman: "www/main.db"}
	for _, tool := range repoTools {
		t.Run(tool.name, func(t *testing.T) {
			l := newRepoFixture(t, tool, programs)
			l.random = rand.New(rand.NewPCG(1, 1))
			f := &packageFile{name: "hello"}
			l.pack(f)
			l.rebuild(f)
			l.Run(t, 0, append([]string{"env"}, tool.command(l, edit{add: f})...)...)
			s := servedSuite{publisherFixture: &publisherFixture{dir: l.in("www")}, t: t}
			s.verified(attest.SHA256(l.read(f.path)))
			s.verified(attest.SHA256(l.read(indexes[tool.format])))
		})
	}
}

func TestLongAnIndexWaitsForTheEvidenceOfItsPackages(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{})
	s.Device.Fail(key.ErrUnavailable)
	release := s.decide("stable", "logged", "aa")
	s.onWait = func(reason string) {
		if _, err := os.Stat(filepath.Join(s.dir, "dists/stable/InRelease")); err == nil {
			t.Errorf("clients see the index while %s", reason)
		}
	}
	s.sign(nil, "aa")
	s.wantNoEvidence("aa")
	s.wantWarning("not signed yet")

	s.Device.Recover()
	s.await(release, "signed")
	other := testkit.Must(durable.TryLock(filepath.Join(s.dir, evidencelayout.Directory("stable")), durable.Directory))
	waited := errors.New("the run did not wait for the other hook")
	s.onWait = func(reason string) {
		if strings.Contains(reason, "another process") {
			waited = other.Close()
		}
	}
	s.sign(nil, "aa")
	testkit.Check(t, waited)
	s.wantRelease("aa", release)
}

func TestLongEvidenceOfAnotherSuiteIsServedOnlyUnderAlso(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{})
	s.nextPolicy(func(p *policy.Policy) {
		other := p.Suites[0]
		other.Name = "testing"
		other.Indexes = nil
		i := slices.IndexFunc(other.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseArtifacts })
		other.Certificates = other.Certificates[i : i+1]
		other.Certificates[0].Shared = true // in both suites
		p.Suites = append(p.Suites, other)
		p.Publishers[0].Suites = append(p.Publishers[0].Suites, other.Name)
	})
	own := s.decide("stable", "signed", "aa")
	other := s.decide("testing", "signed", "aa", "bb")
	s.sign(nil, "aa", "bb")
	s.wantNoEvidence("bb")
	s.nextPolicy(func(p *policy.Policy) { p.Suites[0].Indexes[0].Also = []string{"testing"} })
	s.sign(nil, "aa", "bb")
	s.wantRelease("aa", own)
	s.wantRelease("bb", other)
}

// invalidLookups refuses as invalid every request for the files that have changed.
type invalidLookups struct{ coordinator.Store }

func (invalidLookups) ChangedFiles(context.Context, []string, int64) (bus.Changes, error) {
	return bus.Changes{}, bus.Errorf(bus.KindInvalid, "unknown member")
}

func TestLongPublishFailsIfItCannotLookUpTheEvidence(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{Store: func(s coordinator.Store) coordinator.Store { return invalidLookups{s} }})
	_, err := publishOne(t.Context(), s.client, publish.Change{Dir: s.dir, Add: []string{buildDeb(t, "hello", "1")}})
	if bus.KindOf(err) != bus.KindInvalid {
		t.Errorf("got %v, want the refusal", err)
	}
}
