package histories_test

import (
	"bytes"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// vendor is a server with a suite like the quick start's: its releases are tags, which give a deb and an rpm.
type vendor struct {
	*server

	formats   map[string]*packages // by index
	submitted []release            // in the order of their first submission
	lost      []release            // by a restore, and not submitted again
	clock     skippingClock        // of the commands that run in this process
	ids       map[release]attest.Digest
}

func newVendor(t *testing.T) *vendor {
	t.Helper()
	s := newServer(t, settings{format: apt, fromGit: true}, addAptAndRPM)
	rpms := newPackages(t, settings{format: dnf, fromGit: true})
	return &vendor{server: s, formats: map[string]*packages{aptIndex: s.packages, rpmIndex: rpms}, ids: map[release]attest.Digest{}}
}

// packageKey is the holder of the certificate that signs rpms.
const packageKey = "packages of " + evidencetest.Suite

func addAptAndRPM(p *policy.Policy, certify func(holder string) string) {
	suite := &p.Suites[0]
	suite.Kinds = []string{apt.kind, dnf.kind}
	suite.Backends = []string{attest.GitBackend}
	suite.RPMHeaders = true
	publishers := []string{"publisher"}
	suite.Indexes = []policy.Index{
		{Name: aptIndex, Format: apt.name, Publishers: publishers, Rule: attest.IndexAll, KeepExempted: true, Relations: true, PublishedAs: aptIndex},
		{Name: rpmIndex, Format: dnf.name, Publishers: publishers, Rule: attest.IndexAll, KeepExempted: true},
	}
	suite.Certificates = []policy.Certificate{
		{Fingerprint: certify(packageKey), Use: policy.UseArtifacts},
		{Fingerprint: certify(aptIndex), Use: policy.UseIndex, Index: aptIndex},
		{Fingerprint: certify(rpmIndex), Use: policy.UseIndex, Index: rpmIndex},
	}
	sortCertificates(suite.Certificates)
}

// build returns the paths of a release's packages. It submits the release, unless the server has it.
func (v *vendor) build(r release) (paths []string) {
	if !slices.Contains(v.submitted, r) {
		v.submitted = append(v.submitted, r)
		v.submit(r)
	}
	v.submitIfLost(r)
	for _, index := range indexesOf(r) {
		paths = append(paths, v.formats[index].store(fileOf(r))...)
	}
	return paths
}

func (v *vendor) submitIfLost(releases ...release) {
	for _, r := range releases {
		if slices.Contains(v.lost, r) {
			v.lost = filter(v.lost, func(other release) bool { return other != r })
			v.submit(r)
		}
	}
}

// submit submits r, casts all votes, waits until it is signed, and uploads its packages.
func (v *vendor) submit(r release) {
	request := v.request(r)
	request.Recipe = request.Recipe.WithDerivations(attest.DeriveRelations, attest.DeriveRPMHeader)
	id := v.Submit(v.t, bus.SubmitRequest{Request: testkit.Must(request.Seal(v.Publisher))})
	v.ids[r] = id

	var built harness.Built
	contents := map[string][]byte{}
	for _, index := range slices.Backward(indexesOf(r)) { // The name of the rpm sorts first.
		artifacts, states := v.formats[index].rebuild([]file{fileOf(r)})
		built.Artifacts = append(built.Artifacts, artifacts...)
		built.States = append(built.States, states...)
		contents[artifacts[0].Name] = v.formats[index].content(fileOf(r))
	}
	v.VoteAll(v.t, id, built)
	v.AwaitState(v.t, id, bus.StateSigned)
	v.uploadPackages(id, contents)
}

// uploadPackages uploads the packages of a release as a rebuilder does, so that a rollback can download them.
func (v *vendor) uploadPackages(id attest.Digest, contents map[string][]byte) {
	name := v.Rebuilders[0].Name()
	rebuilder := bus.ExplainClient{Conn: v.Agents[name], Rebuilder: name}
	for {
		next := testkit.Must(rebuilder.OfferArtifacts(v.t.Context(), bus.Offer{Release: id, Leaving: true}))
		if next == nil {
			return
		}
		testkit.Check(v.t, rebuilder.UploadArtifact(v.t.Context(), *next, bytes.NewReader(contents[next.Name])))
	}
}

func (v *vendor) withdrawAsPublisher(r release) {
	w := attest.Withdrawal{Role: attest.RolePublisher, By: v.Publisher.Name(), Release: v.ids[r], Reason: "test", At: attest.At(time.Now())}
	_, err := v.PublisherConn.Withdraw(v.t.Context(), bus.WithdrawRequest{Withdrawal: testkit.Must(w.Seal(v.Publisher))})
	testkit.Check(v.t, err)
}

// readLog returns the number of statements in the log, and the releases of which an admin has withdrawn anything.
func (v *vendor) readLog() (statements int, withdrawn []release) {
	ctx := v.t.Context()
	db := testkit.Must(pgx.Connect(ctx, v.DSN))
	var envelopes [][]byte
	const query = `SELECT (SELECT count(*) FROM reprosign.log_leaves), ARRAY(SELECT envelope FROM reprosign.withdrawals)`
	testkit.Check(v.t, db.QueryRow(ctx, query).Scan(&statements, &envelopes), db.Close(ctx))
	for _, data := range envelopes {
		w := testkit.Must(attest.ParseWithdrawal(testkit.Must(attest.ParseEnvelope(data)).Payload))
		for r, id := range v.ids {
			hasFile := func(index string) bool { return v.formats[index].digest(fileOf(r)) == w.File }
			if w.Role == attest.RoleAdmin && (w.Release == id || slices.ContainsFunc(indexesOf(r), hasFile)) {
				withdrawn = append(withdrawn, r)
			}
		}
	}
	return statements, withdrawn
}

// copyRepository replaces dir by a copy of what the host serves.
func (v *vendor) copyRepository(dir string) {
	testkit.Check(v.t, os.RemoveAll(dir))
	testkit.Check(v.t, os.CopyFS(dir, os.DirFS(v.path(repositoryDir))))
}
