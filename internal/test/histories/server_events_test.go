package histories_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/backup"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func (s *server) decide(files []file) {
	request := testkit.Must(s.request(files[0].release()).Seal(s.Publisher))
	id := s.Submit(s.t, bus.SubmitRequest{Request: request})
	artifacts, states := s.rebuild(files)
	s.VoteAll(s.t, id, harness.Built{Artifacts: artifacts, States: states})
	s.AwaitState(s.t, id, bus.StateSigned)
}

func (s *server) changePolicy(change func(*policy.Policy)) {
	next := s.Successor(s.t, change)
	s.SubmitPolicy(s.t, next)
	s.usePolicy(next)
	s.settle()
}

func (s *server) replaceAdmin() {
	key := s.writeKey(secondAdmin, "admin", fmt.Sprint("successor-", len(s.policies)))
	s.Admins = append(s.Admins, key) // The old and the new admins sign the change.
	s.changePolicy(func(p *policy.Policy) { p.Admins.Keys[1] = key.VerifierKey })
	s.Admins = slices.Delete(s.Admins, 1, 2)
}

func (s *server) replacePublisher() {
	s.Publisher = s.writeKey(publisherKey, fmt.Sprint("successor-", len(s.policies)), s.Publisher.Name())
	s.changePolicy(func(p *policy.Policy) { p.Publishers[0].Key = s.Publisher.VerifierKey })
}

// replaceCertificate has the signer use a new OpenPGP key in place of that of holder.
func (s *server) replaceCertificate(holder string) {
	old := s.certificates[holder].Certificate.Fingerprint()
	fingerprint := s.certify(holder)
	s.changePolicy(func(p *policy.Policy) {
		certificates := p.Suites[0].Certificates
		certificates[slices.IndexFunc(certificates, func(c policy.Certificate) bool { return c.Fingerprint == old })].Fingerprint = fingerprint
		sortCertificates(certificates)
	})
	s.stop()
	s.start()
}

func sortCertificates(certificates []policy.Certificate) {
	slices.SortFunc(certificates, func(a, b policy.Certificate) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
}

// addPartner adds a rebuilder of another operator, whose vote each later release needs.
func (s *server) addPartner() {
	name := s.partner.Key.Name()
	s.changePolicy(func(p *policy.Policy) {
		p.Rebuilders = append(p.Rebuilders, s.partner)
		p.Suites[0].Rebuilders = append(p.Suites[0].Rebuilders, name)
		p.Suites[0].Threshold++
	})
	s.Rebuilders = append(s.Rebuilders, s.partnerKey())
	s.Agents[name] = s.Connect(s.t, bus.Identity{Role: bus.RoleRebuilder, Name: name})
}

func (s *server) declareTheft() {
	s.Rebuilders[0] = evidencetest.Ed25519Key(s.t, "successor", s.Rebuilders[0].Name())
	s.changePolicy(func(p *policy.Policy) {
		p.Stolen = []policy.Stolen{{Key: p.Rebuilders[0].Key}}
		p.Rebuilders[0].Key = s.Rebuilders[0].VerifierKey
	})
}

// backUp takes a snapshot of the database, which PostgreSQL copies only while nobody uses it.
func (s *server) backUp() {
	s.settle()
	s.stop()
	s.asDatabaseAdmin("CREATE DATABASE %[1]s_backup TEMPLATE %[1]s")
	s.start()
}

// restore goes back to the snapshot, and does what reprosign restore --in-place does.
func (s *server) restore() {
	s.settle()
	s.stop()
	s.asDatabaseAdmin("DROP DATABASE %[1]s WITH (FORCE)")
	s.asDatabaseAdmin("ALTER DATABASE %[1]s_backup RENAME TO %[1]s")

	s.Dir = s.t.TempDir()
	machine := harness.Workspace{Dir: s.Dir}
	testkit.Check(s.t, os.Mkdir(filepath.Join(s.Dir, "private"), 0o700))
	machine.Write(s.t, "policy.json", string(testkit.Must(os.ReadFile(s.path(trustFile)))))
	machine.Write(s.t, "coordinator.toml", fmt.Sprintf("policy = %q\n\n[database]\ndsn = %q\n", filepath.Join(s.Dir, "policy.json"), s.DSN))
	ignore := func(string, ...any) {}
	restored, err := backup.RestoreInPlace(s.t.Context(), backup.RestoreOptions{
		Dir: s.Dir, Note: ignore, Hint: ignore, Warn: s.t.Logf,
		Keys:     []string{s.path(firstAdmin), s.path(secondAdmin)},
		Trust:    []string{s.path(trustFile)},
		Evidence: []string{s.path(repositoryDir)},
	})
	testkit.Check(s.t, err)

	pinned := testkit.Must(setup.ReadExisting(setup.Place{Dir: s.Dir})).Pinned
	s.usePolicy(testkit.Must(config.LoadPolicy(pinned)).Newest().Envelope)
	s.Log.Key = testkit.Must(config.LoadKey(filepath.Join(s.Dir, "private/coordinator/log.pem"), restored.Next.Log.Origin))
	s.start()
}

// asDatabaseAdmin runs a statement, in which %[1]s is the coordinator's database.
func (s *server) asDatabaseAdmin(statement string) {
	cluster := testkit.Must(pgx.ParseConfig(s.DSN))
	statement = fmt.Sprintf(statement, cluster.Database)
	cluster.Database = "postgres"
	conn := testkit.Must(pgx.ConnectConfig(s.t.Context(), cluster))
	_, err := conn.Exec(s.t.Context(), statement)
	testkit.Check(s.t, err, conn.Close(s.t.Context()))
}
