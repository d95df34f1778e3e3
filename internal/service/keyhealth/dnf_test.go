package keyhealth_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// withRPMIndex returns a policy whose suite stable has an index for apt and an index for rpm. The index for
// rpm also lists the packages of the suite extras, but not the packages of the suite other.
func withRPMIndex() *policy.Policy {
	indexes := []policy.Index{{Name: "apt", Format: policy.IndexApt}, {Name: "rpm", Format: policy.IndexRPM, Also: []string{"extras"}}}
	return &policy.Policy{Suites: []policy.Suite{{Name: "stable", Indexes: indexes}, {Name: "extras"}, {Name: "other"}}}
}

func findingAbout(h keyhealth.Held, p *policy.Policy, others ...keyhealth.Held) health.Finding {
	found := keyhealth.OfCertificates(p, append(others, h), now)
	return found[slices.IndexFunc(found, func(f health.Finding) bool { return f.Name == h.Fingerprint() })]
}

func TestOnlyAKeyThatDnfUsesIsRotatedInsteadOfExtended(t *testing.T) {
	t.Parallel()
	held := certificate(t, "old", 30*day)
	const extend = "key extend"
	for name, c := range map[string]struct {
		suite int
		use   policy.Use
		index string
		want  string
	}{
		"the index for rpm":            {0, policy.UseIndex, "rpm", "add-key stable.rpm-2040-01 --key-type rsa4096 --user-id old`"},
		"its packages":                 {0, policy.UseArtifacts, "", "add-key stable-2040-01 "},
		"packages that it also lists":  {1, policy.UseArtifacts, "", "add-key extras-2040-01 "},
		"the index for apt":            {0, policy.UseIndex, "apt", extend},
		"approvals":                    {0, policy.UseApproved, "", extend},
		"the files of a further suite": {2, policy.UseArtifacts, "", extend},
	} {
		p := withRPMIndex()
		p.Suites[c.suite].Certificates = []policy.Certificate{{Fingerprint: held.Fingerprint(), Use: c.use, Index: c.index}}
		advice := findingAbout(held, p).Advice
		if !strings.Contains(advice, c.want) {
			t.Errorf("for %s the advice is %q, want %q", name, advice, c.want)
		}
		if c.want != extend && strings.Contains(advice, extend) {
			t.Errorf("for %s the advice is to extend the key: %s", name, advice)
		}
	}
}

func TestTheRotationOfAKeyForDnfBeginsAYearAheadAndEndsThreeMonthsAhead(t *testing.T) {
	t.Parallel()
	lasting := openpgp.NewCertificate{UserID: "next", Created: now.Add(-day)}
	next := keyhealth.Held{Certificate: testkit.Must(openpgp.Certify(lasting, evidencetest.Ed25519("next")))}
	revokedNext := next
	revokedNext.Revoked = true
	const (
		add    = "--add-certificate FILE --beside OLD --key KEY`"
		remove = "policy edit --remove-certificate OLD --key KEY`"
		swap   = "--add-certificate FILE --beside OLD --remove-certificate OLD --key KEY`"
	)
	for name, c := range map[string]struct {
		left   time.Duration
		others []keyhealth.Held
		want   string // empty if no step is due
	}{
		"more than a year left":       {366 * day, nil, ""},
		"a year left":                 {365 * day, nil, add},
		"customers get the next key":  {91 * day, []keyhealth.Held{next}, ""},
		"customers have the next key": {90 * day, []keyhealth.Held{next}, remove},
		"the next key is revoked":     {90 * day, []keyhealth.Held{revokedNext}, add},
		"the other key ends earlier":  {90 * day, []keyhealth.Held{certificate(t, "earlier", 80*day)}, add},
		"expired":                     {0, nil, swap},
		"expired beside the next key": {0, []keyhealth.Held{next}, remove},
	} {
		old := certificate(t, "old", c.left)
		p := withRPMIndex()
		for _, h := range append([]keyhealth.Held{old}, c.others...) {
			entry := policy.Certificate{Fingerprint: h.Fingerprint(), Use: policy.UseIndex, Index: "rpm"}
			p.Suites[0].Certificates = append(p.Suites[0].Certificates, entry)
		}
		f := findingAbout(old, p, c.others...)
		advice := strings.ReplaceAll(f.Advice, old.Fingerprint(), "OLD")
		if isDue := f.Level != health.OK; isDue != (c.want != "") {
			t.Errorf("%s: the finding has the level %s: %s", name, f.Level, advice)
		}
		if !strings.Contains(advice, c.want) {
			t.Errorf("%s: the advice is %q, want %q", name, advice, c.want)
		}
	}
}
