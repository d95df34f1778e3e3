package evidence_test

import (
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestParseReadsEveryMemberThatEncodeWrites(t *testing.T) {
	var want evidence.Bundle
	testkit.Check(t, attest.UnmarshalStrict(testkit.Must(os.ReadFile("testdata/bundle.json")), evidence.MaxBundle, &want))
	want.Claim.Files = &want.Artifacts
	want.Earlier = []*evidence.Sigstore{want.Decision, want.Decision}
	want.Proof = &evidence.Proof{Inclusions: []evidence.Inclusion{{Decision: "a\n", End: "— b"}}, Policies: want.Policies, Record: want.Opening}

	got, err := evidence.Parse(testkit.Must(want.Encode()))
	testkit.Check(t, err)
	if diff := cmp.Diff(&want, got); diff != "" {
		t.Errorf("bundle (-written +read):\n%s", diff)
	}
}
