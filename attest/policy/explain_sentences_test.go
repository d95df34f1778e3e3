package policy_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestSentencesSayTheRulesOfAnIndex(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt}).Policy
	x := &p.Suites[0].Indexes[0]
	x.Rule, x.PublishedAs, x.Also, x.Validity, x.Unchecked = attest.IndexReport, "trixie", []string{"testing"}, 3600, []string{"*/i18n/*"}
	p.Suites[0].Certificates[1].Shared = true
	text := strings.Join(p.Sentences(), "\n")
	for _, want := range []string{
		"Index main for apt has rule report: no package needs a decision.", "Clients know it as trixie.", "Decisions of testing count too.",
		"valid for at most 1h.", "may stay unchecked: */i18n/*.", "Index main is signed with OpenPGP key " + p.Suites[0].Certificates[1].Fingerprint + ". The key is shared",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in:\n%s", want, text)
		}
	}
}
