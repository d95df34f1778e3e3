package policy_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestADerivationIsAdmittedOnlyWithItsSwitchOfFormat3(t *testing.T) {
	t.Parallel()
	for d, switchOn := range map[attest.Derivation]func(*policy.Suite){
		attest.DeriveAuthenticode: func(s *policy.Suite) { s.SecureBoot = []string{strings.Repeat("AB", 32)} },
		attest.DeriveRelations:    func(s *policy.Suite) { s.Indexes[0].Relations = true },
		attest.DeriveRPMHeader:    func(s *policy.Suite) { s.RPMHeaders = true },
	} {
		w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt})
		r := w.Release(t, 1)
		request := r.Case(t, nil).Request
		request.Recipe = request.Recipe.WithDerivations(d)
		value, _, err := d.Hash(strings.NewReader("value"), r.Artifacts[0].Name)
		testkit.Check(t, err)
		set, p := attest.Artifacts{r.Artifacts[0], value}, w.Policy
		if err := p.Admit(request); err == nil || !strings.Contains(err.Error(), "asks to derive "+string(d)) || p.Format() != 2 {
			t.Errorf("%s without its switch: format %d, %v", d, p.Format(), err)
		}
		if d != attest.DeriveRelations && p.Suites[0].CheckArtifacts(set) == nil {
			t.Errorf("%s would be signed without its switch", d)
		}

		switchOn(&p.Suites[0])
		text, err := p.YAML()
		if err == nil {
			p, err = policy.ParseYAML(text)
		}
		testkit.Check(t, err)
		if got := p.Derivations(&p.Suites[0]); p.Format() != 3 || !slices.Equal(got, []attest.Derivation{d}) {
			t.Errorf("%s: got format %d with %v", d, p.Format(), got)
		}
		if admitted, allowed := p.Admit(request), p.Suites[0].CheckArtifacts(set); admitted != nil || allowed != nil {
			t.Errorf("%s: got %v and %v", d, admitted, allowed)
		}
	}
}

func TestACertificateForSecureBootServesOneSuite(t *testing.T) {
	t.Parallel()
	a, b, c := strings.Repeat("A", 64), strings.Repeat("B", 64), strings.Repeat("C", 64)
	for want, list := range map[string][]string{
		"expected 64": {a[:40]}, "upper-case": {strings.ToLower(b)}, "twice": {b, b}, "3 entries": {a, b, c}, "0 entries": {}, "whose rules": {a},
	} {
		p := evidencetest.New(t, evidencetest.Options{}).Policy
		other := p.Suites[0]
		other.Name, other.Certificates = "other", []policy.Certificate{{Fingerprint: c[:40], Use: policy.UseArtifacts}}
		p.Suites[0].SecureBoot, other.SecureBoot = list, []string{a}
		p.Suites = append(p.Suites, other)
		if err := p.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
