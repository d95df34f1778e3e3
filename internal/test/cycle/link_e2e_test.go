//go:build e2e

package cycle_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/link"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The test sends the same requests as repro-threshold.
func TestE2EASignedPackageHasAnAttestationUntilItIsWithdrawn(t *testing.T) {
	t.Parallel()
	key := harness.LinkKey(t)
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.LinkKey = key.VerifierKey }})
	b := harness.Build(t, "1.0", "")
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, b)
	var path string
	attested := func() bool {
		var found struct {
			Records []struct {
				Build    int `json:"build_id"`
				Artifact int `json:"artifact_id"`
			} `json:"records"`
		}
		testkit.Check(t, json.Unmarshal([]byte(h.Page(t, "/api/v1/packages/binary?name=hello&version=1.0&architecture=amd64")), &found))
		if len(found.Records) != 1 || found.Records[0].Artifact == 0 {
			return false
		}
		path = fmt.Sprintf("/api/v1/builds/%d/artifacts/%d/attestation", found.Records[0].Build, found.Records[0].Artifact)
		return true
	}
	testkit.Eventually(t, "the attestation", attested)
	counted := func() bool { return strings.Contains(h.Page(t, "/"), "reproduced: 1 of 1 package") }
	testkit.Eventually(t, "the package in the share", counted)
	signature, err := link.Sign(key, b.Artifacts[1])
	testkit.Check(t, err)
	want, err := link.Encode(key.VerifierKey, b.Artifacts[1], signature)
	if got := h.Page(t, path); err != nil || got != string(want) {
		t.Errorf("got %s, want %s, %v", got, want, err)
	}
	public, err := link.PublicKey(key.VerifierKey)
	if got := h.Page(t, "/api/v1/meta/public-keys"); err != nil || !strings.Contains(got, strconv.Quote(public)) {
		t.Errorf("got %s, want %q, %v", got, public, err)
	}
	if _, err := h.PublisherConn.Withdraw(t.Context(), withdrawal(t, release, attest.RolePublisher, h.Publisher)); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the end of the attestation", func() bool { return !attested() })
	testkit.Eventually(t, "the share without the package", func() bool { return !counted() })
}
