package keyhealth_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

func TestATagKeyIsReportedUntilItHasItsExtensionOrRevocation(t *testing.T) {
	t.Parallel()
	lapsed, soon, extended := certificate(t, "tags", 0), certificate(t, "tags", 30*day), certificate(t, "tags", 900*day)
	revoked := extended
	revoked.Revoked = true
	for name, test := range map[string]struct {
		held     keyhealth.Held
		inPolicy []byte
		level    health.Level // empty if there is no finding
		text     string
	}{
		"the same":            {soon, soon.Binary(), "", ""},
		"another key":         {extended, certificate(t, "other", 0).Binary(), "", ""},
		"extended":            {extended, soon.Binary(), health.Warning, "in 30 days"},
		"extended too late":   {extended, lapsed.Binary(), health.Problem, "expired on"},
		"revoked":             {revoked, extended.Binary(), health.Problem, "lacks its revocation"},
		"revoked in the copy": {revoked, withRevocation(t, extended, "tags"), "", ""},
	} {
		keys, err := gitsource.ReadKeys(test.inPolicy)
		if err != nil {
			t.Fatal(err)
		}
		p := &policy.Policy{Suites: []policy.Suite{{Name: "releases", Tags: []policy.TagRule{{Source: "a", Keys: keys}, {Source: "b", Keys: keys}}}}}
		found := keyhealth.OfCertificates(p, []keyhealth.Held{test.held}, now)
		if test.level == "" && len(found) == 0 {
			continue
		}
		if len(found) != 1 || found[0].Level != test.level || !strings.Contains(found[0].Text, test.text) ||
			!strings.Contains(found[0].Advice, "`reprosign policy edit --suite releases --tag-key tags.asc`") {
			t.Errorf("%s: %+v, expected level %q and %q", name, found, test.level, test.text)
		}
	}
}

func withRevocation(t *testing.T, h keyhealth.Held, name string) []byte {
	t.Helper()
	revocation, err := openpgp.Revoke(h.Certificate, evidencetest.Ed25519(name), openpgp.Revocation{Created: now})
	if err != nil {
		t.Fatal(err)
	}
	published, err := openpgp.ParsePublished(h.Binary())
	if err == nil {
		published, err = published.Merge(revocation)
	}
	if err != nil {
		t.Fatal(err)
	}
	return published.Binary()
}
