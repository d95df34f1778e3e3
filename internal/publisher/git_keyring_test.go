package publisher

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestATagIsWarnedOfOnlyIfItsKeyringLacksAChangeOfTheIndexKeys(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt})
	suite := w.Policy.Suites[0]
	exported := testkit.Must(evidence.Trust{Policy: w.Envelope}.Encode())
	newKey := policy.Certificate{Fingerprint: strings.Repeat("A", 40), Use: policy.UseIndex, Index: suite.Indexes[0].Name}
	newKeyForFiles := policy.Certificate{Fingerprint: newKey.Fingerprint, Use: policy.UseArtifacts}

	for name, c := range map[string]struct {
		committed   []byte
		added       []policy.Certificate
		wantWarning bool
	}{
		"a new key for the index": {exported, []policy.Certificate{newKey}, true},
		"a new key for files":     {exported, []policy.Certificate{newKeyForFiles}, false},
		"a renewed policy":        {exported, nil, false},
		"the project's own file":  {[]byte("{}"), []policy.Certificate{newKey}, false},
	} {
		current := &policy.Version{Policy: w.Policy}
		current.Serial++
		current.Suites = []policy.Suite{suite}
		current.Suites[0].Certificates = slices.Concat(suite.Certificates, c.added)

		said := ""
		progress := Progress(func(e Event) { said += e.Text })
		progress.warnOfOldKeyring(fstest.MapFS{committedTrust: {Data: c.committed}}, current, suite.Name)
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
	project := fstest.MapFS{committedTrust: {Data: testkit.Must(evidence.Trust{Policy: w.Envelope}.Encode())}}
	for source, wantWarning := range map[string]bool{"widget": false, "Widget": false, "widget-cli": true} {
		said := ""
		Progress(func(e Event) { said += e.Text }).WarnOfMissingTagKey(project, source)
		if strings.Contains(said, "--tag-key "+source+"=FILE") != wantWarning {
			t.Errorf("%s: got %q, want a warning: %t", source, said, wantWarning)
		}
	}
}
