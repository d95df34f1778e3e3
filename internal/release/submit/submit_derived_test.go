package submit

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func derivingClient(t *testing.T) (*Client, *evidencetest.World) {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Derived: true})
	return &Client{Client: &publisher.Client{Key: w.Publisher, Policy: w.Version}}, w
}

func requestWith(backend string, d ...attest.Derivation) attest.Request {
	return attest.Request{Suite: evidencetest.Suite, Recipe: attest.Recipe{Backend: backend}.WithDerivations(d...)}
}

func TestARequestAsksForTheDerivedValuesThatItCanGain(t *testing.T) {
	t.Parallel()
	c, _ := derivingClient(t)
	for want, q := range map[string]attest.Request{
		"authenticode relations rpm-header": requestWith("git"),
		"relations":                         requestWith("debian"),
		"":                                  requestWith("golang"),
		"rpm-header":                        requestWith("command", attest.DeriveRPMHeader),
	} {
		r := Request{Statement: q}
		if err := c.addDerivations(&r); err != nil || r.Statement.Recipe.Parameters[attest.DeriveParameter] != want {
			t.Errorf("got %v, %v, want %q", r.Statement.Recipe, err, want)
		}
	}
}

func TestAClaimedSetBecomesAPartOnlyIfItLacksItsDerivedValues(t *testing.T) {
	t.Parallel()
	c, w := derivingClient(t)
	set := w.Release(t, 1).Artifacts
	for partial, claimed := range map[bool]attest.Artifacts{false: set, true: set.Files()} {
		r := Request{Statement: requestWith("debian"), Claim: evidencetest.Claim(t, claimed), claimedSet: claimed}
		if err := c.addDerivations(&r); err != nil || partial != (r.Claim.Files != nil) || partial && !slices.Equal(*r.Claim.Files, claimed) {
			t.Errorf("%d claimed: got %+v, %v", len(claimed), r.Claim, err)
		}
	}
}

func TestAnEarlierReleaseStandsUnlessItsFilesLackADerivedValue(t *testing.T) {
	t.Parallel()
	c, _ := derivingClient(t)
	for kind, want := range map[string]bool{"rpm": true, "deb": false, "wheel": false} {
		status := &bus.ReleaseStatus{Artifacts: []bus.ArtifactStatus{{Artifact: attest.Artifact{Kind: kind}}}}
		if got := c.lacksDerived(requestWith("git", attest.DeriveRelations), status); got != want {
			t.Errorf("%s: got %v", kind, got)
		}
	}
}

func TestAllEFIProgramsAreAskedForOnlyWhereTheSuiteAdmitsTheirKind(t *testing.T) {
	t.Parallel()
	for kind, want := range map[string]bool{"file": true, "executable": false} {
		c, _ := derivingClient(t)
		c.Policy.Suites[0].Kinds = []string{kind}
		r := Request{Statement: requestWith("git")}
		testkit.Check(t, c.addDerivations(&r))
		if got := testkit.Must(derive.Asked(r.Statement.Recipe)); got.AllEFI != want {
			t.Errorf("%s: asks for %+v", kind, got)
		}
		status := &bus.ReleaseStatus{Artifacts: []bus.ArtifactStatus{{Artifact: attest.Artifact{Kind: kind}}}}
		if c.lacksDerived(r.Statement, status) || c.lacksDerived(requestWith("git", attest.Derivations()...), status) != want {
			t.Errorf("%s: only a release without the parameter may lack a value", kind)
		}
	}
}
