//go:build e2e

package repositories_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// servedSuite is a repository whose indexes are signed as by index sign. Its packages have only names.
type servedSuite struct {
	*publisherFixture

	t     *testing.T
	count int // of indexes and requests, which must differ
}

func newServedSuite(t *testing.T, o harness.Options) *servedSuite {
	t.Helper()
	return &servedSuite{publisherFixture: newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, o)), t: t}
}

func sumOfPackage(name string) attest.Digest {
	return attest.SHA256([]byte(harness.PackageNamed(name).Content))
}

// decide brings a new release of some packages to a state.
func (s *servedSuite) decide(suite string, state bus.State, names ...string) attest.Digest {
	s.t.Helper()
	release, built := s.request(suite, names...)
	s.VoteAll(s.t, release, built)
	s.await(release, state)
	return release
}

// request opens a new release of some packages, and returns what its rebuilders are to vote for.
func (s *servedSuite) request(suite string, names ...string) (attest.Digest, harness.Built) {
	s.t.Helper()
	var built harness.Built
	for _, name := range names {
		a, hashed, err := attest.HashArtifact(strings.NewReader(harness.PackageNamed(name).Content), name+"_1.0_amd64.deb", "deb")
		testkit.Check(s.t, err)
		built.Artifacts = append(built.Artifacts, a)
		built.States = append(built.States, hashed)
	}
	request, err := attest.ParseRequest(s.Request(s.t, "1.0", nil).Request.Payload)
	testkit.Check(s.t, err)
	s.count++
	request.Suite = suite
	request.Source = names[0]
	request.Recipe.Parameters["executable"] = fmt.Sprint("build", s.count)
	sealed, err := request.Seal(s.Publisher)
	testkit.Check(s.t, err)
	return s.Submit(s.t, bus.SubmitRequest{Request: sealed}), built
}

func (s *servedSuite) await(release attest.Digest, state bus.State) {
	s.t.Helper()
	r, err := s.PublisherConn.Status(s.t.Context(), bus.StatusRequest{Release: release, WaitFor: state, WaitSeconds: bus.MaxWait})
	if err != nil || r.Release.State != state {
		s.t.Fatalf("the release is not %s: %+v, %v", state, r.Release, err)
	}
}

// sign has the next index signed, wants an error of this kind, and returns the index's SHA-256.
func (s *servedSuite) sign(want error, names ...string) attest.Digest {
	s.t.Helper()
	var packages []evidencetest.Package
	for _, name := range names {
		packages = append(packages, harness.PackageNamed(name))
	}
	s.count++
	index := harness.WriteIndex(s.count, packages...)
	w := harness.Workspace{Dir: filepath.Join(s.dir, "dists/stable")}
	w.Write(s.t, "Release", index.Release)
	w.Write(s.t, "main/binary-amd64/Packages", index.List)
	x, err := signindex.Read(filepath.Join(w.Dir, "Release"))
	testkit.Check(s.t, err)
	target, err := signindex.Choose(s.client, x, signindex.Name{})
	testkit.Check(s.t, err)
	s.warnings = nil
	if _, err := signindex.CheckAndSign(s.t.Context(), s.client, x, target); !errors.Is(err, want) {
		s.t.Fatalf("signing an index of %q: %v, want %v", names, err, want)
	}
	return attest.SHA256([]byte(index.Release))
}

func (s *servedSuite) pathOf(file attest.Digest) string {
	return filepath.Join(s.dir, evidencelayout.EvidencePath("stable", file))
}

func (s *servedSuite) trust() evidence.Trust {
	s.t.Helper()
	trust, err := verify.ReadTrust(filepath.Join(s.dir, evidencelayout.TrustPath("stable")))
	testkit.Check(s.t, err)
	return trust
}

// verified returns the evidence of a file, which must verify with the served trust file.
func (s *servedSuite) verified(file attest.Digest) *evidencefile.File {
	s.t.Helper()
	data, err := os.ReadFile(s.pathOf(file))
	if err != nil {
		s.t.Fatalf("%v, after the warnings %q", err, s.warnings)
	}
	f, err := evidencefile.Parse(data)
	testkit.Check(s.t, err)
	testkit.Check(s.t, f.VerifyInTime(s.trust()))
	return f
}

func (s *servedSuite) wantRelease(name string, want attest.Digest) {
	s.t.Helper()
	if got := s.verified(sumOfPackage(name)).Release.Opening.Digest(); got != want {
		s.t.Errorf("%s has the evidence of release %v, want %v", name, got, want)
	}
}

func (s *servedSuite) wantNoEvidence(name string) {
	s.t.Helper()
	if _, err := os.Stat(s.pathOf(sumOfPackage(name))); err == nil {
		s.t.Errorf("%s has evidence", name)
	}
}

// wantWarning wants the last run to have warned of this alone, or of nothing.
func (s *servedSuite) wantWarning(want string) {
	s.t.Helper()
	if len(s.warnings) != min(len(want), 1) || !strings.Contains(fmt.Sprint(s.warnings), want) {
		s.t.Errorf("warnings %q, want %q", s.warnings, want)
	}
}

func TestE2EEachRunCompletesTheEvidenceInTheRepository(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{})
	both := s.decide("stable", "signed", "aa", "bb")
	first := s.sign(nil, "aa", "late")
	s.wantRelease("aa", both)
	s.wantNoEvidence("bb")
	s.wantNoEvidence("late")
	s.wantWarning("")

	late := s.decide("stable", "signed", "late")
	s.verified(s.sign(nil, "aa", "bb", "late"))
	s.wantRelease("late", late)
	a, _ := os.Stat(s.pathOf(sumOfPackage("aa")))
	b, _ := os.Stat(s.pathOf(sumOfPackage("bb")))
	if !os.SameFile(a, b) {
		t.Error("the evidence of one release is stored twice")
	}

	again := s.decide("stable", "signed", "late")
	testkit.Check(t, os.Remove(s.pathOf(sumOfPackage("bb"))))
	s.sign(nil, "bb", "late")
	s.wantRelease("late", again)
	s.wantRelease("bb", both)
	s.wantRelease("aa", both) // for clients with older lists
	s.verified(first)
	s.wantWarning("")
}
