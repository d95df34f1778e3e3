//go:build e2e

package cycle_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// unbuiltRepository is an installation whose index lists packages that nobody has rebuilt.
type unbuiltRepository struct {
	*harness.Repository

	t       *testing.T
	admins  *adminClient
	indexes int // how many were requested
}

func newUnbuiltRepository(t *testing.T, rule attest.IndexRule) *unbuiltRepository {
	t.Helper()
	certificate, device := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{certificate}, Change: func(p *policy.Policy) {
		harness.AddIndex(p, rule, certificate.Certificate)
		p.Suites[0].Indexes[0].ExemptNames = true
		p.Suites[0].Indexes[0].KeepExempted = true
	}})
	repository := &harness.Repository{Installation: h, IndexDevice: device, IndexCertificate: certificate.Certificate}
	return &unbuiltRepository{Repository: repository, t: t, admins: newAdminClient(t, h)}
}

// publish has an index signed, and returns the log entry of its decision.
func (r *unbuiltRepository) publish(packages ...evidencetest.Package) int64 {
	r.t.Helper()
	r.indexes++
	request := r.RequestIndex(r.t, harness.WriteIndex(r.indexes, packages...))
	return *r.AwaitIndex(r.t, request, bus.IndexSigned).LogIndex
}

// exempt has all admins exempt the name linux, in an approval that was signed at a time.
func (r *unbuiltRepository) exempt(at attest.Time, lasts time.Duration) {
	r.t.Helper()
	approval := r.ExemptNames(r.t, at, at.Add(lasts), "linux")
	testkit.Check(r.t, r.PublisherConn.SubmitApproval(r.t.Context(), approval))
	r.WantLogged(r.t, approval.Digest())
}

// adopt brings a policy into force, and waits until the coordinator answers again.
func (r *unbuiltRepository) adopt(e *attest.Envelope) {
	r.t.Helper()
	r.SubmitPolicy(r.t, e)
	<-r.Admitted
	r.WantLogged(r.t, e.Digest())
	r.Use(r.t, e)
	testkit.Await(r.t, "the coordinator after the restart of the bus", func() error {
		_, err := r.PublisherConn.Policies(r.t.Context(), bus.PolicyRequest{})
		return err
	})
}

// wantFiles checks which files without a decision rest on a key. Each is given as its state and its name.
func (r *unbuiltRepository) wantFiles(key string, since int64, want ...string) {
	r.t.Helper()
	items, err := r.admins.RestsOn(r.t.Context(), statement.Reliance{Keys: []string{key}, SinceEntry: since})
	testkit.Check(r.t, err)
	var got, titled []string
	for _, item := range items {
		if item.Kind == bus.ItemFile {
			got = append(got, item.State+" "+item.Title)
		}
	}
	for _, w := range want {
		titled = append(titled, w+" of index main")
	}
	slices.Sort(got)
	if diff := cmp.Diff(titled, got); diff != "" {
		r.t.Errorf("files of %s since entry %d (-want +got):\n%s\nwarnings: %q", key, since, diff, r.admins.warnings)
	}
}

// forgetFiles leaves the database as an older coordinator does, which notes no files.
func (r *unbuiltRepository) forgetFiles() {
	r.t.Helper()
	testkit.Eventually(r.t, "the note of the last index", func() bool {
		return len(testkit.Must(r.Writer.UnreadIndexes(r.t.Context()))) == 0
	})
	conn, err := pgx.Connect(r.t.Context(), r.DSN)
	testkit.Check(r.t, err)
	defer func() { testkit.Check(r.t, conn.Close(r.t.Context())) }()
	_, err = conn.Exec(r.t.Context(), `SET session_replication_role = replica; TRUNCATE reprosign.undecided_files, reprosign.read_indexes`)
	testkit.Check(r.t, err)
}

func TestE2EEachFileThatAPublishersIndexBroughtInIsListedUntilAnAdminWithdrawsIt(t *testing.T) {
	t.Parallel()
	r := newUnbuiltRepository(t, attest.IndexReport)
	old, hidden, stays := harness.PackageNamed("old"), harness.PackageNamed("hidden"), harness.PackageNamed("stays")
	r.publish(old)
	theft := r.publish(old, hidden, stays)
	after := r.publish(old, stays)

	publisher := r.Publisher.Name()
	r.wantFiles(publisher, theft, "listed file stays_1.0_amd64.deb", "unlisted file hidden_1.0_amd64.deb")
	r.wantFiles(publisher, after)
	r.wantFiles(r.Signer.Name(), 0)

	w, err := r.admins.withdraw(t, attest.SHA256([]byte(stays.Content)).String())
	testkit.Check(t, err)
	if want := []string{"file stays_1.0_amd64.deb of index main (stable), which was listed"}; !slices.Equal(w.Stopped, want) {
		t.Errorf("the withdrawal has stopped %q, want %q", w.Stopped, want)
	}
	r.wantFiles(publisher, theft, "unlisted file hidden_1.0_amd64.deb")

	// Whoever brings a removed file back answers for it too.
	harness.Settle(t, r.DSN)
	back := r.publish(old, hidden)
	r.wantFiles(publisher, back, "listed file hidden_1.0_amd64.deb")
}

func TestE2EAfterAnUpgradeEachFileThatAnEarlierIndexMayHaveBroughtInIsListed(t *testing.T) {
	t.Parallel()
	r := newUnbuiltRepository(t, attest.IndexReport)
	old := harness.PackageNamed("old")
	r.publish(old)
	r.adopt(r.Successor(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexNew }))
	r.exempt(attest.At(time.Now()), time.Hour)
	theft := r.publish(old, kernel("2"))
	r.publish(old, kernel("2"))
	r.forgetFiles()

	// Under the rule new, the thief cannot have brought in the old package.
	r.wantFiles(r.Publisher.Name(), theft, "listed file linux_2_amd64.deb")
	r.wantFiles(r.Publisher.Name(), 0, "listed file linux_2_amd64.deb", "listed file old_1.0_amd64.deb")
}

func TestE2EEachFileThatAStolenAdminKeyLetInByNameIsListed(t *testing.T) {
	t.Parallel()
	r := newUnbuiltRepository(t, attest.IndexAll)
	now := attest.At(time.Now())
	r.exempt(now-40, time.Hour)
	theft := r.publish(kernel("1"))
	r.exempt(now-30, 48*time.Hour)
	r.publish(kernel("2"))
	r.publish(kernel("3"))
	r.exempt(now-20, time.Second) // The admins end the exemption early.

	stolen := r.Admins[0].VerifierKey
	next := evidencetest.Ed25519Key(t, "next", stolen.Name())
	e := r.Successor(t, func(p *policy.Policy) {
		p.Stolen = []policy.Stolen{{Key: stolen, Since: theft}}
		p.Admins.Keys[0] = next.VerifierKey
	})
	testkit.Check(t, e.AddSignature(next))
	r.adopt(e)
	r.Admins[0] = next
	r.wantFiles(stolen.String(), theft, "listed file linux_3_amd64.deb", "unlisted file linux_2_amd64.deb")

	// What the admins let in after the declaration does not rest on the stolen key.
	r.exempt(now-10, time.Hour)
	r.publish(kernel("4"))
	r.wantFiles(stolen.String(), theft, "unlisted file linux_2_amd64.deb", "unlisted file linux_3_amd64.deb")
}
