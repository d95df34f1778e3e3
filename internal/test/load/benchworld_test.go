//go:build bench

package load_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// benchWorld returns the policy and keys for the benchmarks, and writes each party's NATS
// seed into dir.
func benchWorld(t *testing.T, dir string, format policy.IndexFormat, rebuilders int, certificate, archive *openpgp.Certificate) *evidencetest.World {
	t.Helper()
	enrol := func(role bus.Role, name string) string {
		seed, public, err := bus.GenerateNKey()
		if err != nil {
			t.Fatal(err)
		}
		if err := config.WriteSecretFile(filepath.Join(dir, string(role)+"-"+name+".seed"), append(seed, '\n')); err != nil {
			t.Fatal(err)
		}
		return public
	}
	now := attest.At(time.Now())
	return evidencetest.New(t, evidencetest.Options{Rebuilders: rebuilders, Threshold: min(rebuilders, benchThreshold), Change: func(p *policy.Policy) {
		p.Issued, p.Expires = now-3600, now+30*24*3600
		p.Suites[0].Certificates[0].Fingerprint = certificate.Fingerprint()
		index := policy.Index{Name: "main", Format: format, Rule: attest.IndexReport, Relations: format != policy.IndexRPM, Publishers: []string{"publisher"}}
		testkit.Check(t, policyedit.DeclareIndex(&p.Suites[0], index))
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: archive.Fingerprint(), Use: policy.UseIndex, Index: "main"})
		p.Publishers[0].Quota = policy.MaxQuota
		p.Suites[0].Settle = p.Suites[0].Deadline / 2 // wait for every rebuilder, so that the last vote decides
		p.Coordinators[0].NATS = enrol(bus.RoleCoordinator, p.Coordinators[0].Key.Name())
		p.Signers[0].NATS = enrol(bus.RoleSigner, p.Signers[0].Key.Name())
		p.Publishers[0].NATS = enrol(bus.RolePublisher, p.Publishers[0].Key.Name())
		for i := range p.Rebuilders {
			r := &p.Rebuilders[i]
			r.ValidFrom, r.ValidUntil = now-3600, now+30*24*3600
			r.NATS = enrol(bus.RoleRebuilder, r.Key.Name())
		}
	}})
}

// benchCertificate certifies a key that the soft HSM of the measurements holds.
func benchCertificate(t *testing.T, dir, holder string) *openpgp.Certificate {
	t.Helper()
	now := attest.At(time.Now())
	certificate, err := openpgp.Certify(openpgp.NewCertificate{
		UserID: holder + " <" + holder + "@example.org>", Created: (now - 3600).Time(), Lifetime: 1000 * time.Hour,
	}, evidencetest.Ed25519("openpgp "+holder))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, holder+".pgp"), certificate.Binary(), 0o600); err != nil {
		t.Fatal(err)
	}
	return certificate
}

const (
	benchOperator   = "operator"
	benchArchive    = "archive" // whose key signs the index
	benchPassphrase = "a passphrase of the soft HSM"
)

// benchHSM serves a soft HSM with both keys over TLS.
func benchHSM(ctx context.Context, t *testing.T, dir string) {
	device, err := nethsmtest.Provisioned(nethsmtest.Setup{
		Users: []nethsmtest.User{{ID: benchOperator, Role: "Operator", Passphrase: benchPassphrase}},
		Keys: []nethsmtest.Key{
			{ID: evidencetest.Suite, Private: evidencetest.Ed25519("openpgp " + evidencetest.Suite)},
			{ID: benchArchive, Private: evidencetest.Ed25519("openpgp " + benchArchive)},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	url, pin := nethsmtest.Start(t, device)
	benchReady(t, dir, "hsm", url+"\n"+pin)
	<-ctx.Done()
}

// benchDevice opens the keys in the soft HSM as the signer's command does.
func benchDevice(ctx context.Context, t *testing.T, dir string) (certificates []signer.Certificate) {
	read := func(name string) string {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	url, pin, _ := strings.Cut(read("hsm.ready"), "\n")
	trust, err := nethsm.ParseTrust("sha256:" + pin)
	if err != nil {
		t.Fatal(err)
	}
	device, err := nethsm.Open(nethsm.Config{
		URL: url, Trust: trust, User: benchOperator, Workers: 2,
		Passphrase: func() (string, error) { return benchPassphrase, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = device.Close() })
	for _, holder := range []string{evidencetest.Suite, benchArchive} {
		k, err := device.Open(ctx, holder)
		if err != nil {
			t.Fatal(err)
		}
		certificate, err := openpgp.ParseCertificate([]byte(read(holder + ".pgp")))
		if err != nil {
			t.Fatal(err)
		}
		certificates = append(certificates, signer.Certificate{Certificate: certificate, Key: k})
	}
	return certificates
}
