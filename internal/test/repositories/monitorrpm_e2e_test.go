//go:build e2e

package repositories_test

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/signer"
)

// wantContentMonitor has a new monitor read the log and all rpms in www. It must verify every signature, and
// raise no alarm about the index.
func (v *mixedVendor) wantContentMonitor() {
	t := v.t
	t.Helper()
	harness.Settle(t, v.DSN)
	index := monitor.Repository{
		Suite: "stable", Index: "rpm", File: "repomd.xml",
		Source: testkit.Must(monitor.Open(v.in("www/repodata"))), Root: testkit.Must(monitor.Open(v.in("www"))),
	}
	log := monitor.Watched{Source: testkit.Must(monitor.Open(v.StartDashboard(t).URL)), Trust: evidence.Trust{Policy: v.Pinned}, Repositories: []monitor.Repository{index}}
	var logged bytes.Buffer
	m := testkit.Must(monitor.New(monitor.Config{
		Dir: t.TempDir(), Logs: []monitor.Watched{log}, Patience: monitor.Patience{Expiry: time.Second}, Logger: slog.New(slog.NewTextHandler(&logged, nil)),
	}))
	pass, err := m.Once(t.Context())
	testkit.Check(t, err, m.Close())
	if slices.ContainsFunc(pass.Raised, func(a monitor.Alarm) bool { return a.Kind == monitor.IndexDiffers }) {
		t.Errorf("the monitor has raised %v", pass.Raised)
	}
	for _, gap := range []string{"not verified", "not compared"} {
		if strings.Contains(logged.String(), gap) {
			t.Errorf("the monitor has skipped a check:\n%s", &logged)
		}
	}
}

func TestE2EAMonitorAcceptsTheRPMsOfAnHonestRotationAndRevocation(t *testing.T) {
	t.Parallel()
	device := &harness.Device{Private: evidencetest.Ed25519("next key for packages")}
	next := testkit.Must(openpgp.Certify(openpgp.NewCertificate{UserID: "next", Created: keysCreated}, device.Private))
	v := newMixedVendor(t, attest.IndexReport, signer.Certificate{Certificate: next, Key: device})
	v.release("1.0")
	v.writeOldRPM("old", "legacy", "1")
	v.shell(failure.OK, "reprosign publish www --keep all 1.0/*.rpm old/*.rpm")

	newPublisherFixture(t, v.Repository).changePolicy(t, func(s *policy.Suite) {
		s.Certificates = slices.Clone(s.Certificates)
		i := slices.IndexFunc(s.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseArtifacts })
		s.Certificates[i].Fingerprint = next.Fingerprint()
	})
	v.release("1.1")
	v.shell(failure.OK, "reprosign publish www 1.1/*.rpm")
	v.wantContentMonitor()

	revocation := bus.Revocation{Certificate: v.Certificate.Binary(), Signature: evidencetest.Revoke(t, v.Certificate, v.Device.Private)}
	testkit.Check(t, v.Connect(t, bus.Identity{Role: bus.RoleSigner, Name: v.Signer.Name()}).LogRevocation(t.Context(), revocation))
	v.wantContentMonitor()

	again := harness.PackageRelease{Source: "hello", Version: "1.0-1", Files: testkit.Must(filepath.Glob(v.in("1.0/*.rpm")))}
	v.AwaitState(t, v.RebuildPackages(t, again), bus.StateSigned)
	v.shell(failure.OK, "reprosign publish www 1.0/*.rpm")
	v.wantContentMonitor()
}

// writeOldRPM writes a package that another program has signed into dir.
func (v *mixedVendor) writeOldRPM(dir, name, version string) {
	v.t.Helper()
	p := rpmtest.Package{Name: name, Version: version}
	v.Write(v.t, dir+"/"+p.FileName(), string(repotest.SignAsOther(v.t, rpmtest.Pack(p))))
}
