package verify_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/verify"
)

func TestAClaimAboutOneFileDoesNotReproduceTheOther(t *testing.T) {
	t.Parallel()
	o := evidencetest.Options{Rebuilders: 1, Claimed: 1, Files: []string{"claimed", "other"}, Change: func(p *policy.Policy) { p.Insecure = true }}
	r := evidencetest.New(t, o).Release(t, 1)
	want := map[string]verify.Comparison{"claimed": verify.Reproduced, "other": verify.BuiltOnce}
	for _, f := range wantFailing(t, dist(t, r, nil), r, verify.Expected{}, nil).Files {
		if f.Comparison != want[f.Path] {
			t.Errorf("%s is %q, want %q", f.Path, f.Comparison, want[f.Path])
		}
	}
}

func TestAnInputThatIsNotInTheTagIsNoted(t *testing.T) {
	t.Parallel()
	o := evidencetest.FromGit()
	o.Files = []string{"hello.tar"}
	o.Recipe.Sources = append(o.Recipe.Sources, attest.Source{Name: "host.m4", SHA256: attest.Digest{1}, URLs: []string{"https://example.org/host.m4"}})
	r := evidencetest.New(t, o).Release(t, 1)
	caveats := wantFailing(t, dist(t, r, nil), r, verify.Expected{}, nil).Releases[0].Caveats
	if !slices.Contains(caveats, "the build also used 1 file that is not in the tag: host.m4 from https://example.org/host.m4") {
		t.Errorf("caveats %q", caveats)
	}
}
