package submit

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/keyring"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestATagIsWarnedOfOnlyIfItsKeyringLacksAChangeOfTheCustomersKeys(t *testing.T) {
	t.Parallel()
	newKey := []policy.Certificate{{Fingerprint: strings.Repeat("A", 40), Use: policy.UseIndex, Index: evidencetest.IndexName}}
	newKeyForFiles := []policy.Certificate{{Fingerprint: strings.Repeat("A", 40), Use: policy.UseArtifacts}}

	for name, c := range map[string]struct {
		format      policy.IndexFormat
		added       []policy.Certificate
		wantWarning bool
	}{
		"apt, a new key for the index":    {policy.IndexApt, newKey, true},
		"apt, a new key for files":        {policy.IndexApt, newKeyForFiles, false},
		"apt, a renewed policy":           {policy.IndexApt, nil, false},
		"rpm, a new key for the index":    {policy.IndexRPM, newKey, true},
		"rpm, a new key for files":        {policy.IndexRPM, newKeyForFiles, true},
		"rpm, a renewed policy":           {policy.IndexRPM, nil, false},
		"pacman, a new key for the index": {policy.IndexPacman, newKey, false},
	} {
		w := evidencetest.New(t, evidencetest.Options{Index: c.format})
		suite := w.Policy.Suites[0]
		project := fstest.MapFS{keyring.TrustFile: {Data: testkit.Must(evidence.Trust{Policy: w.Envelope}.Encode())}}
		current := &policy.Version{Policy: w.Policy}
		current.Serial++
		current.Suites = []policy.Suite{suite}
		// Other builders and witnesses change no key of a customer.
		current.Suites[0].Threshold++
		current.Witnesses.Quorum++
		current.Suites[0].Certificates = slices.Concat(suite.Certificates, c.added)

		said := ""
		warnOfChangedKeys(publisher.Progress(func(e publisher.Event) { said += e.Text }), project, current, suite.Name)
		if (said != "") != c.wantWarning {
			t.Errorf("%s: got %q, want a warning: %t", name, said, c.wantWarning)
		}
	}
}

func TestAProjectIsWarnedIfTheTagKeysAreForAnotherName(t *testing.T) {
	t.Parallel()
	key := policy.TagKey{SSH: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG0mtnungURzdb7FBFBrfuXZ/WSsukVp4FpRJa2sQJFZ"}
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Backends = []string{attest.GitBackend}
		p.Suites[0].Tags = []policy.TagRule{{Source: "widget", Keys: []policy.TagKey{key}}}
		p.Suites[0].SignedTagsOnly = true
	}})
	project := fstest.MapFS{keyring.TrustFile: {Data: testkit.Must(evidence.Trust{Policy: w.Envelope}.Encode())}}
	for source, wantWarning := range map[string]bool{"widget": false, "Widget": false, "widget-cli": true} {
		said := ""
		WarnOfMissingTagKey(publisher.Progress(func(e publisher.Event) { said += e.Text }), project, source)
		if strings.Contains(said, "--tag-key "+source+"=FILE") != wantWarning {
			t.Errorf("%s: got %q, want a warning: %t", source, said, wantWarning)
		}
	}
}

func TestAKeyringWithoutAnOwnerIsWarnedOfOnlyIfTheSuiteHasSeveralProducts(t *testing.T) {
	t.Parallel()
	for sources, wantWarning := range map[string]bool{"widget": false, "* widget": false, "widget gadget": true} {
		suite := policy.Suite{Name: "stable"}
		for source := range strings.FieldsSeq(sources) {
			suite.Tags = append(suite.Tags, policy.TagRule{Source: source})
		}
		current := &policy.Version{Policy: policy.Policy{Suites: []policy.Suite{suite}}}
		said := ""
		warnOfRivalKeyrings(publisher.Progress(func(e publisher.Event) { said += e.Text }), current, suite.Name)
		if (said != "") != wantWarning {
			t.Errorf("with tag keys for %s: got %q, want a warning: %t", sources, said, wantWarning)
		}
	}
}
