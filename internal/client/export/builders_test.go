package export_test

import (
	"html"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/export"
)

// pageText exports, and returns the installation page without HTML's escapes.
func (a *admins) pageText(o export.Options) string {
	a.t.Helper()
	a.exportWeb(o)
	return html.UnescapeString(a.files()["web/install/index.html"])
}

// withPage returns admins who have exported an installation page.
func withPage(t *testing.T, o evidencetest.Options) *admins {
	a := newAdmins(t, o)
	a.export(a.world.Certificate.Armor(), evidencetest.Certify(t, evidencetest.IndexName).Armor())
	a.exportWeb(export.Options{URLs: []string{repositoryURL}})
	return a
}

func addIndexKey(s *policy.Suite, index, fingerprint string) {
	s.Certificates = append(slices.Clone(s.Certificates), policy.Certificate{Fingerprint: fingerprint, Use: policy.UseIndex, Index: index})
}

// addIndexToPolicy makes the next policy, which has a further index, and exports the index's key.
func (a *admins) addIndexToPolicy(name string, format policy.IndexFormat, rule attest.IndexRule) {
	key := evidencetest.Certify(a.t, name)
	a.changeSuite(func(s *policy.Suite) {
		s.Indexes = append(s.Indexes, policy.Index{Name: name, Format: format, Rule: rule, Publishers: s.Indexes[0].Publishers})
		addIndexKey(s, name, key.Fingerprint())
	})
	a.export(key.Armor())
}

// addIndex adds an index to the policy and to the installation page.
func (a *admins) addIndex(name string, format policy.IndexFormat, rule attest.IndexRule) {
	a.addIndexToPolicy(name, format, rule)
	a.exportWeb(export.Options{URLs: []string{"stable." + name + "=https://pkg.example.org/" + name}})
}

func TestThePageSaysWhoMustBuildAReleaseAndClaimsNoMore(t *testing.T) {
	t.Parallel()
	const (
		twoOfThree = "2 of these 3 operators must build identical files from its source: operator-1, operator-2 and operator-3. "
		alone      = "the operator operator-1 must build it from its source. "
		onlySigned = "The repository lists only signed releases, and packages that the admins have exempted."
		lacks      = " The project's policy still lacks "
	)
	for _, c := range []struct {
		operators, threshold int
		confirmed            bool
		rule                 attest.IndexRule
		want                 string
	}{
		{3, 2, false, attest.IndexAll, twoOfThree + onlySigned},
		{3, 2, true, attest.IndexAll, twoOfThree + "The files must equal the publisher's own build. " + onlySigned},
		{3, 2, false, attest.IndexReport, twoOfThree + "The repository may also list packages that nobody has rebuilt."},
		{3, 2, false, attest.IndexNew, twoOfThree + "The repository may also list older packages that nobody has rebuilt, and packages that the admins have exempted."},
		{1, 1, true, attest.IndexAll, alone + "The files must equal the publisher's own build. " + onlySigned + lacks + "a second operator."},
		{1, 1, false, attest.IndexAll, alone + "No second build is required. " + onlySigned + lacks + "a second operator."},
		{
			2, 1, false, attest.IndexAll,
			"one of these 2 operators must build it from its source: operator-1 and operator-2. No second build is required. " +
				onlySigned + lacks + "agreement of most operators.",
		},
	} {
		a := withPage(t, evidencetest.Options{Index: policy.IndexApt, Rebuilders: c.operators, Threshold: c.threshold, Change: func(p *policy.Policy) {
			p.Insecure = c.threshold == 1
			p.Suites[0].ConfirmedBuilds = c.confirmed
			p.Suites[0].Indexes[0].Rule = c.rule
		}})
		want := "<p>Before a release is signed, " + c.want + "</p>"
		if page := a.pageText(export.Options{}); !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

func TestThePageAdmitsThatOlderVersionsHadOtherBuilders(t *testing.T) {
	t.Parallel()
	const older = "Older versions may have been signed under other rules."
	a := withPage(t, evidencetest.Options{Index: policy.IndexApt})
	a.changeSuite(func(s *policy.Suite) { s.Retries++ })
	if strings.Contains(a.pageText(export.Options{}), older) {
		t.Error("the page speaks of other rules, although the builders are the same")
	}
	a.changeSuite(func(s *policy.Suite) { s.Threshold = 3 })
	if !strings.Contains(a.pageText(export.Options{}), older) {
		t.Error("the page claims the higher threshold for older versions")
	}
}

func TestIndexesShareAParagraphOnlyIfTheirRulesAreTheSame(t *testing.T) {
	t.Parallel()
	a := withPage(t, evidencetest.Options{Index: policy.IndexApt})
	a.addIndex("rpm", policy.IndexRPM, attest.IndexReport)
	if n := strings.Count(a.pageText(export.Options{}), "Before a release is signed"); n != 1 {
		t.Errorf("the page describes equal rules %d times", n)
	}
	a.addIndex("strict", policy.IndexApt, attest.IndexAll)
	a.wantInFile("web/install/index.html", "<p><b>stable.main</b>, <b>stable.rpm</b>: Before")
	a.wantInFile("web/install/index.html", "<p><b>stable.strict</b>: Before")
}

func TestThePageLinksOnlyToADashboardThatCustomersMayOpen(t *testing.T) {
	t.Parallel()
	a := withPage(t, evidencetest.Options{Index: policy.IndexApt})
	for address, wantLink := range map[string]bool{
		"http://192.0.2.1:8080": true, "https://releases.example.org/": true,
		"": false, "http://127.0.0.1:8080": false, "http://localhost:8080": false, "https://ann:secret@releases.example.org": false,
	} {
		page := a.pageText(export.Options{PublicDashboard: address})
		if hasLink := strings.Contains(page, `<a href="`+address+`">`); hasLink != wantLink {
			t.Errorf("the page links to %q: %t, want %t", address, hasLink, wantLink)
		}
	}
}

func TestThePageOffersTheCurrentTrustFileToCustomersOfEveryFormat(t *testing.T) {
	t.Parallel()
	for format, wantCheck := range map[policy.IndexFormat]bool{policy.IndexApt: true, policy.IndexRPM: false} {
		page := withPage(t, evidencetest.Options{Index: format}).pageText(export.Options{})
		if !strings.Contains(page, `<a href="`+repositoryURL+`/install/trust.json">`) {
			t.Errorf("the page for %s does not link to the trust file", format)
		}
		if hasCheck := strings.Contains(page, "reprosign-verify status"); hasCheck != wantCheck {
			t.Errorf("the page for %s explains the install-time check: %t, want %t", format, hasCheck, wantCheck)
		}
	}
}

func TestAnIndexThatIsNamedForFedoraIsNotOfferedForSUSE(t *testing.T) {
	t.Parallel()
	for name, wantSUSE := range map[string]bool{"fc41": false, "el9": false, "fedora": false, "rpm": true, "devel": true} {
		a := withPage(t, evidencetest.Options{Index: policy.IndexApt})
		a.addIndex(name, policy.IndexRPM, attest.IndexAll)
		if hasSUSE := strings.Contains(a.pageText(export.Options{}), "openSUSE"); hasSUSE != wantSUSE {
			t.Errorf("the index %s is offered for openSUSE: %t, want %t", name, hasSUSE, wantSUSE)
		}
	}
}
