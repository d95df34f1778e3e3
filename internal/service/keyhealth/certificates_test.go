package keyhealth_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
)

const day = 24 * time.Hour

var now = time.Date(2040, 1, 1, 12, 0, 0, 0, time.UTC)

func certificate(t *testing.T, name string, left time.Duration) keyhealth.Held {
	t.Helper()
	c, err := openpgp.Certify(openpgp.NewCertificate{UserID: name, Created: now.Add(-400 * day), Lifetime: 400*day + left}, evidencetest.Ed25519(name))
	if err != nil {
		t.Fatal(err)
	}
	return keyhealth.Held{Certificate: c, File: "/etc/reprosign/certificates/" + name + ".asc"}
}

func TestCertificatesStopTheInstallationOnlyIfNoSuiteCanSign(t *testing.T) {
	t.Parallel()
	good, soon, expired, revoked, missing := certificate(t, "good", 91*day), certificate(t, "soon", 89*day), certificate(t, "expired", 0), certificate(t, "revoked", 91*day), certificate(t, "missing", 91*day)
	revoked.Revoked = true
	files := func(h keyhealth.Held) policy.Certificate {
		return policy.Certificate{Fingerprint: h.Fingerprint(), Use: policy.UseArtifacts}
	}
	index := func(h keyhealth.Held) policy.Certificate {
		return policy.Certificate{Fingerprint: h.Fingerprint(), Use: policy.UseIndex, Index: "apt"}
	}
	approved := func(h keyhealth.Held) policy.Certificate {
		return policy.Certificate{Fingerprint: h.Fingerprint(), Use: policy.UseApproved}
	}
	for name, test := range map[string]struct {
		suites [][]policy.Certificate
		want   health.Level
	}{
		"valid":                        {[][]policy.Certificate{{files(good)}}, health.OK},
		"ends soon":                    {[][]policy.Certificate{{files(soon)}}, health.Warning},
		"expired":                      {[][]policy.Certificate{{files(expired)}}, health.Stopped},
		"revoked":                      {[][]policy.Certificate{{files(revoked)}}, health.Stopped},
		"missing":                      {[][]policy.Certificate{{files(good), files(missing)}}, health.Stopped},
		"another suite signs":          {[][]policy.Certificate{{files(missing)}, {files(good)}}, health.Problem},
		"another suite signs nothing":  {[][]policy.Certificate{{files(missing)}, {}}, health.Stopped},
		"index without a certificate":  {[][]policy.Certificate{{files(good), index(expired)}}, health.Stopped},
		"second of an index is valid":  {[][]policy.Certificate{{index(expired), index(good)}}, health.Problem},
		"second of an index is absent": {[][]policy.Certificate{{index(good), index(missing)}}, health.Problem},
		"only approvals cannot sign":   {[][]policy.Certificate{{files(good), approved(expired)}}, health.Problem},
		"only approvals can sign":      {[][]policy.Certificate{{files(expired)}, {approved(good)}}, health.Stopped},
		"first of an index is absent":  {[][]policy.Certificate{{index(missing), index(good)}}, health.Stopped},
	} {
		var p policy.Policy
		for i, certificates := range test.suites {
			p.Suites = append(p.Suites, policy.Suite{Name: string(rune('a' + i)), Certificates: certificates})
		}
		if found := keyhealth.OfCertificates(&p, []keyhealth.Held{good, soon, expired, revoked}, now); health.Worst(found) != test.want {
			t.Errorf("%s: %+v, want %s", name, found, test.want)
		}
	}
}

func TestTheWarningOfACertificateNamesTheCommandAndNoPath(t *testing.T) {
	t.Parallel()
	soon := certificate(t, "stable", 31*day)
	p := &policy.Policy{Suites: []policy.Suite{{Name: "stable", Certificates: []policy.Certificate{{Fingerprint: soon.Fingerprint(), Use: policy.UseArtifacts}}}}}
	f := health.WithoutDetails(keyhealth.OfCertificates(p, []keyhealth.Held{soon}, now))[0]
	if !strings.Contains(f.Advice, "`reprosign-signer key extend stable.asc --until 2042-02-01`") || strings.Contains(f.Summary()+f.Advice, "/etc") {
		t.Errorf("got %+v", f)
	}
}

func TestAKeyThatCannotSignIsReportedWithTheDevicesReason(t *testing.T) {
	t.Parallel()
	faulty := certificate(t, "stable", 91*day)
	faulty.KeyFault = errors.New("version 1 is retired")
	next := certificate(t, "next", 91*day)
	p := &policy.Policy{Suites: []policy.Suite{{Name: "stable", Certificates: []policy.Certificate{
		{Fingerprint: faulty.Fingerprint(), Use: policy.UseIndex, Index: "apt"},
		{Fingerprint: next.Fingerprint(), Use: policy.UseIndex, Index: "apt"},
	}}}}
	found := keyhealth.OfCertificates(p, []keyhealth.Held{faulty, next}, now)
	i := slices.IndexFunc(found, func(f health.Finding) bool { return f.Level == health.Stopped })
	if i < 0 {
		t.Fatalf("nothing is stopped: %+v", found)
	}
	if found[i].Detail != "version 1 is retired" {
		t.Errorf("the detail is %q", found[i].Detail)
	}
}

func TestTheDefaultExpiryOfARepositorysKeyIsAWarningAtOnce(t *testing.T) {
	t.Parallel()
	byDefault, chosen := certificate(t, "key", 330*day), certificate(t, "key", 331*day)
	for name, c := range map[string]struct {
		held   keyhealth.Held
		format policy.IndexFormat
		use    policy.Use
		want   health.Level
	}{
		"an index for apt":    {byDefault, policy.IndexApt, policy.UseIndex, health.Warning},
		"packages for pacman": {byDefault, policy.IndexPacman, policy.UseArtifacts, health.Warning},
		"packages for apt":    {byDefault, policy.IndexApt, policy.UseArtifacts, health.OK},
		"a chosen date":       {chosen, policy.IndexApt, policy.UseIndex, health.OK},
	} {
		f := findingAbout(c.held, &policy.Policy{Suites: []policy.Suite{{
			Name: "stable", Indexes: []policy.Index{{Name: "main", Format: c.format}},
			Certificates: []policy.Certificate{{Fingerprint: c.held.Fingerprint(), Use: c.use, Index: "main"}},
		}}})
		if f.Level != c.want {
			t.Errorf("%s: got %+v, want %s", name, f, c.want)
		}
		if c.want == health.Warning && !strings.Contains(f.Advice, "`reprosign-signer key extend key.asc --until never`") {
			t.Errorf("%s: the advice is %q", name, f.Advice)
		}
	}
}
