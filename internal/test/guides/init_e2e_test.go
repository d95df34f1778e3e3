//go:build e2e

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestE2EInitPrintsTheResultFirstAndAllWeaknessesInOneWarning(t *testing.T) {
	t.Parallel()
	m := harness.NewGuide(t, "one").Machines["one"]
	said := m.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --rule all --dir reprosign")
	if !strings.HasPrefix(said, "Installed log.example.org in ") {
		t.Errorf("the result is not the first line:\n%s", said)
	}
	if n := strings.Count(said, "warning: "); n != 1 {
		t.Errorf("got %d warnings, want 1:\n%s", n, said)
	}
	harness.Expect(t, said, "the only operator and admin", "no witnesses", "the signing key is in a file",
		"move your admin key reprosign/private/admin/example.pem", "revokes key stable if it is stolen or lost")
	harness.Expect(t, m.Run(t, "! reprosign doctor"), "the signing key is in a file", "an admin key is on the signer's machine")
}
