package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOnlyACertificateThatCanSignTakesOverFromAnother(t *testing.T) {
	t.Parallel()
	in := newInstallation(t)
	in.Repository, in.Shared = "apt", true
	_, err := in.Plan().Make(t.Context())
	testkit.Check(t, err)
	write := func(name string, data []byte) string {
		file := filepath.Join(t.TempDir(), name)
		testkit.Check(t, os.WriteFile(file, data, 0o600))
		return file
	}
	next := evidencetest.Certify(t, "next")
	old, held := in.certificateOf(in.FilesKey().ID), write("next.asc", next.Armor())
	editFile(t, in.Public(SignerFile), "[[certificate]]", "[[certificate]]\nfile = '"+held+"'\nkey = 'next'\n[[certificate]]")
	apply := func(r Rotation, at time.Time) (policy.Policy, error) {
		p, err := in.firstPolicy(attest.At(at))
		testkit.Check(t, err)
		r.Signer, r.Warn = in.Public(SignerFile), func(string, ...any) {}
		if err := r.Apply(&p); err != nil {
			return p, err
		}
		return p, p.Check()
	}
	valid := next.KeyCreated()
	end, _ := next.Expires()
	for want, test := range map[string]struct {
		Rotation
		at time.Time
	}{
		"the signer does not have":      {Rotation{Add: write("foreign.asc", evidencetest.Certify(t, "foreign").Armor()), Beside: old}, valid},
		"damaged.asc":                   {Rotation{Add: write("damaged.asc", next.Binary()[:100]), Beside: old}, valid},
		"expired on":                    {Rotation{Add: held, Beside: old}, end},
		"is revoked":                    {Rotation{Add: write("revoked.asc", revoked(t, "next")), Beside: old}, valid},
		"the policy has no certificate": {Rotation{Add: held, Beside: held}, valid},
		"already":                       {Rotation{Add: old, Beside: old}, valid},
		"is the only certificate":       {Rotation{Remove: []string{old}}, valid},
	} {
		if _, err := apply(test.Rotation, test.at); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	p, err := apply(Rotation{Add: held, Beside: old}, valid)
	if both := p.Suites[0].IndexCertificates(in.Indexes()[0].Name); err != nil || len(both) != 2 || both[1].Fingerprint != next.Fingerprint() {
		t.Fatalf("the index has %v, %v", both, err)
	}
	if err := (Rotation{Remove: []string{old}, Signer: in.Public(SignerFile)}).Apply(later(p, end)); err == nil || !strings.Contains(err.Error(), "nothing could sign") {
		t.Errorf("leaving only an expired certificate: %v", err)
	}
	p, err = apply(Rotation{Add: held, Beside: old, Remove: []string{old}}, valid)
	if suites, indexes := p.Uses(next.Fingerprint()); err != nil || suites != 1 || indexes != 1 || len(p.Suites[0].Certificates) != 2 {
		t.Errorf("the suite has %v, %v", p.Suites[0].Certificates, err)
	}
}

func later(p policy.Policy, issued time.Time) *policy.Policy {
	p.Issued = attest.At(issued)
	return &p
}

// revoked returns a holder's certificate with its revocation.
func revoked(t *testing.T, holder string) []byte {
	t.Helper()
	c := evidencetest.Certify(t, holder)
	revocation, err := openpgp.Revoke(c, evidencetest.Ed25519("openpgp "+holder), openpgp.Revocation{Created: c.KeyCreated()})
	testkit.Check(t, err)
	published, err := openpgp.ParsePublished(c.Binary())
	testkit.Check(t, err)
	published, err = published.Merge(revocation)
	testkit.Check(t, err)
	return published.Armor()
}
