package export_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// bootWith makes the next policy, with these certificates for Secure Boot.
func (a *admins) bootWith(fingerprints ...string) {
	p := a.world.Policy
	p.Serial, p.Previous, p.Suites = p.Serial+1, a.world.Version.Digest, slices.Clone(p.Suites)
	p.Suites[0].SecureBoot = fingerprints
	a.world.Use(a.t, a.world.Seal(a.t, p))
	a.policies = append(a.policies, a.world.Envelope)
}

func TestOtherToolsReadACertificateForSecureBoot(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{})
	_, private := evidencetest.SecureBoot(t, 0)
	c, err := signingkey.SelfSign(private, "Example Secure Boot", time.Now())
	testkit.Check(t, err)
	a.bootWith(c.Fingerprint())
	a.export(c.PEM())
	name := filepath.Join(a.dir, "secure-boot/stable")
	run(t, "openssl", "verify", "-check_ss_sig", "-CAfile", name+".pem", name+".pem")
	text := run(t, "openssl", "x509", "-inform", "DER", "-in", name+".der", "-noout", "-text")
	for _, want := range []string{"Example Secure Boot", "Code Signing", "CA:FALSE", "9999 GMT"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in:\n%s", want, text)
		}
	}
	run(t, "cert-to-efi-sig-list", "-g", "7b0d6f52-93c1-4e8a-b6d4-2f5a81c9e307", name+".pem", name+".expected")
	run(t, "cmp", name+".esl", name+".expected")
}

func TestCertificatesForSecureBootFollowThePolicies(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{Derived: true})
	old, _ := evidencetest.SecureBoot(t, 0)
	next, _ := evidencetest.SecureBoot(t, 1)
	expect := func(name string, der []byte) {
		t.Helper()
		if got := a.files()["secure-boot/"+name+".der"]; got != string(der) {
			t.Errorf("policy %d: %s is not as expected; warnings: %s", a.world.Policy.Serial, name, a.warnings)
		}
	}
	if _, err := a.tryExport(export.Options{}, next.DER()); !strings.Contains(fmt.Sprint(err), "belongs to no suite") {
		t.Errorf("a certificate that the policy lacks: got %v", err)
	}
	a.export()
	if !strings.Contains(a.warnings, old.Fingerprint()+" for Secure Boot is missing") {
		t.Errorf("warnings: %s", a.warnings)
	}
	bundle, err := a.world.Release(t, 1).Bundle(t).Encode()
	testkit.Check(t, err)
	_, err = a.tryExport(export.Options{Bundle: write(t, bundle)})
	testkit.Check(t, err)
	expect("stable", old.DER())

	a.bootWith(old.Fingerprint(), next.Fingerprint())
	a.export(next.DER())
	expect("stable", next.DER())
	expect("keys/"+old.Fingerprint(), old.DER())

	a.bootWith()
	for range 2 {
		a.export()
		expect("stable", nil)
		expect("keys/"+old.Fingerprint(), nil)
		expect("retired/"+old.Fingerprint(), old.DER())
	}
}

func TestADashboardCanSupplyOnlyTheNamedCertificateForSecureBoot(t *testing.T) {
	t.Parallel()
	named, _ := evidencetest.SecureBoot(t, 0)
	for number, accepted := range []bool{true, false} {
		a := newAdmins(t, evidencetest.Options{Derived: true})
		served, _ := evidencetest.SecureBoot(t, number)
		pinned, err := a.world.Envelope.Encode()
		testkit.Check(t, err)
		mux := http.NewServeMux()
		mux.HandleFunc("/api/v1/policies", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"policies":[%s]}`, pinned) })
		mux.HandleFunc("/certificates/"+named.Fingerprint()+".der", func(w http.ResponseWriter, _ *http.Request) { w.Write(served.DER()) })
		server := httptest.NewServer(mux)
		t.Cleanup(server.Close)
		dashboard, err := query.OpenDashboard(server.URL)
		testkit.Check(t, err)
		_, err = a.tryExport(export.Options{Dashboard: &dashboard})
		if (err == nil) != accepted || accepted && a.files()["secure-boot/stable.der"] != string(named.DER()) {
			t.Errorf("certificate %d: got %v; warnings: %s", number, err, a.warnings)
		}
	}
}
