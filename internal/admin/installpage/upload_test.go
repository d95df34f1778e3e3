package installpage_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/installpage"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// vendor has an export, and a host that is a directory.
type vendor struct {
	t         *testing.T
	world     *evidencetest.World
	dir, host string
}

func (v vendor) write(dir, name string, data []byte) {
	testkit.Check(v.t, export.Write(dir, []export.File{{Name: name, Data: data}}, true))
}

// publish gives the host the evidence of the newest policy.
func (v vendor) publish() {
	v.write(v.host, evidencelayout.TrustPath("stable"), testkit.Must(evidence.Trust{Policy: v.world.Envelope}.Encode()))
}

func (v vendor) changeSuite(change func(*policy.Suite)) {
	p := v.world.Policy
	p.Serial++
	p.Previous = v.world.Version.Digest
	p.Suites = slices.Clone(p.Suites)
	p.Suites[0].Certificates = slices.Clone(p.Suites[0].Certificates)
	change(&p.Suites[0])
	v.world.Use(v.t, v.world.Seal(v.t, p))
}

// upload exports with a certificate, and uploads the page.
func (v vendor) upload(certificate []byte, force bool) (installpage.Result, error) {
	o := export.Options{Dir: v.dir, Installation: v.t.TempDir(), URLs: []string{"https://pkg.example.org"}, Warn: v.t.Logf}
	v.write(o.Installation, "certificates/files.asc", v.world.Certificate.Armor())
	v.write(o.Installation, "certificates/index.asc", certificate)
	_, err := export.Trust(v.t.Context(), evidence.Trust{Policy: v.world.Envelope}, o)
	testkit.Check(v.t, err)
	return installpage.Upload(v.t.Context(), testkit.Must(export.ReadPage(v.dir)), testkit.Must(remote.Parse(":local:"+v.host)), force)
}

func (v vendor) servedPolicy() uint64 {
	trust := testkit.Must(evidence.ParseTrust(testkit.Must(os.ReadFile(filepath.Join(v.host, "install/trust.json")))))
	newest, _, err := trust.Pinned()
	testkit.Check(v.t, err)
	return newest.Serial
}

func TestAPageThatLocksNewUsersOutIsUploadedOnlyWithARevocation(t *testing.T) {
	t.Parallel()
	old, next := evidencetest.Certify(t, evidencetest.IndexName), evidencetest.Certify(t, "Next")
	revocation := evidencetest.Revoke(t, old, evidencetest.Ed25519("openpgp "+evidencetest.IndexName))
	revoked := testkit.Must(openpgp.ParsePublished(append(old.Binary(), revocation...)))
	raiseThreshold := func(s *policy.Suite) { s.Threshold++ }
	replaceKey := func(s *policy.Suite) {
		i := slices.IndexFunc(s.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseIndex })
		s.Certificates[i].Fingerprint = next.Fingerprint()
	}
	for name, c := range map[string]struct {
		change             func(*policy.Suite)
		isPublished, force bool
		certificate        []byte
	}{
		"a higher threshold, then a publication": {change: raiseThreshold, isPublished: true, certificate: old.Armor()},
		"a higher threshold, then force":         {change: raiseThreshold, force: true, certificate: old.Armor()},
		"another key, then a revocation":         {change: replaceKey, certificate: revoked.Armor()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := vendor{t, evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt}), t.TempDir(), t.TempDir()}
			v.publish()
			testkit.Must(v.upload(old.Armor(), false))

			v.changeSuite(c.change)
			_, err := v.upload(next.Armor(), false)
			if _, isRefused := errors.AsType[*installpage.UnpublishedError](err); !isRefused {
				t.Fatalf("got %v, want a refusal", err)
			}
			if got := v.servedPolicy(); got != 1 {
				t.Fatalf("after the refusal, the host has the page of policy %d", got)
			}

			if c.isPublished {
				v.publish()
			}
			result, err := v.upload(c.certificate, c.force)
			testkit.Check(t, err)
			if got := v.servedPolicy(); got != 2 {
				t.Errorf("the host has the page of policy %d, want 2", got)
			}
			if isReported := len(result.Unpublished) > 0; isReported == c.isPublished {
				t.Errorf("the unpublished suites are %q", result.Unpublished)
			}
		})
	}
}
