package localbuild

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestPackagesComeFromTheArchivesOfTheSuite(t *testing.T) {
	want := []policy.Archive{{
		Name: "trixie", Format: policy.IndexApt, Release: "trixie", Components: []string{"main"},
		URLs: []string{"https://deb.example.org/debian"}, Keys: []string{strings.Repeat("AB", 20)},
	}}
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Archives, p.Suites[0].Archives = want, []string{"trixie"}
	}})
	data, err := evidence.Trust{Policy: w.Envelope}.Encode()
	testkit.Check(t, err)
	file := filepath.Join(t.TempDir(), "trust.json")
	testkit.Check(t, os.WriteFile(file, data, 0o600))
	got, err := Environment{Suite: evidencetest.Suite, Policy: file}.archives()
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	_, err = Environment{Suite: "later", Policy: file}.archives()
	if advice := failure.Advice(err); len(advice) != 1 || !strings.Contains(advice[0], "the newest policy") {
		t.Errorf("a suite that the policy lacks: %v: %q", err, advice)
	}
	for _, e := range []Environment{{Suite: "other", Policy: file}, {Suite: evidencetest.Suite}, {Debian: "other"}, {Debian: "*"}} {
		if _, err := e.archives(); failure.StatusOf(err) != failure.Usage {
			t.Errorf("%+v: got %v, want an error of usage", e, err)
		}
	}
}

func TestACheckoutWithAKeyringIsBuiltWithTheToolsOfItsSuiteUnlessAFlagChoosesOthers(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Archives = []policy.Archive{{
			Name: "bookworm", Format: policy.IndexApt, Release: "bookworm", Components: []string{"main"},
			URLs: []string{"https://deb.example.org/debian"}, Keys: []string{strings.Repeat("AB", 20)},
		}}
		p.Suites[0].Archives = []string{"bookworm"}
		p.Suites[0].Backends = []string{attest.GitBackend}
	}})
	checkout := gitsource.Target{Dir: t.TempDir()}
	if got := (Environment{}).withKeyringDefault(checkout); got != (Environment{}) {
		t.Errorf("without a keyring: got %+v, want this machine's release", got)
	}

	file := filepath.Join(checkout.Dir, "keyring/trust.json")
	testkit.Check(t, os.Mkdir(filepath.Dir(file), 0o700))
	testkit.Check(t, os.WriteFile(file, testkit.Must(evidence.Trust{Policy: w.Envelope}.Encode()), 0o600))
	want := Environment{Suite: evidencetest.Suite, Policy: file}
	if got := (Environment{Policy: "of the user's configuration"}).withKeyringDefault(checkout); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for _, chosen := range []Environment{{None: true}, {Debian: "trixie"}, {Suite: "other", Policy: "other.json"}} {
		if got := chosen.withKeyringDefault(checkout); got != chosen {
			t.Errorf("got %+v, want %+v", got, chosen)
		}
	}
}
